//! The instances of the services in Consul's catalog, healthy or not.

use super::{
    HiddenText, MetaLabels, ServerAddress, check_list, encode_pairs, escape, items, text, with_port,
};
use crate::groups::TargetGroup;
use serde_json::Value;

/// An empty text is a key that is not set.
#[derive(Clone, Debug)]
pub struct ConsulDiscovery {
    pub server: ServerAddress,
    pub token: HiddenText,
    /// `USER:PASSWORD`
    pub login: Option<HiddenText>,
    pub datacenter: String,
    pub namespace: String,
    pub partition: String,
    pub(crate) services: Vec<String>,
    pub(crate) tags: Vec<String>,
    /// Each is `KEY:VALUE`.
    pub(crate) node_meta: Vec<String>,
    pub(crate) catalog_filter: String,
    pub(crate) health_filter: String,
    pub(crate) tag_separator: String,
    pub(crate) allows_stale: bool,
}

impl ConsulDiscovery {
    /// Returns the names of the services. `get` is called with a path, if the catalog has to be asked.
    pub fn service_names(
        &self,
        get: impl FnOnce(&str) -> Result<Value, String>,
    ) -> Result<Vec<String>, String> {
        if !self.services.is_empty() && self.tags.is_empty() && self.catalog_filter.is_empty() {
            return Ok(self.services.clone());
        }
        let catalog =
            get(&format!("/v1/catalog/services?{}", self.query(&self.catalog_filter, &[])))?;
        let catalog = catalog.as_object().ok_or("the catalog is not a map")?;
        let wanted = catalog.iter().filter(|(name, tags)| {
            (self.services.is_empty() || self.services.contains(name))
                && self.tags.iter().all(|tag| items(tags).iter().any(|it| it == tag))
        });
        Ok(wanted.map(|(name, _)| name.clone()).collect())
    }

    #[must_use]
    pub fn instances_path(&self, service: &str) -> String {
        let query = self.query(&self.health_filter, &self.tags);
        format!("/v1/health/service/{}?{query}", escape(service))
    }

    /// Takes the response for [`Self::instances_path`].
    pub fn targets(
        &self,
        service: &str,
        datacenter: &str,
        entries: &Value,
    ) -> Result<Vec<TargetGroup>, String> {
        let target = |entry: &Value| {
            let (node, instance) = (&entry["Node"], &entry["Service"]);
            let port = instance["Port"].as_i64().unwrap_or(0);
            let tags = Vec::from_iter(items(&instance["Tags"]).iter().map(text));
            let separator = &self.tag_separator;

            let mut labels = MetaLabels::new("__meta_consul_");
            labels.set("service", service);
            labels.set("dc", datacenter);
            labels.set("address", text(&node["Address"]));
            labels.set("node", text(&node["Node"]));
            labels.set("service_address", text(&instance["Address"]));
            labels.set("service_port", &port.to_string());
            labels.set("service_id", text(&instance["ID"]));
            labels.set("namespace", text(&instance["Namespace"]));
            labels.set("partition", text(&instance["Partition"]));
            labels.set("tags", &format!("{separator}{}{separator}", tags.join(separator)));
            labels.set("health", health(items(&entry["Checks"])));
            labels.set_all("metadata_", &node["Meta"]);
            labels.set_all("service_metadata_", &instance["Meta"]);
            labels.set_all("tagged_address_", &node["TaggedAddresses"]);

            let host = Some(text(&instance["Address"])).filter(|host| !host.is_empty());
            labels.at(with_port(host.unwrap_or_else(|| text(&node["Address"])), port))
        };
        Ok(check_list(entries)?.iter().map(target).collect())
    }

    fn query(&self, filter: &str, tags: &[String]) -> String {
        let mut pairs = vec![
            ("dc", self.datacenter.as_str()),
            ("ns", &self.namespace),
            ("partition", &self.partition),
            ("filter", filter),
        ];
        pairs.retain(|(_, value)| !value.is_empty());
        pairs.extend(self.allows_stale.then_some(("stale", "")));
        pairs.extend(self.node_meta.iter().map(|pair| ("node-meta", pair.as_str())));
        pairs.extend(tags.iter().map(|tag| ("tag", tag.as_str())));
        encode_pairs(&pairs)
    }
}

/// Returns the worst state of the checks, or nothing if one has a state that is not known.
fn health(checks: &[Value]) -> &'static str {
    const STATES: [&str; 5] = ["passing", "warning", "critical", "maintenance", ""];
    let rank = |check: &Value| {
        let id = text(&check["CheckID"]);
        if id == "_node_maintenance" || id.starts_with("_service_maintenance:") {
            return 3;
        }
        STATES[..3].iter().position(|state| check["Status"] == *state).unwrap_or(4)
    };
    STATES[checks.iter().map(rank).max().unwrap_or(0)]
}

/// Its response has the name of the agent's datacenter.
pub const AGENT_PATH: &str = "/v1/agent/self";
