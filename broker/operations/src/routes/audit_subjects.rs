//! What the audit log records of the fleet's configuration and of the cluster before and after a change.

use crate::OperationServices;
use crate::config_history::version_on_trial;
use serde_json::{Value, json};
use strobe_broker_base::http::audit_subject::AuditSubject;

pub(super) const FLEET_CONFIG: AuditSubject<OperationServices> = AuditSubject::new(fleet_config);
pub(super) const CLUSTER: AuditSubject<OperationServices> = AuditSubject::new(cluster);

fn fleet_config(services: &OperationServices, _: &str) -> Option<Value> {
    // The text stays out: administrators read the log, and only the owner reads the configuration.
    let versions = services.config.versions().ok()?;
    let on_trial = version_on_trial(&versions).map(|version| version.number);
    Some(json!({ "in_force": versions.in_force.number, "on_trial": on_trial }))
}

fn cluster(services: &OperationServices, _: &str) -> Option<Value> {
    let report = services.cluster.report().ok()?;
    let members = report.members.iter().map(|member| {
        let stage = format!("{:?}", member.stage).to_lowercase();
        json!({ "id": member.id, "stage": stage, "shards": member.shards })
    });
    Some(json!({ "leader": report.leader, "members": members.collect::<Value>() }))
}
