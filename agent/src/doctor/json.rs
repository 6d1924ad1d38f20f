//! Writes the doctor's report as JSON.

use super::{DoctorFinding, DoctorReport};
use crate::costs::CollectorCost;
use std::fmt::Write as _;

pub(super) fn report(report: &DoctorReport) -> String {
    let findings: Vec<String> = report.findings.iter().map(finding).collect();
    let costs: Vec<String> = report.costs.iter().map(cost).collect();
    format!(
        "{{\"worst\":{},\"findings\":[{}],\"collectors\":[{}]}}\n",
        quote(&report.worst().word().to_lowercase()),
        findings.join(","),
        costs.join(",")
    )
}

fn finding(DoctorFinding { state, area, name, found, advice }: &DoctorFinding) -> String {
    let state = state.word().to_lowercase();
    let pairs = [("state", &*state), ("area", area), ("name", name), ("found", found)];
    let mut out = String::from("{");
    for (key, value) in pairs {
        let _ = write!(out, "{}:{},", quote(key), quote(value));
    }
    let advice = advice.as_ref().map_or_else(|| "null".to_owned(), |advice| quote(advice));
    out + "\"advice\":" + &advice + "}"
}

fn cost(cost: &CollectorCost) -> String {
    let number = |us: Option<f64>| us.map_or_else(|| "null".to_owned(), |us| format!("{us:.2}"));
    format!(
        "{{\"name\":{},\"interval_ms\":{},\"reading_us\":{},\"second_us\":{},\"success\":{}}}",
        quote(cost.name),
        cost.interval_ms,
        number(cost.reading_us),
        number(cost.second_us()),
        cost.success
    )
}

/// Quotes and escapes a JSON string.
fn quote(text: &str) -> String {
    let mut out = String::from("\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            control if control < ' ' => {
                let _ = write!(out, "\\u{:04x}", u32::from(control));
            }
            other => out.push(other),
        }
    }
    out + "\""
}
