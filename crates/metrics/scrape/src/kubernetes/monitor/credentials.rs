//! The authentication, TLS and proxy of an endpoint. Secrets are looked up, and written into the job as text.

use super::{MonitorError, check_fields, copy_fields, is_set, names};
use serde_json::{Map, Value};

/// One key of a Secret or a ConfigMap. It names no namespace: that is always the object's own.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct KeyReference {
    pub is_secret: bool,
    /// A valid name of Kubernetes, which therefore cannot lead out of its path.
    pub name: String,
    pub key: String,
}

/// Returns the value of a key.
pub type KeyLookup<'a> = dyn FnMut(&KeyReference) -> Result<String, MonitorError> + 'a;

/// One section of a job, while it is being built from a section of an object.
struct SectionBuilder<'a> {
    from: &'a Value,
    keys: Map<String, Value>,
}

pub(super) fn http_settings(
    endpoint: &Value,
    lookup: &mut KeyLookup<'_>,
) -> Result<Map<String, Value>, MonitorError> {
    if is_set(&endpoint["bearerTokenFile"]) {
        return Err(MonitorError::ReadsBroker("bearerTokenFile"));
    }
    let mut job = SectionBuilder::new(endpoint);
    job.add_connection(lookup)?;

    // Generated objects have this with an empty name.
    if is_set(&endpoint["bearerTokenSecret"]["name"]) {
        job.add_secret("bearerTokenSecret", "bearer_token", lookup)?;
    }

    let mut login = SectionBuilder::new(&endpoint["basicAuth"]);
    login.add_secret("username", "username", lookup)?;
    login.add_secret("password", "password", lookup)?;
    job.add_section("basic_auth", login);

    let mut authorization = SectionBuilder::new(&endpoint["authorization"]);
    check_fields(authorization.from, &[&["type", "credentials"]])?;
    authorization.copy(&[["type", "type"]]);
    authorization.add_secret("credentials", "credentials", lookup)?;
    job.add_section("authorization", authorization);

    let mut oauth2 = SectionBuilder::new(&endpoint["oauth2"]);
    check_fields(oauth2.from, &[&names(OAUTH2_FIELDS), &["clientId", "clientSecret"], FIELDS])?;
    oauth2.copy(OAUTH2_FIELDS);
    oauth2.add_secret_or_config_map("clientId", "client_id", lookup)?;
    oauth2.add_secret("clientSecret", "client_secret", lookup)?;
    oauth2.add_connection(lookup)?;
    job.add_section("oauth2", oauth2);
    Ok(job.keys)
}

impl<'a> SectionBuilder<'a> {
    fn new(from: &'a Value) -> Self {
        Self { from, keys: Map::new() }
    }

    /// Adds the proxy and TLS, which an endpoint and its `oauth2` both have.
    fn add_connection(&mut self, lookup: &mut KeyLookup<'_>) -> Result<(), MonitorError> {
        if self.from["proxyFromEnvironment"] == true {
            return Err(MonitorError::ReadsBroker("proxyFromEnvironment"));
        }
        self.copy(&[["proxyUrl", "proxy_url"], ["noProxy", "no_proxy"]]);

        let mut tls = Self::new(&self.from["tlsConfig"]);
        if let Some(field) = TLS_FILES.into_iter().find(|field| is_set(&tls.from[field])) {
            return Err(MonitorError::ReadsBroker(field));
        }
        check_fields(tls.from, &[&names(TLS_FIELDS), &["ca", "cert", "keySecret"]])?;
        tls.copy(TLS_FIELDS);
        tls.add_secret_or_config_map("ca", "ca", lookup)?;
        tls.add_secret_or_config_map("cert", "cert", lookup)?;
        tls.add_secret("keySecret", "key", lookup)?;
        self.add_section("tls_config", tls);
        Ok(())
    }

    fn copy(&mut self, fields: &[[&str; 2]]) {
        copy_fields(self.from, fields, &mut self.keys);
    }

    fn add_section(&mut self, key: &str, section: Self) {
        if !section.keys.is_empty() {
            self.keys.insert(key.to_owned(), section.keys.into());
        }
    }

    fn add_secret(
        &mut self,
        field: &str,
        key: &str,
        lookup: &mut KeyLookup<'_>,
    ) -> Result<(), MonitorError> {
        self.add_reference(&self.from[field], true, key, lookup)
    }

    fn add_secret_or_config_map(
        &mut self,
        field: &str,
        key: &str,
        lookup: &mut KeyLookup<'_>,
    ) -> Result<(), MonitorError> {
        self.add_reference(&self.from[field]["configMap"], false, key, lookup)?;
        self.add_reference(&self.from[field]["secret"], true, key, lookup)
    }

    fn add_reference(
        &mut self,
        selector: &Value,
        is_secret: bool,
        key: &str,
        lookup: &mut KeyLookup<'_>,
    ) -> Result<(), MonitorError> {
        if !is_set(selector) {
            return Ok(());
        }
        check_fields(selector, &[&["name", "key", "optional"]])?;

        let text = |field: &str| selector[field].as_str().unwrap_or_default().to_owned();
        let reference = KeyReference { is_secret, name: text("name"), key: text("key") };
        if !is_object_name(&reference.name) {
            let name = reference.name;
            return Err(MonitorError::Invalid(format!(
                "{name:.100?} is not the name of a Secret or ConfigMap"
            )));
        }
        self.keys.insert(key.to_owned(), lookup(&reference)?.into());
        Ok(())
    }
}

fn is_object_name(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    name.starts_with(is_plain)
        && name.chars().all(|letter| is_plain(letter) || "-.".contains(letter))
}

/// The fields of an endpoint that this module reads.
pub(super) const FIELDS: &[&str] = &[
    "bearerTokenSecret",
    "basicAuth",
    "authorization",
    "oauth2",
    "tlsConfig",
    "proxyUrl",
    "noProxy",
    "proxyFromEnvironment",
];
const TLS_FILES: [&str; 3] = ["caFile", "certFile", "keyFile"];
const TLS_FIELDS: &[[&str; 2]] = &[
    ["serverName", "server_name"],
    ["insecureSkipVerify", "insecure_skip_verify"],
    ["minVersion", "min_version"],
    ["maxVersion", "max_version"],
];
const OAUTH2_FIELDS: &[[&str; 2]] =
    &[["tokenUrl", "token_url"], ["scopes", "scopes"], ["endpointParams", "endpoint_params"]];
