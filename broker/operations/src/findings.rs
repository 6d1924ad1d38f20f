//! What an operator should look at, each with the place in `docs/runbooks.md` that says what to do.

use super::copy_findings::of_copies;
use super::finding::{ClusterFinding, FindingSeverity};
use super::instability::{CRASHES_MIN, LEADER_CHANGES_MIN};
use super::scaling::ScalingProposal;
use super::vitals::{BrokerVitals, ReportedFault, VitalsReport};
use std::collections::{BTreeMap, BTreeSet};
use strobe_broker_base::cluster::links::broken_links;
use strobe_broker_base::cluster::{ClusterReport, MemberReport};
use strobe_cluster::kinds::members::MemberStage;
use strobe_wire::limits::SHARDS;

/// The codes of all findings. Each has a heading in `docs/runbooks.md`.
pub const CODES: [&str; 23] = [
    STALLED,
    NOT_A_MEMBER,
    NO_LEADER,
    BROKER_DOWN,
    BROKER_CRASHES,
    LEADER_CHANGES,
    BROKER_MUTE,
    NO_OWNER,
    CATCHING_UP,
    DRAINING,
    ONE_VOTER,
    EVEN_VOTERS,
    MESSAGES_DROPPED,
    STORE_REFUSES,
    ACKS_SLOW,
    REDIS_AWAY,
    REDIS_BEHIND,
    REDIS_FENCED,
    IMPORTING,
    REDIS_NOT_SHARED,
    VERSIONS_DIFFER,
    SCALE_OUT,
    SCALE_IN,
];

/// The codes that [`of_broker`] gives to trouble, as opposed to work that an operator has ordered.
pub(crate) const BROKER_CODES: [&str; 5] =
    [STORE_REFUSES, ACKS_SLOW, REDIS_AWAY, REDIS_BEHIND, REDIS_FENCED];

/// The codes of [`of_stored_data`] that become series just as it finds them.
pub(crate) const REPORT_CODES: [&str; 3] = [BROKER_CRASHES, LOG_OUTPUT_BEHIND, LOG_ARCHIVE_GAP];

/// Like [`of_cluster`], with what only the full reports tell.
pub(crate) fn of_reports(
    report: &ClusterReport,
    answers: &BTreeMap<u64, VitalsReport>,
) -> Vec<ClusterFinding> {
    let vitals = answers.iter().map(|(&id, answer)| (id, answer.vitals.clone()));
    let mut found = of_cluster(report, &vitals.collect());
    for (id, answer) in answers {
        of_stored_data(&format!("broker {id}"), answer, &mut found);
    }

    for (one, other) in broken_links(&answers.iter().map(|(&id, it)| (id, &it.links)).collect()) {
        // Such a broker runs, so the advice to start or remove it would mislead.
        for member in report.members.iter().filter(|member| [one, other].contains(&member.id)) {
            for finding in found.iter_mut().filter(|finding| finding.why == down_advice(member)) {
                let MemberReport { id, address, .. } = member;
                finding.why =
                    format!("broker {id} ({address}) runs, but the leader cannot reach it");
            }
        }

        let why = format!(
            "brokers {one} and {other} both run, but the link between them is broken: allow UDP between their \
             addresses in both directions"
        );
        push_bad(&mut found, LINK_BROKEN, &why);
    }

    for id in answers.values().flat_map(|answer| &answer.links.foreign).collect::<BTreeSet<_>>() {
        let why = format!(
            "a broker of another fleet answers at the address of broker {id}, which has probably started with an \
             empty state directory: stop it, and check its --dir and its mounts"
        );
        push_bad(&mut found, BROKER_FOREIGN, &why);
    }

    if let Some(count) = frequent_leader_changes(answers) {
        let why = format!("the cluster's leader has changed {count} times in the last hour");
        push_bad(&mut found, LEADER_CHANGES, &why);
    }

    // If no broker sends, that is meant, and the list of alerts says so.
    let with_setting =
        |sends| answers.iter().filter(move |(_, answer)| answer.sends_notifications == Some(sends));
    if with_setting(true).next().is_some() {
        for (id, _) in with_setting(false) {
            let why = format!(
                "broker {id} has broker.alerts.send=false, so the cluster sends no notifications whenever it leads"
            );
            push_bad(&mut found, SENDING_OFF, &why);
        }
    }
    found
}

/// Returns the changes of leader in the last hour, if they are too many. The longest-running broker has seen the most.
pub(crate) fn frequent_leader_changes(answers: &BTreeMap<u64, VitalsReport>) -> Option<usize> {
    let most = answers.values().map(|answer| answer.leader_change_count).max();
    most.filter(|count| *count >= LEADER_CHANGES_MIN)
}

/// Adds the findings of one broker's health, copies, retention and MySQL archive.
pub(crate) fn of_stored_data(name: &str, report: &VitalsReport, found: &mut Vec<ClusterFinding>) {
    for ReportedFault { phrase, is_routine } in &report.faults {
        let kind = if *is_routine { FindingSeverity::Note } else { FindingSeverity::Bad };
        found.push(ClusterFinding { kind, code: NOT_HEALTHY, why: format!("{name} {phrase}") });
    }
    if let count @ CRASHES_MIN.. = report.crash_count {
        let why = format!("{name} has crashed or been killed {count} times in the last hour");
        push_bad(found, BROKER_CRASHES, &why);
    }
    if report.is_short_of_room && report.vitals.storing {
        let why = format!(
            "{name} has been refusing writes, and takes no shards until it has had half as much again as \
             broker.free_min free for a while, or twice that if it has refused logs"
        );
        push_bad(found, STORE_REFUSES, &why);
    }
    report.copy.iter().for_each(|status| of_copies(name, status, found));
    if let Some(trouble) = &report.archive_trouble {
        let why = format!("{name} has trouble with its archive: {trouble}");
        found.push(ClusterFinding { kind: FindingSeverity::Bad, code: ARCHIVE_FAILING, why });
    }
    for trouble in &report.forwarding_troubles {
        push_bad(found, FORWARDING_FAILING, &format!("{name}: {trouble}"));
    }
    for trouble in &report.discovery_troubles {
        push_bad(found, DISCOVERY_FAILING, &format!("{name}: {trouble}"));
    }
    if let Some(delay) = &report.expiry_delay {
        let kind = if delay.needs_action { FindingSeverity::Bad } else { FindingSeverity::Note };
        let why = format!("{name} delays expiry: {}", delay.why);
        found.push(ClusterFinding { kind, code: EXPIRY_DELAYED, why });
    }
    for (code, cut) in [(SAMPLES_CUT, &report.sample_cut), (LOGS_CUT, &report.log_cut)] {
        let Some(cut) = cut else { continue };
        let kind = if cut.is_ongoing { FindingSeverity::Bad } else { FindingSeverity::Note };
        found.push(ClusterFinding { kind, code, why: format!("on {name}, {}", cut.text) });
    }
    if let Some(why) = &report.maintenance_failure {
        push_bad(
            found,
            SEALING_FAILS,
            &format!("{name} cannot seal or expire samples, so its write-ahead log grows: {why}"),
        );
    }
    if let Some(gap) = &report.restore_gap {
        push_note(found, RESTORE_GAP, format!("on {name}, {gap}"));
    }
    for user in &report.refused_senders {
        let why = format!(
            "{name} refuses what the local user {user} sends without a key; give that sender one"
        );
        push_bad(found, SENDER_REFUSED, &why);
    }
    if let Some(advice) = &report.grpc_advice {
        push_note(found, GRPC_SENDER, format!("on {name}, {advice}"));
    }
    for rule in &report.idle_rules {
        push_note(found, IDLE_RULE, format!("on {name}, {rule}"));
    }
    if report.log_archive_lag_s > LOG_OUTPUT_LAG_S_MAX {
        let minutes = report.log_archive_lag_s / 60;
        let why = format!("the MySQL archive lacks lines that {name} has had for {minutes} min");
        push_bad(found, LOG_OUTPUT_BEHIND, &why);
    }
    if report.has_unarchived_logs {
        let why = format!("{name} has removed log lines before they were archived");
        push_bad(found, LOG_ARCHIVE_GAP, &why);
    }
}

/// Returns the findings of a whole cluster. `vitals` holds the brokers that answered.
pub(crate) fn of_cluster(
    report: &ClusterReport,
    vitals: &BTreeMap<u64, BrokerVitals>,
) -> Vec<ClusterFinding> {
    let mut found = Vec::new();
    if report.left {
        // The rest of its view of the cluster dates from when it left, and is not worth reporting.
        push_bad(
            &mut found,
            NOT_A_MEMBER,
            "this broker is no longer a member of the cluster: stop it",
        );
        if let Some(broker_vitals) = vitals.get(&report.me) {
            of_broker("this broker", broker_vitals, &mut found);
        }
        return found;
    }

    // Without the cluster's state, the checks below would only raise false alarms.
    if !report.members.iter().any(|known| known.id == report.me) {
        let why = "this broker has joined and is waiting for the cluster state";
        push_note(&mut found, CATCHING_UP, why.to_owned());
        return found;
    }

    if report.leader.is_none() {
        let why = "no known leader: fewer than half of the voters are reachable, or an election is in progress. \
             Hosts cannot fail over, and no changes can be made. Running brokers keep ingesting, by default after \
             a pause of up to a minute if they have lost their partner";
        push_bad(&mut found, NO_LEADER, why);
    }
    check_members(report, vitals, &mut found);
    check_voters(report, &mut found);
    if 0 < report.dropped {
        let dropped = report.dropped;
        let why =
            format!("{dropped} messages to peers were dropped because the peers cannot keep up");
        push_note(&mut found, MESSAGES_DROPPED, why);
    }

    let name = |id: &u64| format!("broker {id}");
    vitals.iter().for_each(|(id, broker_vitals)| of_broker(&name(id), broker_vitals, &mut found));

    // A cluster without any Redis is fine. Only a mixed one is worth a note.
    let without: Vec<String> = vitals
        .iter()
        .filter(|(_, broker_vitals)| broker_vitals.redis.is_none())
        .map(|(id, _)| name(id))
        .collect();
    if !without.is_empty() && without.len() < vitals.len() {
        let why = format!(
            "{} has no broker.store: its data is stored only on its local disk",
            without.join(" and ")
        );
        push_note(&mut found, REDIS_NOT_SHARED, why);
    }

    let versions: BTreeMap<&str, u64> =
        vitals.iter().map(|(id, broker_vitals)| (broker_vitals.version.as_str(), *id)).collect();
    if 1 < versions.len() {
        let list: Vec<String> =
            versions.iter().map(|(version, id)| format!("{version} (broker {id})")).collect();
        let why = format!("the brokers run different versions: {}", list.join(", "));
        push_note(&mut found, VERSIONS_DIFFER, why);
    }

    for proposal in vitals.values().filter_map(|broker_vitals| broker_vitals.scaling.as_ref()) {
        let code = match proposal {
            ScalingProposal::Out { .. } => SCALE_OUT,
            ScalingProposal::In { .. } => SCALE_IN,
        };
        push_note(&mut found, code, proposal.why().to_owned());
    }
    found
}

/// Returns the finding that this broker's control plane does not answer.
pub(crate) fn stalled() -> ClusterFinding {
    let why = "this broker's control plane is not responding or has stopped, so it has only the last known shard map";
    ClusterFinding { kind: FindingSeverity::Bad, code: STALLED, why: why.to_owned() }
}

/// Adds the findings of one broker, which their sentences call `name`.
pub(crate) fn of_broker(name: &str, vitals: &BrokerVitals, found: &mut Vec<ClusterFinding>) {
    if !vitals.storing {
        let why = format!(
            "{name} is rejecting frames: its disk is full, below the free-space floor, failing or hung; agents \
             buffer their data, and move to other brokers that have room"
        );
        push_bad(found, STORE_REFUSES, &why);
    }
    if let Some(ms) = vitals.ack_ms_p99.filter(|ms| ACK_MS_MAX < *ms) {
        let why = format!("{name} is slow to acknowledge: p99 latency is about {ms} ms");
        push_note(found, ACKS_SLOW, why);
    }
    if let Some(why) = &vitals.leaving {
        push_note(found, DRAINING, format!("{name} drains: {why}"));
    }

    let Some(redis) = vitals.redis else { return };

    // An unreachable Redis falls behind as a matter of course, so only the cause is reported.
    if !redis.connected {
        let why =
            format!("{name} cannot write to Redis; samples are kept on its disk in the meantime");
        push_bad(found, REDIS_AWAY, &why);
    } else if LAG_SEGMENTS_MAX < redis.lag_segments {
        let why = format!(
            "Redis is missing {} segments of {name}, the oldest from {} min ago",
            redis.lag_segments,
            redis.lag_ms / 60_000
        );
        push_note(found, REDIS_BEHIND, why);
    }

    if 0 < redis.import_left {
        let left = redis.import_left;
        push_note(
            found,
            IMPORTING,
            format!("{name} is importing its older history into Redis: {left} segments are left"),
        );
    }
    if 0 < redis.fenced_shards {
        let shards = redis.fenced_shards;
        let why =
            format!("{name} is fenced off from {shards} shards in Redis that have newer owners");
        push_note(found, REDIS_FENCED, why);
    }
}

fn check_members(
    report: &ClusterReport,
    vitals: &BTreeMap<u64, BrokerVitals>,
    found: &mut Vec<ClusterFinding>,
) {
    for member @ MemberReport { id, address, down, .. } in &report.members {
        // Being down is the cluster's agreed judgement. One missing answer is only this broker's
        // observation.
        if *down {
            push_bad(found, BROKER_DOWN, &down_advice(member));
        } else if !vitals.contains_key(id) {
            let why = format!("broker {id} ({address}) did not respond to this broker just now");
            push_note(found, BROKER_MUTE, why);
        }
    }

    let owned: usize = report.members.iter().map(|member| member.shards).sum();
    if owned < usize::from(SHARDS) {
        let why = format!("{} shards have no owner", usize::from(SHARDS) - owned);
        push_bad(found, NO_OWNER, &why);
    }

    for member in report.members.iter().filter(|member| member.stage == MemberStage::Learner) {
        push_note(found, CATCHING_UP, format!("broker {} is still catching up", member.id));
    }
}

fn down_advice(MemberReport { id, address, .. }: &MemberReport) -> String {
    format!("broker {id} ({address}) is unreachable: start it, or run `strobe cluster remove {id}`")
}

fn check_voters(report: &ClusterReport, found: &mut Vec<ClusterFinding>) {
    match report.members.iter().filter(|member| report.voters.contains(&member.id)).count() {
        1 => push_note(
            found,
            ONE_VOTER,
            "only one voter: there is no failover if it fails".to_owned(),
        ),

        // A majority of an even number tolerates no more failures than that of one voter fewer.
        count if count % 2 == 0 => {
            let (loss, fewer) = (count.saturating_sub(1) / 2, count.saturating_sub(1));
            let why = format!(
                "{count} voters tolerate the loss of {loss}, the same as {fewer} would: add one"
            );
            push_note(found, EVEN_VOTERS, why);
        }
        _ => {}
    }
}

fn push_bad(found: &mut Vec<ClusterFinding>, code: &'static str, why: &str) {
    found.push(ClusterFinding { kind: FindingSeverity::Bad, code, why: why.to_owned() });
}

fn push_note(found: &mut Vec<ClusterFinding>, code: &'static str, why: String) {
    found.push(ClusterFinding { kind: FindingSeverity::Note, code, why });
}

const STALLED: &str = "control-plane-stalled";
const NOT_A_MEMBER: &str = "not-a-member";
const NO_LEADER: &str = "no-leader";
pub(crate) const BROKER_DOWN: &str = "broker-down";
pub(crate) const BROKER_CRASHES: &str = "broker-crashes";
pub(crate) const LEADER_CHANGES: &str = "leader-changes";
const LINK_BROKEN: &str = "link-broken";
const BROKER_FOREIGN: &str = "broker-foreign";
const BROKER_MUTE: &str = "broker-mute";
pub(crate) const NO_OWNER: &str = "shards-without-owner";
const CATCHING_UP: &str = "catching-up";
const DRAINING: &str = "draining";
const ONE_VOTER: &str = "one-voter";
const EVEN_VOTERS: &str = "even-voters";
const MESSAGES_DROPPED: &str = "messages-dropped";
const STORE_REFUSES: &str = "store-refuses";
const ACKS_SLOW: &str = "acks-slow";
const REDIS_AWAY: &str = "redis-away";
const REDIS_BEHIND: &str = "redis-behind";
const REDIS_FENCED: &str = "redis-fenced";
const IMPORTING: &str = "importing";
const REDIS_NOT_SHARED: &str = "redis-not-shared";
const VERSIONS_DIFFER: &str = "versions-differ";
const SCALE_OUT: &str = "scale-out";
const SCALE_IN: &str = "scale-in";
pub(crate) const NOT_HEALTHY: &str = "not-sound";
pub(crate) const EXPIRY_DELAYED: &str = "expiry-delayed";
pub(crate) const ARCHIVE_FAILING: &str = "archive-failing";
pub(crate) const FORWARDING_FAILING: &str = "forwarding-failing";
pub(crate) const DISCOVERY_FAILING: &str = "discovery-failing";
pub(crate) const SAMPLES_CUT: &str = "samples-cut";
pub(crate) const LOGS_CUT: &str = "logs-cut";
pub(crate) const SEALING_FAILS: &str = "sealing-fails";
const RESTORE_GAP: &str = "restore-gap";
const SENDING_OFF: &str = "sending-off";
pub(super) const SENDER_REFUSED: &str = "sender-refused";
const GRPC_SENDER: &str = "grpc-sender";
const IDLE_RULE: &str = "idle-retention-rule";
const LOG_OUTPUT_BEHIND: &str = "log-output-behind";
const LOG_ARCHIVE_GAP: &str = "log-archive-gap";
/// The threshold of the default rule `LogOutputBehind`.
const LOG_OUTPUT_LAG_S_MAX: u64 = 300;
/// The acknowledgement latency that is promised for the largest fleet.
const ACK_MS_MAX: u64 = 500;
/// Sealing makes two or three segments at a time, so a small lag is normal.
const LAG_SEGMENTS_MAX: u64 = 12;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vitals::RedisVitals;

    fn codes(found: &[ClusterFinding]) -> Vec<&'static str> {
        found.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn a_broker_that_is_well_is_not_told_of() {
        let redis =
            Some(RedisVitals { connected: true, lag_segments: 3, ..RedisVitals::default() });
        let well =
            BrokerVitals { storing: true, ack_ms_p99: Some(30), redis, ..BrokerVitals::default() };
        let mut found = Vec::new();
        of_broker("broker 1", &well, &mut found);
        assert_eq!(found, []);
        let away = Some(RedisVitals { fenced_shards: 2, ..RedisVitals::default() });
        let ill = BrokerVitals { ack_ms_p99: Some(700), redis: away, ..BrokerVitals::default() };
        of_broker("broker 1", &ill, &mut found);
        assert_eq!(codes(&found), [STORE_REFUSES, ACKS_SLOW, REDIS_AWAY, REDIS_FENCED]);
        assert!(codes(&found).iter().all(|code| CODES.contains(code)));
        assert_eq!(found[0].json()["runbook"], "docs/runbooks.md#store-refuses");
    }

    /// A broker that has just joined must not report that it is no member. One that was removed while it was away must
    /// not report a lost majority.
    #[test]
    fn who_comes_and_who_has_left_are_told_apart() {
        let mut report = ClusterReport {
            cluster: 1,
            me: 2,
            role: strobe_cluster::NodeRole::Follower,
            term: 0,
            leader: None,
            committed: 0,
            applied: 0,
            voters: Vec::new(),
            members: Vec::new(),
            refused: 0,
            dropped: 0,
            owners: Vec::new(),
            left: false,
        };
        assert_eq!(codes(&of_cluster(&report, &BTreeMap::new())), [CATCHING_UP]);
        report.left = true;
        assert_eq!(codes(&of_cluster(&report, &BTreeMap::new())), [NOT_A_MEMBER]);
    }
}
