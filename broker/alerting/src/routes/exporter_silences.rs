//! Lets one silence of a host cover its local exporters.
//!
//! Matchers mean what they do in Alertmanager, so `instance=db-1` misses `instance=127.0.0.1:9121, agent_host=db-1`. A
//! *twin* is a second silence with `agent_host` in place of `instance`, and with the same author, comment and times.
//! Strobe's own routes list, edit and expire the two as one. Alertmanager's API shows both.

use crate::AlertingServices;
use crate::visibility::VisibleAlerts;
use std::collections::{HashMap, HashSet};
use strobe_broker_base::http::call::ServiceCall;
use strobe_promql::QueryOutput;
use strobe_rules::dispatch::{AlertDispatcher, AlertSilence};
use strobe_rules::labels::LabelSet;
use strobe_rules::matcher::{LabelMatcher, MatcherSet};

/// The pairs among some silences, by id.
#[derive(Default)]
pub(super) struct ExporterTwins<'a> {
    by_original: HashMap<&'a str, &'a str>,
    twins: HashSet<&'a str>,
}

/// What a twin has in common with its original, but for the times.
#[derive(PartialEq, Eq, Hash)]
struct TwinKey<'a> {
    by: &'a str,
    comment: &'a str,
    state: &'static str,
    /// With `instance` in place of `agent_host`.
    matchers: Vec<String>,
}

impl<'a> ExporterTwins<'a> {
    pub(super) fn find(
        visible: VisibleAlerts<'a>,
        dispatcher: &AlertDispatcher,
        now_ms: i64,
    ) -> Self {
        let mut candidates: HashMap<TwinKey<'a>, Vec<&AlertSilence>> = HashMap::new();
        for silence in visible
            .silences()
            .filter(|silence| selecting(&silence.matchers, "agent_host").is_some())
        {
            candidates.entry(TwinKey::of(silence, now_ms)).or_default().push(silence);
        }

        let mut found = Self::default();
        if candidates.is_empty() {
            return found;
        }
        for original in
            visible.silences().filter(|silence| host_matcher(&silence.matchers).is_some())
        {
            let Some(alike) = candidates.get_mut(&TwinKey::of(original, now_ms)) else { continue };
            let has_same_times = |twin: &&AlertSilence| {
                twin.starts_ms.abs_diff(original.starts_ms) <= TIME_SLACK_MS
                    && twin.ends_ms.abs_diff(original.ends_ms) <= TIME_SLACK_MS
                    && dispatcher.silence_schedule(&twin.id)
                        == dispatcher.silence_schedule(&original.id)
            };
            if let Some(at) = alike.iter().position(has_same_times) {
                let twin = alike.swap_remove(at);
                found.by_original.insert(&original.id, &twin.id);
                found.twins.insert(&twin.id);
            }
        }
        found
    }

    /// Returns the id of a silence's twin.
    pub(super) fn of(&self, id: &str) -> Option<&'a str> {
        self.by_original.get(id).copied()
    }

    pub(super) fn is_twin(&self, id: &str) -> bool {
        self.twins.contains(id)
    }
}

impl<'a> TwinKey<'a> {
    fn of(silence: &'a AlertSilence, now_ms: i64) -> Self {
        let text = |matcher: &LabelMatcher| match matcher.name() {
            "agent_host" => matcher.to_string().replacen("agent_host", "instance", 1),
            _ => matcher.to_string(),
        };
        let mut matchers: Vec<_> = silence.matchers.0.iter().map(text).collect();
        matchers.sort();
        Self {
            by: &silence.by,
            comment: &silence.comment,
            state: silence.state(now_ms).as_str(),
            matchers,
        }
    }
}

/// Returns the matchers of a twin, if these select hosts.
pub(super) fn matchers_for_exporters(matchers: &MatcherSet) -> Option<MatcherSet> {
    let of_hosts = host_matcher(matchers)?;
    let of_exporters = exporter_matcher(of_hosts)?;
    let replaced =
        matchers.0.iter().map(|matcher| if matcher == of_hosts { &of_exporters } else { matcher });
    Some(MatcherSet(replaced.cloned().collect()))
}

/// Returns whether the matchers select a host that has local exporters, but not those.
pub(super) fn misses_exporters(
    call: &ServiceCall<'_, AlertingServices>,
    matchers: &MatcherSet,
) -> bool {
    let Some(of_hosts) = host_matcher(matchers) else { return false };
    let Some(of_exporters) = exporter_matcher(of_hosts) else { return false };

    // A silence must be possible while queries fail or are slow. It then has no twin, and says so by `covers_exporters`.
    let output = call.services.queries.run_for(call, |query| {
        query.engine.instant(
            LOCAL_TARGETS,
            query.now_ms,
            query.limits,
            query.deadline.within(QUERY_MS_MAX),
        )
    });
    let Ok(QueryOutput::Vector(targets)) = output else { return false };
    let mut targets = targets.iter().map(|(labels, _)| labels.iter().collect::<LabelSet>());
    targets.any(|target| of_exporters.matches(&target) && !of_hosts.matches(&target))
}

/// Returns the matcher of `instance`, unless another one shows that no whole hosts are meant.
fn host_matcher(matchers: &MatcherSet) -> Option<&LabelMatcher> {
    let is_narrower =
        ["job", "agent_host"].into_iter().any(|name| selecting(matchers, name).is_some());
    selecting(matchers, "instance").filter(|_| !is_narrower)
}

fn exporter_matcher(of_hosts: &LabelMatcher) -> Option<LabelMatcher> {
    LabelMatcher::new("agent_host", of_hosts.operator(), of_hosts.value()).ok()
}

/// Returns a matcher that requires the label to be there.
fn selecting<'a>(matchers: &'a MatcherSet, name: &str) -> Option<&'a LabelMatcher> {
    matchers
        .0
        .iter()
        .find(|matcher| matcher.name() == name && !matcher.matches(&LabelSet::default()))
}

const LOCAL_TARGETS: &str = r#"last_over_time(up{agent_host!=""}[1h])"#;
const QUERY_MS_MAX: u64 = 2_000;
/// The dashboard of version 0.1.2 made a twin with a second request.
const TIME_SLACK_MS: u64 = 5_000;
