//! Everything that alerting is configured by, put together from the settings and the agreed documents.

use super::documents::{DocumentTable, StoredDocument};
use super::files::{NamedText, RoutingFiles};
use super::settings::{AlertSettings, RULES_TEXT_KEY};
use std::sync::{Arc, OnceLock};
use strobe_rules::default_rules::RuleAdjustments;
use strobe_rules::routing::RoutingConfig;
use strobe_scrape::config::PrometheusConfig;

/// The configuration at one moment.
#[derive(Default)]
pub struct AlertDocuments {
    /// Grows whenever the settings, the rule files or the routing change.
    pub(crate) generation: u64,
    pub settings: AlertSettings,
    /// Without the default rules.
    pub(crate) rule_files: Vec<RuleDocument>,
    pub(crate) adjustments: RuleAdjustments,
    /// `None` if there is neither an `alertmanager.yml` nor an added channel.
    pub(crate) routing: Option<Arc<LoadedRouting>>,
    prometheus: Option<Arc<PrometheusConfig>>,
    /// Whether the state comes from a backup, and sending has not been resumed.
    pub(crate) is_restored: bool,
    /// Whether the agreed routing does not parse here.
    pub(crate) is_routing_unreadable: bool,
    /// The routing that tells nobody. There is only one, so that it never looks like a change.
    no_routing: Arc<RoutingConfig>,
}

/// The text of a rule file.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct RuleDocument {
    /// Its path, or the name under which it was applied.
    pub(crate) name: String,
    pub(crate) text: Arc<str>,
    pub(crate) source: DocumentSource,
}

/// Where a rule file comes from, and therefore where it is changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DocumentSource {
    /// The keys `broker.alerts.rules` and `broker.alerts.loki_rules`.
    File,
    /// The key `broker.alerts.rules_text`.
    Fleet,
    /// The page, or `strobe rules apply`.
    Applied,
    /// A PrometheusRule object.
    Kubernetes,
}

/// An `alertmanager.yml` and the added channels, as written and as parsed together.
pub(crate) struct LoadedRouting {
    files: Option<RoutingFiles>,
    pub(crate) added: Option<RoutingFiles>,
    /// A sentence for each added channel whose name the file has too.
    pub(crate) conflicts: Vec<String>,
    pub(crate) config: Arc<RoutingConfig>,
    /// There is only one such copy, so that it never looks like a change.
    paused: OnceLock<Arc<RoutingConfig>>,
}

impl AlertDocuments {
    /// Returns the configuration of a broker that has not read the agreed state yet.
    pub(crate) fn of_settings(settings: AlertSettings) -> Self {
        Self { settings, ..Self::default() }
    }

    /// Returns the `evaluation_interval` of `prometheus.yml`, which is the step of a subquery that names none.
    pub(crate) fn subquery_step_ms(&self) -> Option<i64> {
        self.prometheus.as_ref()?.evaluation_interval_ms
    }

    /// Returns the configuration that follows this one.
    pub(crate) fn updated(&self, mut settings: AlertSettings, table: &DocumentTable) -> Self {
        let mut rule_files: Vec<_> = table.rule_files().into_iter().map(RuleDocument::of).collect();
        if !settings.rules_text.is_empty() {
            let (name, text) = (RULES_TEXT_KEY.to_owned(), settings.rules_text.as_str().into());
            rule_files.push(RuleDocument { name, text, source: DocumentSource::Fleet });
        }

        // What a broker of a later version has accepted may not parse here. The last good routing then stays.
        let loaded = self.load_routing(table);
        let is_routing_unreadable =
            loaded.as_ref().inspect_err(|why| log::error!("{why}")).is_err();
        let routing = loaded.unwrap_or_else(|_| self.routing.clone());

        let parsed = table
            .prometheus()
            .map(|stored| stored.content.parse_prometheus().map(Arc::new))
            .transpose();
        let prometheus = parsed
            .inspect_err(|why| log::error!("{why}"))
            .unwrap_or_else(|_| self.prometheus.clone());
        prometheus.iter().for_each(|config| settings.inherit(config));

        let adjustments = table.adjustments();

        // An unchanged routing keeps its allocation, so comparing addresses is enough.
        let is_same = settings == self.settings
            && adjustments == self.adjustments
            && rule_files == self.rule_files
            && routing.as_ref().map(Arc::as_ptr) == self.routing.as_ref().map(Arc::as_ptr);
        Self {
            generation: self.generation + u64::from(!is_same),
            settings,
            rule_files,
            adjustments,
            routing,
            prometheus,
            is_restored: table.is_restored(),
            is_routing_unreadable,
            no_routing: Arc::clone(&self.no_routing),
        }
    }

    /// Returns the routing as it is configured, whether or not sending is on.
    pub(crate) fn routing_config(&self) -> Arc<RoutingConfig> {
        Arc::clone(self.routing.as_ref().map_or(&self.no_routing, |routing| &routing.config))
    }

    /// Returns the routing by which notifications are sent. While sending is off, it is paused.
    pub(crate) fn sending_config(&self) -> Arc<RoutingConfig> {
        // Without its channels, the dispatcher would forget whom it owes a resolution.
        match &self.routing {
            Some(routing) if self.why_not_sending().is_some() => {
                Arc::clone(routing.paused.get_or_init(|| Arc::new(routing.config.paused())))
            }
            _ => self.routing_config(),
        }
    }

    /// Returns a sentence if sending is off, whatever the routing says.
    pub(crate) fn why_not_sending(&self) -> Option<&'static str> {
        // The setting comes first, because resuming would not help while it is false.
        if self.settings.send { self.is_restored.then_some(RESTORED) } else { Some(SENDING_OFF) }
    }

    pub(crate) fn has_alertmanagers(&self) -> bool {
        self.prometheus.as_ref().is_some_and(|config| config.has_alertmanagers())
    }

    /// Returns the file whose Alertmanagers get the alerts. With an `alertmanager.yml`, Strobe takes their place.
    pub(crate) fn forwarding(&self) -> Option<&Arc<PrometheusConfig>> {
        let is_replaced = self.routing.as_ref().is_some_and(|routing| routing.has_file());
        self.prometheus.as_ref().filter(|config| {
            config.has_alertmanagers() && self.why_not_sending().is_none() && !is_replaced
        })
    }

    fn load_routing(&self, table: &DocumentTable) -> Result<Option<Arc<LoadedRouting>>, String> {
        let [files, added] =
            [table.routing(), table.added_channels()].map(|stored| Some(stored?.content));
        if files.is_none() && added.is_none() {
            return Ok(None);
        }

        // The dispatcher groups all alerts anew for a new routing, which the edit of a rule should not cause.
        if self
            .routing
            .as_ref()
            .is_some_and(|loaded| loaded.files == files && loaded.added == added)
        {
            return Ok(self.routing.clone());
        }

        let mut config = files.as_ref().map(RoutingFiles::parse).transpose()?.unwrap_or_default();
        let mut conflicts = Vec::new();
        if let Some(beside) = added.as_ref().map(RoutingFiles::parse).transpose()? {
            Arc::make_mut(&mut config).add_beside(&beside);
            let left_out =
                beside.channels.receivers().filter(|name| config.added_filter(name).is_none());
            conflicts.extend(left_out.map(|name| format!(
                "the added channel {name:?} is not used, because the routing file has that name too; remove it with \
                 `strobe alerts remove-channel`"
            )));
        }
        Ok(Some(Arc::new(LoadedRouting {
            files,
            added,
            conflicts,
            config,
            paused: OnceLock::new(),
        })))
    }
}

impl LoadedRouting {
    pub(crate) fn has_file(&self) -> bool {
        self.files.is_some()
    }

    /// Returns the text of the file, secrets included.
    pub(crate) fn text(&self) -> &str {
        self.files.iter().chain(&self.added).next().map_or("", |files| &files.config.text)
    }
}

impl RuleDocument {
    fn of(StoredDocument { content, stamp }: StoredDocument<NamedText>) -> Self {
        let source = match stamp.broker {
            Some(_) => DocumentSource::File,
            None if stamp.author == OBJECT_AUTHOR => DocumentSource::Kubernetes,
            None => DocumentSource::Applied,
        };
        Self { name: content.name, text: content.text.into(), source }
    }
}

/// The author of the rule files that come from Kubernetes. No account can have this name.
pub(super) const OBJECT_AUTHOR: &str = "a PrometheusRule object";

pub(super) const RESTORED: &str = "no notifications are sent, because this state was restored from a backup: run \
     `strobe alerts resume` if it replaces the original";
pub(super) const SENDING_OFF: &str =
    "no notifications are sent, because broker.alerts.send is false";

// The routing holds secrets.
impl std::fmt::Debug for AlertDocuments {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AlertDocuments")
            .field("generation", &self.generation)
            .finish_non_exhaustive()
    }
}
