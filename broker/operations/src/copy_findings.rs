//! The findings about data that has only one copy.

use crate::finding::{ClusterFinding, FindingSeverity};
use strobe_broker_copies::status::{CopyStatus, LAG_S_MAX, ONE_COPY_WANTED};

pub(super) fn of_copies(name: &str, status: &CopyStatus, found: &mut Vec<ClusterFinding>) {
    let mut push = |is_bad: bool, why: String| {
        let kind = if is_bad { FindingSeverity::Bad } else { FindingSeverity::Note };
        found.push(ClusterFinding { kind, code: ONE_COPY, why });
    };

    // A first copy may take long without anything being wrong.
    let is_stuck =
        status.lag_s >= if status.problem.is_some() { LAG_S_MAX } else { FIRST_COPY_S_MAX };
    if let Some(why) = status.off.as_ref().filter(|_| status.is_required) {
        push(true, format!("{name} acknowledges nothing: its durability is wal+peer, and {why}"));
    } else if status.lag_s >= LAG_S_MAX || status.off.as_deref() == Some(ONE_COPY_WANTED) {
        push(is_stuck, format!("{name}: {}", describe_risk(status)));
    }

    match &status.held_problem {
        Some(why) => push(true, format!("{name} {why}")),
        None => status.recovering.iter().for_each(|origin| {
            push(false, format!("{name} is recovering the data of broker {origin}"));
        }),
    }
}

pub(super) fn describe_risk(status: &CopyStatus) -> String {
    let why = match (status.off.as_ref().or(status.problem.as_ref()), status.partner) {
        (Some(why), _) => why.clone(),
        (None, Some(partner)) => format!("copying to broker {partner}"),
        (None, None) => "choosing a partner".to_owned(),
    };
    format!(
        "{} of {} are on no other running broker ({why})",
        mebibytes(status.single_bytes),
        mebibytes(status.own_bytes)
    )
}

pub(super) fn mebibytes(bytes: u64) -> String {
    format!("{} MiB", bytes.div_ceil(1 << 20))
}

pub(super) const ONE_COPY: &str = "one-copy";
const FIRST_COPY_S_MAX: u64 = 6 * 3600;

#[cfg(test)]
mod tests {
    use super::*;
    use FindingSeverity::{Bad, Note};

    #[test]
    fn only_a_copy_that_is_stuck_needs_an_operator() {
        let kinds = |status: serde_json::Value| {
            let mut found = Vec::new();
            of_copies("broker 1", &serde_json::from_value(status).unwrap(), &mut found);
            Vec::from_iter(found.iter().map(|it| it.kind))
        };
        assert_eq!(kinds(serde_json::json!({"lag_s": 3, "problem": "restarting"})), []);
        assert_eq!(kinds(serde_json::json!({"lag_s": 600})), [Note]);
        assert_eq!(kinds(serde_json::json!({"lag_s": 600, "problem": "full"})), [Bad]);
        assert_eq!(kinds(serde_json::json!({"off": ONE_COPY_WANTED})), [Note]);
        assert_eq!(kinds(serde_json::json!({"off": "alone"})), []);
        assert_eq!(kinds(serde_json::json!({"off": "alone", "is_required": true})), [Bad]);
        assert_eq!(kinds(serde_json::json!({"recovering": [2], "held_problem": "no key"})), [Bad]);
    }
}
