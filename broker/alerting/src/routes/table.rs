//! This feature's routes, in the order of the documentation.

use super::audit_subjects::{ACKS, ALERT_FILES, SILENCE};
use super::{
    acks, alert_lines, alertmanager, channel_form, channels, configuration, default_rules, history,
    links, list, rehearsal, rule_lists, rule_status, ruler, rules, silences,
};
use crate::AlertingServices;
use crate::files::RoutingFiles;
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response::JSON;
use strobe_broker_base::http::route_entry::RouteAccess::{
    Administer, Alerting, Anybody, Owner, Read,
};
use strobe_broker_base::http::route_entry::RouteAudit::Always;
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Delete, Get, Post};
use strobe_broker_base::http::route_entry::RouteScope::{Filtered, Refused, Unaffected};

/// Returns all routes of rules, alerts, silences and channels.
pub fn routes() -> Vec<RouteEntry<ServiceHandler<AlertingServices>>> {
    let rulers = [
        ["/loki/api/v1/rules", "/loki/api/v1/rules/{namespace}"],
        ["/api/prom/rules", "/api/prom/rules/{namespace}"],
    ];
    let all = [compatible_routes(), alert_routes(), rule_routes(), log_rule_routes()];
    all.into_iter().chain(rulers.map(ruler_routes)).flatten().collect()
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn compatible_routes() -> Vec<RouteEntry<ServiceHandler<AlertingServices>>> {
    vec![
        route(Get, "/api/v1/rules", Read, Filtered, rule_lists::groups)
            .summary("Lists rule groups, with their health and alerts.")
            .form(rule_lists::PARAMS)
            .at_alerting_broker(),
        route(Get, "/api/v1/alerts", Read, Filtered, rule_lists::alerts)
            .summary("Lists the pending and firing alerts of rules.")
            .at_alerting_broker(),
        route(Get, "/api/v2/status", Read, Filtered, alertmanager::status::show)
            .summary("Returns the compatible Alertmanager version, and the routing configuration without secrets."),
        route(Get, "/api/v2/receivers", Read, Refused, alertmanager::status::receivers)
            .summary("Lists the names of the receivers.")
            .form(alertmanager::status::RECEIVERS_PARAMS),
        route(Get, "/api/v2/alerts", Read, Filtered, alertmanager::alerts::list)
            .summary("Lists firing alerts.")
            .form(alertmanager::alerts::LIST_PARAMS)
            .at_alerting_broker(),
        // Not audited: a Prometheus server repeats its alerts for as long as they fire.
        route(Post, "/api/v2/alerts", Alerting, Filtered, alertmanager::alerts::post)
            .summary("Accepts alerts from a Prometheus server or another program.")
            .body(JSON)
            .at_alerting_broker()
            .changes_alerting(),
        route(Get, "/api/v2/alerts/groups", Read, Filtered, alertmanager::alerts::groups)
            .summary("Lists firing alerts, grouped by route.")
            .form(alertmanager::alerts::GROUPS_PARAMS)
            .at_alerting_broker(),
        route(Get, "/api/v2/silences", Read, Filtered, alertmanager::silences::list)
            .summary("Lists the silences.")
            .form(alertmanager::silences::LIST_PARAMS)
            .at_alerting_broker(),
        route(Post, "/api/v2/silences", Alerting, Filtered, alertmanager::silences::post)
            .summary("Creates or edits a silence.")
            .body(JSON)
            .at_alerting_broker()
            .changes_alerting()
            .audit_change(SILENCE),
        route(Get, "/api/v2/silence/{id}", Read, Filtered, alertmanager::silences::show)
            .summary("Returns one silence.")
            .form(alertmanager::silences::ID_PARAMS)
            .at_alerting_broker(),
        route(Delete, "/api/v2/silence/{id}", Alerting, Filtered, alertmanager::silences::expire)
            .summary("Expires a silence.")
            .form(alertmanager::silences::ID_PARAMS)
            .at_alerting_broker()
            .changes_alerting()
            .audit_change(SILENCE),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn alert_routes() -> Vec<RouteEntry<ServiceHandler<AlertingServices>>> {
    vec![
        route(Get, "/api/strobe/v1/alerts", Read, Filtered, list::groups)
            .summary("Returns a page of firing alerts, grouped, worst first.")
            .at_alerting_broker(),
        route(Get, "/api/strobe/v1/alerts/summary", Read, Filtered, list::summary)
            .summary("Counts the alerts by state and by host, and returns the newest.")
            .at_alerting_broker(),
        route(Get, "/api/strobe/v1/alerts/history", Read, Filtered, history::list)
            .summary("Lists the alert history, newest first.")
            .at_alerting_broker(),
        route(Post, "/api/strobe/v1/alerts/ack", Alerting, Filtered, acks::add)
            .summary("Acknowledges alerts.")
            .at_alerting_broker()
            .changes_alerting()
            .audit_change(ACKS),
        route(Post, "/api/strobe/v1/alerts/unack", Alerting, Filtered, acks::remove)
            .summary("Removes acknowledgements.")
            .at_alerting_broker()
            .changes_alerting()
            .audit_change(ACKS),
        route(Get, "/api/strobe/v1/alerts/link", Anybody, Unaffected, links::describe)
            .summary("Describes what a link in a notification would do, without using it.")
            .at_alerting_broker(),
        // The token is the permission, so this works even where other changes over HTTP are turned off.
        route(Post, "/api/strobe/v1/alerts/link", Anybody, Unaffected, links::redeem)
            .summary("Acknowledges or silences the alerts of a notification. A link works once.")
            .at_alerting_broker()
            .audit(Always),
        route(Get, "/api/strobe/v1/silences", Read, Filtered, silences::list)
            .summary("Lists the silences, with the number of alerts that each mutes.")
            .at_alerting_broker(),
        route(Post, "/api/strobe/v1/silences", Alerting, Filtered, silences::save)
            .summary("Creates or edits a silence.")
            .at_alerting_broker()
            .changes_alerting()
            .audit_change(SILENCE),
        route(Get, "/api/strobe/v1/silences/preview", Read, Filtered, silences::preview)
            .summary("Returns the alerts that a silence would mute now.")
            .at_alerting_broker(),
        route(Post, "/api/strobe/v1/silences/expire", Alerting, Filtered, silences::expire)
            .summary("Expires a silence.")
            .at_alerting_broker()
            .changes_alerting()
            .audit_change(SILENCE),
        route(Get, "/api/strobe/v1/channels", Read, Refused, channels::list)
            .summary("Lists the channels, with their queues and last attempts.")
            .at_alerting_broker(),
        route(Get, "/api/strobe/v1/channels/log", Read, Refused, channels::log)
            .summary("Lists delivery attempts, newest first.")
            .at_alerting_broker(),
        route(Post, "/api/strobe/v1/channels/test", Alerting, Refused, channels::test)
            .summary("Sends a test notification through a channel.")
            .at_alerting_broker()
            .changes_alerting()
            .audit(Always),
        route(Post, "/api/strobe/v1/channels/add", Administer, Refused, channel_form::add)
            .summary("Adds or replaces a channel for all alerts, or for those that match a filter.")
            .takes_json::<channel_form::NewChannel>()
            .changes_alerting()
            .audit(Always),
        route(Get, "/api/strobe/v1/channels/added", Administer, Refused, channel_form::list)
            .summary("Lists the channels that were added with `channels/add`, without their secrets."),
        route(Post, "/api/strobe/v1/channels/remove", Administer, Refused, channel_form::remove)
            .summary("Removes a channel that was added with `channels/add`.")
            .changes_alerting()
            .audit(Always),
        route(Get, "/api/strobe/v1/channels/export", Administer, Refused, channel_form::export)
            .summary("Returns those channels as an alertmanager.yml."),
        route(Get, "/api/strobe/v1/oncall", Read, Refused, channels::on_call)
            .summary("Returns who is on call in each rota."),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn log_rule_routes() -> Vec<RouteEntry<ServiceHandler<AlertingServices>>> {
    vec![
        route(Get, "/api/strobe/v1/alerts/lines", Read, Filtered, alert_lines::show)
            .summary("Returns the newest log lines behind a firing alert, and the query for all of them.")
            .at_alerting_broker(),
        route(Get, "/prometheus/api/v1/rules", Read, Filtered, rule_lists::log_groups)
            .summary("Lists the groups of LogQL rules, with their health and alerts, as Loki's ruler does.")
            .form(rule_lists::PARAMS)
            .at_alerting_broker(),
        route(Get, "/prometheus/api/v1/alerts", Read, Filtered, rule_lists::log_alerts)
            .summary("Lists the pending and firing alerts of those groups.")
            .at_alerting_broker(),
    ]
}

/// Loki serves its ruler under two prefixes.
fn ruler_routes(
    [all, one]: [&'static str; 2],
) -> Vec<RouteEntry<ServiceHandler<AlertingServices>>> {
    vec![
        route(Get, all, Read, Refused, ruler::list)
            .summary("Lists the groups of LogQL rules by namespace, in YAML.")
            .returns(ruler::YAML),
        route(Get, one, Read, Refused, ruler::show)
            .summary(
                "Returns the groups of a namespace, or with `NAMESPACE/GROUP` one group, in YAML.",
            )
            .undecoded_params(ruler::PATH_PARAMS)
            .returns(ruler::YAML),
        route(Post, one, Alerting, Refused, ruler::save)
            .summary("Creates or replaces a group of LogQL rules.")
            .undecoded_params(ruler::PATH_PARAMS)
            .body(ruler::YAML)
            .changes_alerting()
            .audit_change(ALERT_FILES),
        route(Delete, one, Alerting, Refused, ruler::delete)
            .summary("Removes the groups of a namespace, or with `NAMESPACE/GROUP` one group.")
            .undecoded_params(ruler::PATH_PARAMS)
            .changes_alerting()
            .audit_change(ALERT_FILES),
    ]
}

#[rustfmt::skip] // The first line of an entry is a row of the table, even if it is a little long.
fn rule_routes() -> Vec<RouteEntry<ServiceHandler<AlertingServices>>> {
    vec![
        route(Post, "/api/strobe/v1/rules/rehearse", Read, Filtered, rehearsal::rehearse)
            .summary(
                "Returns when the rules in `yaml` would have fired, and who would have been notified.",
            ),
        route(Get, "/api/strobe/v1/rules", Read, Filtered, rule_status::list)
            .summary("Lists the rules as they were written, with their states.")
            .at_alerting_broker()
            .returns_json::<rule_status::RuleOverview<'static>>(),
        route(Get, "/api/strobe/v1/rules/file", Read, Refused, rules::file)
            .summary("Returns the text of a rule file."),
        route(Post, "/api/strobe/v1/rules/compile", Read, Unaffected, rules::compile)
            .summary("Checks a `rule` or a file's `yaml`, and returns its YAML and expression."),
        route(Post, "/api/strobe/v1/rules/save", Alerting, Refused, rules::save)
            .summary("Saves and activates the rule file `yaml` under its `name`.")
            .changes_alerting()
            .audit_change(ALERT_FILES),
        route(Post, "/api/strobe/v1/rules/delete", Alerting, Refused, rules::delete)
            .summary("Removes the rule file that was saved under `name`.")
            .changes_alerting()
            .audit_change(ALERT_FILES),
        route(Get, "/api/strobe/v1/rules/defaults", Read, Refused, default_rules::list)
            .summary("Lists the default rules, with what has been changed about them."),
        route(Post, "/api/strobe/v1/rules/adjust", Alerting, Refused, default_rules::adjust)
            .summary("Turns a default rule off or on, for all hosts or some, or sets its threshold.")
            .changes_alerting()
            .audit_change(ALERT_FILES),
        route(Get, "/api/v1/alertmanagers", Read, Refused, configuration::alertmanagers)
            .summary("Lists the Alertmanagers of prometheus.yml that get the alerts.")
            .at_alerting_broker(),
        route(Post, "/-/reload", Alerting, Refused, configuration::reload_changed)
            .summary("Loads this broker's rule files, alertmanager.yml and dashboards, if they have changed.")
            .changes_alerting()
            .audit_change(ALERT_FILES),
        route(Post, "/api/strobe/v1/alerts/reload", Owner, Refused, configuration::reload)
            .summary("Reloads this broker's rule files, alertmanager.yml and dashboards.")
            .audit_change(ALERT_FILES),
        route(Post, "/api/strobe/v1/alerts/apply", Owner, Refused, configuration::apply)
            .summary("Applies an alertmanager.yml with its templates.")
            .takes_json::<RoutingFiles>()
            .audit_change(ALERT_FILES),
        route(Get, "/api/strobe/v1/alerts/route", Owner, Refused, configuration::explain)
            .summary("Returns who would be notified of an alert with these labels."),
        route(Post, "/api/strobe/v1/alerts/resume", Owner, Refused, configuration::resume)
            .summary("Enables notifications after a restore from a backup.")
            .audit_change(ALERT_FILES),
    ]
}
