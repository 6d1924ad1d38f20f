//! The whole of `alertmanager.yml`, with every name that it refers to checked.

use super::ineffective_keys::channel_warnings;
use super::inhibit_rule::InhibitRule;
use super::rota::{OnCallShift, WeeklyRota};
use super::route_tree::{AlertRoute, DefinedNames, RouteTree, ignored_labels};
use super::time_interval::TimeInterval;
use crate::channels::ChannelSet;
use crate::duration::DAY_MS;
use crate::labels::LabelSet;
use crate::matcher::MatcherSet;
use crate::notification::{Notification, NotificationContext};
use crate::yaml::{self, FileProblem, YamlNode};
use std::collections::BTreeMap;

/// A parsed `alertmanager.yml`. The default stands for having none: alerts are grouped, and nobody is told.
#[derive(Clone, Debug, Default)]
pub struct RoutingConfig {
    pub channels: ChannelSet,
    /// What loads, but has no effect or is probably a mistake.
    pub warnings: Vec<FileProblem>,
    pub(crate) tree: RouteTree,
    pub(crate) inhibit_rules: Vec<InhibitRule>,
    pub(super) intervals: BTreeMap<String, TimeInterval>,
    pub(super) rotas: BTreeMap<String, WeeklyRota>,
    receiver_labels: BTreeMap<String, LabelSet>,
    pub(crate) is_paused: bool,
}

impl RoutingConfig {
    /// Returns a copy by which nothing is sent. Every alert is muted, and resolutions wait in their queues.
    #[must_use]
    pub fn paused(&self) -> Self {
        Self { is_paused: true, ..self.clone() }
    }

    /// Parses the file. The caller then adds the template files to `channels`.
    ///
    /// # Errors
    /// Returns the first problem, with its line.
    pub fn parse(file: &str, bytes: &[u8]) -> Result<Self, FileProblem> {
        let root = yaml::parse(file, bytes)?;
        // This comes first, because "unknown key" would not tell that the wrong file was given.
        check_kind_of_file(&root)?;
        root.check_keys("Alertmanager's configuration", &KEYS)?;

        let mut warnings = Vec::new();
        for key in ["tracing", "event_recorder"] {
            warnings.extend(
                root.field(key)
                    .map(|node| node.problem(format!("`{key}` has no effect in Strobe"))),
            );
        }
        let channels = ChannelSet::read(&root, &mut warnings)?;
        warnings.extend(channel_warnings(&root)?);
        let receiver_labels = read_receiver_labels(&root, &mut warnings)?;

        // `mute_time_intervals` is the older name of the same list.
        let mut intervals = BTreeMap::new();
        for node in root.list("mute_time_intervals")?.iter().chain(root.list("time_intervals")?) {
            let interval = TimeInterval::read(node)?;
            let name = node.required("name")?.text()?;
            if intervals.insert(name.to_owned(), interval).is_some() {
                return Err(
                    node.problem(format!("there is already a time interval named `{name}`"))
                );
            }
        }

        // A rota consists of receivers only, and a route may name either.
        let mut names = DefinedNames {
            receivers: channels.receivers().collect(),
            intervals: intervals.keys().map(String::as_str).collect(),
        };
        let mut rotas = BTreeMap::new();
        for node in root.list("rotas")? {
            let rota = WeeklyRota::read(node, &names)?;
            let name = node.required("name")?.text()?;
            if channels.has_receiver(name) || rotas.insert(name.to_owned(), rota).is_some() {
                return Err(
                    node.problem(format!("there is already a receiver or rota named `{name}`"))
                );
            }
        }
        names.receivers.extend(rotas.keys().map(String::as_str));

        let tree = RouteTree::read(root.required("route")?, &names, &mut warnings)?;
        let inhibit_rules = InhibitRule::read_all(root.list("inhibit_rules")?, &mut warnings)?;
        // The sections were not read in the order in which the user sees them.
        warnings.sort_by_key(|warning| warning.line);
        Ok(Self {
            channels,
            warnings,
            tree,
            inhibit_rules,
            intervals,
            rotas,
            receiver_labels,
            is_paused: false,
        })
    }

    /// Adds the routes directly below the root of `other`, with their receivers. They take alerts besides this
    /// configuration's own routes, which they do not affect. A receiver whose name is taken is left out.
    pub fn add_beside(&mut self, other: &Self) {
        for route in other.tree.routes.iter().skip(1) {
            let name = &route.receiver;
            if !self.defines(name) {
                self.channels.copy_receiver(name, &other.channels);
                self.receiver_labels.extend(
                    other.receiver_labels(name).map(|labels| (name.clone(), labels.clone())),
                );
                self.tree.add_beside(route);
            }
        }
    }

    /// Returns the matchers of a receiver that came by [`Self::add_beside`].
    #[must_use]
    pub fn added_filter(&self, receiver: &str) -> Option<&MatcherSet> {
        let mut routes = self.tree.beside.iter().map(|index| &self.tree.routes[*index]);
        routes.find(|route| route.receiver == receiver).map(|route| &route.matchers)
    }

    /// Returns whether a receiver or a rota has this name.
    #[must_use]
    pub fn defines(&self, name: &str) -> bool {
        self.channels.has_receiver(name) || self.is_rota(name)
    }

    /// Returns the labels of a receiver, among which is its `name`.
    #[must_use]
    pub fn receiver_labels(&self, name: &str) -> Option<&LabelSet> {
        self.receiver_labels.get(name)
    }

    /// Returns a context for a message that has none from the dispatcher, such as a test. It has the labels of its
    /// alert's route to its receiver, or else of the first route to that receiver, or else of its alert's route.
    #[must_use]
    pub fn context_of(&self, notification: &Notification) -> NotificationContext {
        let routes = &self.tree.routes;
        let taken = notification.alerts.first().map(|alert| self.tree.find(&alert.labels));
        let mut taken = taken.iter().flatten().map(|index| &routes[*index]);
        let is_to_receiver = |route: &&AlertRoute| route.receiver == notification.channel.receiver;
        let route = taken.clone().chain(routes).find(is_to_receiver).or_else(|| taken.next());

        let route_labels = route.map(|route| LabelSet::clone(&route.labels)).unwrap_or_default();
        NotificationContext { route_labels, ..NotificationContext::default() }
    }

    /// Returns whether this comes from a file.
    #[must_use]
    pub fn has_routes(&self) -> bool {
        self.channels.receivers().next().is_some()
    }

    /// Returns who is on call in each rota.
    #[must_use]
    pub fn on_call(&self, now_ms: i64) -> Vec<OnCallShift> {
        self.rotas.iter().map(|(name, rota)| rota.shift(name, now_ms)).collect()
    }

    pub(crate) fn is_rota(&self, name: &str) -> bool {
        self.rotas.contains_key(name)
    }

    /// Returns who is on call if `name` is a rota, and otherwise `name`.
    pub(crate) fn receiver_at<'a>(&'a self, name: &'a str, now_ms: i64) -> &'a str {
        self.rotas.get(name).map_or(name, |rota| rota.receiver_at(now_ms))
    }

    /// Returns the first time from `from_ms` on at which a route is not muted, if that is within 8 days.
    pub(crate) fn unmuted_ms(&self, route: &AlertRoute, from_ms: i64) -> Option<i64> {
        let next_edge_ms = |at_ms: &i64| {
            let names = route.mute_intervals.iter().chain(&route.active_intervals);
            names.filter_map(|name| self.intervals.get(name)?.next_edge_ms(*at_ms)).min()
        };
        std::iter::successors(Some(from_ms), next_edge_ms)
            .take_while(|at_ms| at_ms - from_ms <= 8 * DAY_MS)
            .find(|at_ms| self.muted_by(route, *at_ms).is_empty())
    }

    /// Returns the time intervals because of which a route sends nothing now.
    pub(crate) fn muted_by<'a>(&self, route: &'a AlertRoute, now_ms: i64) -> Vec<&'a str> {
        let is_now = |name: &String| {
            self.intervals.get(name).is_some_and(|interval| interval.contains(now_ms))
        };
        if !route.active_intervals.is_empty() && !route.active_intervals.iter().any(is_now) {
            return route.active_intervals.iter().map(String::as_str).collect();
        }
        route.mute_intervals.iter().filter(|name| is_now(name)).map(String::as_str).collect()
    }
}

fn read_receiver_labels(
    root: &YamlNode,
    warnings: &mut Vec<FileProblem>,
) -> Result<BTreeMap<String, LabelSet>, FileProblem> {
    let mut by_name = BTreeMap::new();
    for receiver in root.list("receivers")? {
        let name = receiver.required("name")?.string()?;
        let labels = receiver.optional("labels", YamlNode::labels);
        let labels = labels.map_err(|problem| warnings.push(ignored_labels(problem)));
        let mut labels = labels.unwrap_or_default().unwrap_or_default();
        labels.set("name", &name);
        by_name.insert(name, labels);
    }
    Ok(by_name)
}

/// Recognises the files that are easily given in place of this one.
fn check_kind_of_file(root: &YamlNode) -> Result<(), FileProblem> {
    let others = [
        ("groups", "a rule file"),
        ("scrape_configs", "Prometheus' configuration"),
        ("apiVersion", "a Kubernetes manifest"),
    ];
    match others.into_iter().find(|(key, _)| root.field(key).is_some()) {
        Some((_, kind)) if root.field("route").is_none() => Err(root.problem(format!(
            "this looks like {kind}; Alertmanager's configuration has `route` and `receivers` at the top"
        ))),
        _ => Ok(()),
    }
}

const KEYS: [&str; 10] = [
    "global",
    "route",
    "receivers",
    "templates",
    "inhibit_rules",
    "time_intervals",
    "mute_time_intervals",
    "rotas",
    "tracing",
    "event_recorder",
];
