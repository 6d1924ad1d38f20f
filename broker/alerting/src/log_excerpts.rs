//! Adds the log lines behind its alerts to a notification.
//!
//! They become annotations of a copy that is made for one attempt. So every channel and template can show them, a
//! webhook keeps Alertmanager's format, and no line is stored in the replicated state.
//!
//! A rule reads all streams, whatever labels it gives its alerts. An alert with `team="shop"` is routed to people who
//! may read only that team's logs, so its lines are read within the scopes of the accounts that it is labelled for.

use super::alert_scope::is_in;
use super::rules::rule_set::RuleSet;
use std::collections::{BTreeMap, HashMap};
use strobe_broker_access::directory::{AccountDirectory, AccountKind};
use strobe_broker_base::http::account::AccountRole;
use strobe_logql::LogEngine;
use strobe_logql::syntax::ast::LogExpr;
use strobe_promql::{LabelScope, SeriesLabels, SeriesOwners};
use strobe_rules::alert::RuleOrigin;
use strobe_rules::default_rules::DEFAULT_RULES_NAME;
use strobe_rules::labels::{LabelFingerprint, LabelSet};
use strobe_rules::log_rules::{LINES_ANNOTATION, LINK_ANNOTATION, LogExcerpt};
use strobe_rules::message_template::reading_order;
use strobe_rules::notification::Notification;
use strobe_rules::rule_file::{RuleDefinition, RuleGroup};
use strobe_store::{LabelMatcher, MatchOp};

/// A firing alert about logs.
struct LogAlert<'a> {
    labels: &'a LabelSet,
    origin: &'a RuleOrigin,
    group: &'a RuleGroup,
    rule: &'a RuleDefinition,
    /// How many alerts of the same limited writers come before it in the message.
    place: usize,
}

/// Returns `None` if none of the alerts that come first in the message is about logs.
pub(super) fn with_lines(
    notification: &Notification,
    rule_set: &RuleSet,
    usual_lines_max: usize,
    accounts: &AccountDirectory,
    engine: &LogEngine<'_>,
) -> Option<Notification> {
    let mut excerpts = HashMap::<LabelFingerprint, LogExcerpt>::new();
    for LogAlert { labels, origin, group, rule, place } in
        linked_alerts(notification, rule_set, accounts)
    {
        // The setting's 0 keeps all lines out of notifications, whatever a rule says.
        let shows_lines = usual_lines_max > 0 && place < QUOTED_ALERTS_MAX;
        let lines_max = if shows_lines { rule.log_lines().unwrap_or(usual_lines_max) } else { 0 };
        let scope = audience_scope(accounts, labels);
        let mut excerpt = match &scope {
            Some(scope) => {
                let engine = LogEngine { scope, ..*engine };
                LogExcerpt::of_owned(
                    rule,
                    origin,
                    &engine,
                    lines_max,
                    &line_owners(group, accounts),
                )
            }
            None => LogExcerpt::of(rule, origin, engine, 0),
        };

        let is_narrowed = lines_max > 0 && scope.as_ref().is_none_or(LabelScope::is_limited);
        if let Some(excerpt) = excerpt.as_mut().filter(|it| is_narrowed && it.lines.is_empty()) {
            excerpt.warnings.push(OUT_OF_SCOPE.to_owned());
        }
        excerpts.extend(excerpt.map(|excerpt| (labels.fingerprint(), excerpt)));
    }
    if excerpts.is_empty() {
        return None;
    }

    let mut copy = notification.clone();
    for alert in &mut copy.alerts {
        let Some(excerpt) = excerpts.get(&alert.labels.fingerprint()) else { continue };
        let url = excerpt.page_url(&rule_set.settings.external_url);
        for (name, text) in [(LINES_ANNOTATION, excerpt.to_text()), (LINK_ANNOTATION, url)] {
            if alert.annotations.value(name).is_empty() {
                alert.annotations.set(name, &text);
            }
        }
    }
    Some(copy)
}

/// Returns the alerts that get a link. Each owner has its own limit, so that a limited writer cannot crowd out the others.
/// Owners take turns in the result, because the search for lines may time out.
fn linked_alerts<'a>(
    notification: &'a Notification,
    rule_set: &'a RuleSet,
    accounts: &AccountDirectory,
) -> Vec<LogAlert<'a>> {
    let mut rules = HashMap::new();
    for group in rule_set.groups() {
        let with_lines = group.rules.iter().filter(|rule| rule.has_lines());
        rules.extend(with_lines.map(|rule| (rule.id.as_str(), (group, rule))));
    }

    let owners = SeriesOwners::new(accounts.limited_writer_scopes());
    let mut counts: BTreeMap<Vec<usize>, usize> = BTreeMap::new();
    let mut linked = Vec::new();
    for alert in reading_order(notification) {
        if alert.is_resolved(notification.decided_ms) {
            break;
        }
        let Some(origin) = &alert.origin else { continue };
        let Some(&(group, rule)) = rules.get(origin.rule_id.as_str()) else { continue };

        let owner = owners.owner_of(&SeriesLabels::from_pairs(origin.series.0.clone()));
        let count = counts.entry(owner.writers().to_vec()).or_default();
        if *count < LINKED_ALERTS_MAX {
            linked.push(LogAlert { labels: &alert.labels, origin, group, rule, place: *count });
            *count += 1;
        }
    }
    linked.sort_by_key(|alert| alert.place);
    linked
}

/// Returns the limited writers whose lines the rules of a group keep apart.
pub(super) fn line_owners(group: &RuleGroup, accounts: &AccountDirectory) -> SeriesOwners {
    if group.file == DEFAULT_RULES_NAME {
        SeriesOwners::new(accounts.limited_writer_scopes())
    } else {
        SeriesOwners::default()
    }
}

/// Returns the streams that may be read by every account whose scope selects the alert by one of its labels. Returns
/// `None` if that takes more matchers than a scope can have.
pub(super) fn audience_scope(accounts: &AccountDirectory, alert: &LabelSet) -> Option<LabelScope> {
    let all = accounts.all(AccountKind::User).chain(accounts.all(AccountKind::Key));
    let readers = all.filter(|it| it.record.role != AccountRole::Writer && !it.record.is_disabled);
    let has_label = |matcher: &LabelMatcher| !alert.value(&matcher.name).is_empty();
    let scopes = readers.map(|reader| &reader.scope);
    let scopes =
        scopes.filter(|scope| scope.matchers().iter().any(has_label) && is_in(scope, alert));

    // The alert's own value satisfies all matchers of its label, so many accounts make few matchers.
    let mut streams = LogExpr::default();
    for mut matcher in scopes.flat_map(LabelScope::matchers).cloned() {
        if has_label(&matcher) {
            matcher.op = MatchOp::Equal;
            alert.value(&matcher.name).clone_into(&mut matcher.value);
        }
        if !streams.matchers.contains(&matcher) {
            streams.matchers.push(matcher);
        }
    }
    if streams.matchers.is_empty() {
        return Some(LabelScope::default());
    }
    LabelScope::parse(&streams.to_string()).ok()
}

const OUT_OF_SCOPE: &str = "no line is within the label rights of all who see this alert";
/// The message matters more than its lines, and waits for them at most this long.
pub(super) const EXCERPT_TIMEOUT_MS: u64 = 3_000;
/// As many as a chat message lists.
const QUOTED_ALERTS_MAX: usize = 10;
/// As many as a mail lists.
const LINKED_ALERTS_MAX: usize = 25;
