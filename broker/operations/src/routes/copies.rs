//! `strobe cluster copies`: shows and sets on how many disks the data is kept.

use crate::OperationServices;
use crate::copy_findings::{describe_risk, mebibytes};
use crate::vitals::VitalsReport;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Form, PlainText};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::peers::stand_ins::describe_loss;
use strobe_broker_copies::status::CopyStatus;
use strobe_cluster::kinds::copies::{CopyStage, DataCopy};

#[derive(Deserialize, JsonSchema)]
pub(crate) struct CopiesChange {
    /// The number of copies, 1 or 2.
    count: Option<u32>,
    /// Stop warning about data that was lost with removed brokers.
    forget_losses: bool,
}

pub(crate) fn show(call: &ServiceCall<'_, OperationServices>) -> Result<PlainText, ServiceError> {
    let OperationServices { cluster, health, .. } = call.services;
    let report = cluster.report()?;
    let answers = health.cluster_reports(report.me);

    let mut lines = vec![match health.copies.count() {
        1 => format!("The cluster keeps 1 copy of its data. {}", space_needed(&answers)),
        count => format!("The cluster keeps {count} copies of its data."),
    }];
    for member in &report.members {
        let state = match answers.get(&member.id).map(|answer| &answer.copy) {
            None => format!(
                "no response; {}",
                health
                    .copies
                    .best_copy(member.id)
                    .map_or_else(|| "it has no copy".to_owned(), describe_copy)
            ),
            Some(None) => "needs an upgrade".to_owned(),
            Some(Some(status)) => describe(status),
        };
        lines.push(format!("broker {}: {state}", member.id));
    }
    lines.extend(health.copies.losses().iter().map(describe_loss));
    Ok(PlainText(lines.join("\n")))
}

pub(crate) fn change(
    call: &ServiceCall<'_, OperationServices>,
    Form(form): Form<CopiesChange>,
) -> Result<PlainText, ServiceError> {
    let OperationServices { cluster, health, .. } = call.services;
    let answers = health.cluster_reports(cluster.report()?.me);

    let mut lines = Vec::new();
    match form.count {
        Some(1) if answers.values().flat_map(|it| &it.copy).any(|it| it.is_required) => {
            return Err(ServiceError::refused("broker.durability is \"wal+peer\", which needs 2 copies: change it first"));
        }
        Some(1) => lines.push("The cluster now keeps 1 copy of its data, and removes the second.".to_owned()),
        Some(2) => lines.push(format!(
            "The cluster now keeps 2 copies of its data. {} `strobe cluster copies` shows the progress.",
            space_needed(&answers)
        )),
        None if form.forget_losses => {}
        _ => return Err(ServiceError::invalid("the number of copies must be 1 or 2")),
    }
    lines.extend(
        form.forget_losses.then(|| "Queries no longer warn about earlier losses.".to_owned()),
    );

    health.copies.change(|table| {
        table.count = form.count.unwrap_or(table.count);
        table.losses.retain(|_| !form.forget_losses);
    })?;
    Ok(PlainText(lines.join("\n")))
}

fn describe(status: &CopyStatus) -> String {
    let mut parts = vec![match status.partner.filter(|_| status.is_complete) {
        Some(partner) => {
            format!("{}, with a complete copy on broker {partner}", mebibytes(status.own_bytes))
        }
        None => describe_risk(status),
    }];
    parts.push(format!(
        "holds {} of copies, with room for {} more",
        mebibytes(status.held_bytes),
        mebibytes(status.room_bytes)
    ));
    parts.extend(
        status.recovering.iter().map(|origin| format!("recovering the data of broker {origin}")),
    );
    parts.extend(status.held_problem.clone());
    parts.join("; ")
}

fn describe_copy(copy: DataCopy) -> String {
    let state = match copy.stage() {
        CopyStage::Partial | CopyStage::Behind => "is incomplete",
        CopyStage::Following => "has all up to their last contact",
        CopyStage::Synchronous => "has all that it acknowledged",
    };
    format!("its copy on broker {} {state}", copy.holder)
}

fn space_needed(answers: &BTreeMap<u64, VitalsReport>) -> String {
    let all = answers.values().flat_map(|answer| &answer.copy);
    format!(
        "A second copy takes {} today, {} of it for the largest broker; the fullest disk has room for {}.",
        mebibytes(all.clone().map(|it| it.own_bytes).sum()),
        mebibytes(all.clone().map(|it| it.own_bytes).max().unwrap_or(0)),
        mebibytes(all.map(|it| it.room_bytes + it.held_bytes).min().unwrap_or(0)),
    )
}
