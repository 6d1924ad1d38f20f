//! This broker's copy of the reusable tokens and their hosts, for threads that cannot wait for the control plane.

use std::collections::BTreeMap;
use strobe_cluster::kinds::grants::{HostGrant, ReusableToken};
use strobe_wire::ids::HostId;
use strobe_wire::message::{Hello, HostInfo};
use strobe_wire::schema::Schema;

/// This broker's view of the reusable tokens, and of what has been decided about each host.
#[derive(Debug, Default)]
pub struct GrantTable {
    pub mark: u128,
    pub tokens: Vec<ReusableToken>,
    pub hosts: BTreeMap<HostId, HostGrant>,
}

impl GrantTable {
    /// Gives a host the labels of its token.
    pub fn impose_labels(&self, hello: &mut Hello) {
        for (name, value) in
            self.hosts.get(&HostId(hello.host)).iter().flat_map(|it| &it.terms.labels)
        {
            if name == "job" {
                hello.job.clone_from(value);
                continue;
            }
            hello.labels.retain(|label| label.0 != *name);
            hello.labels.push((name.clone(), value.clone()));
            hello.labels.sort();
        }
    }

    /// Says which series of a schema has another value for a label of the host's token.
    pub fn contradiction(&self, host: HostId, schema: &Schema) -> Option<String> {
        self.hosts.get(&host)?.terms.labels.iter().find_map(|(name, value)| {
let column = schema.columns.iter().find(|it| it.labels.value(name).is_some_and(|own| own != value))?;
Some(format!("the section {:?} is dropped, because {:?} contradicts the token's label {name}={value:?}", schema.section, column.name))
})
    }

    /// Returns whether a host was retired, and has not come back since.
    pub fn is_retired(&self, info: &HostInfo) -> bool {
        let retirement =
            self.hosts.get(&HostId(info.hello.host)).and_then(|it| it.retirement.as_ref());
        !info.connected && retirement.is_some_and(|it| info.last_seen_ms <= it.at_ms)
    }
}
