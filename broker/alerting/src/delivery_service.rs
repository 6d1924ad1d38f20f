//! Sends one notification, with its links, its log lines, the likely causes of its alerts, and its chart.

use super::causes::{CauseFinder, CauseRequest};
use super::document_service::DocumentService;
use super::links::LinkSigner;
use super::log_excerpts::{EXCERPT_TIMEOUT_MS, line_owners, with_lines};
use super::notify::{self, ChartData, ChartQuery, SendRequest};
use super::rules::rule_set::RuleSet;
use std::sync::{Arc, Mutex};
use strobe_broker_access::auth_service::AuthService;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::json;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_logs::query_service::LogQueryService;
use strobe_broker_metrics::query_service::QueryService;
use strobe_logql::{Direction, LabelEncoding, LogEngine, RangeQuery};
use strobe_promql::{CallerHandle, SeriesOwners};
use strobe_rules::log_rules::is_logql_chart;
use strobe_rules::message_template::{AnnotationAuthors, MessageLinks};
use strobe_rules::notification::{
    DeliveryOutcome, DeliveryStatus, Notification, NotificationContext,
};
use strobe_rules::routing::RoutingConfig;
use strobe_rules::rule_file::RuleGroup;
use strobe_store::TimeRange;

/// Gives the channels what they need from the rest of the broker.
#[derive(Debug)]
pub(crate) struct DeliveryService {
    pub(super) documents: Arc<DocumentService>,
    pub(super) queries: Arc<QueryService>,
    pub(super) log_queries: LogQueryService,
    pub(super) auth: Arc<AuthService>,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) causes: CauseFinder,
    /// Held while a chart is queried: a storm of mails must not take the memory of as many queries.
    pub(super) charting: Mutex<()>,
}

/// Whether a message gets links that acknowledge and silence its alerts.
#[derive(Clone, Copy)]
pub(crate) enum LinkChoice<'a> {
    /// It comes from the dispatcher, and its alerts may come from these rules.
    With { context: &'a NotificationContext, rule_set: &'a RuleSet },
    /// It is Strobe's own text. Its alerts are not in the agreed state, so there is nothing to act on.
    Without,
}

impl DeliveryService {
    /// Returns a secret that all brokers share.
    pub(super) fn link_key(&self) -> [u8; 32] {
        self.plane.authority().derive("alert links")
    }

    /// Makes one attempt, which ends within the channel's timeout.
    pub(crate) fn send(
        &self,
        config: &RoutingConfig,
        notification: &Notification,
        choice: LinkChoice<'_>,
    ) -> DeliveryOutcome {
        let began_at = monotonic();
        let channels = &config.channels;
        let external_url = &self.documents.current().settings.external_url;
        let quoting = match choice {
            LinkChoice::With { rule_set, .. } => self.with_lines(notification, rule_set),
            LinkChoice::Without => None,
        };
        let notification = quoting.as_ref().unwrap_or(notification);

        let (links, context, authors) = match choice {
            LinkChoice::With { context, rule_set } => {
                let rules = rule_set.groups().flat_map(|group| &group.rules);
                let authors = AnnotationAuthors::of_rules(notification, rules, &rule_set.settings);
                let links = LinkSigner::new(&self.link_key()).links(external_url, notification);
                let mut context = context.clone();
                if context.has_new_alerts() {
                    context.causes = self.causes.find(&CauseRequest {
                        notification,
                        rule_set,
                        accounts: &self.auth.directory(),
                        lines_max: self.documents.current().settings.log_lines,
                        began_at,
                    });
                }
                (links, context, authors)
            }
            LinkChoice::Without => {
                let context = config.context_of(notification);
                (MessageLinks::default(), context, AnnotationAuthors::built_in())
            }
        };

        // The message matters more than its picture, and goes without one if the query fails or is slow.
        let chart =
            notify::chart_query(channels, notification).and_then(|query| self.chart(&query));
        notify::send(&SendRequest {
            channels,
            notification,
            context: &context,
            authors: &authors,
            external_url,
            links: &links,
            chart: chart.as_ref(),
            now_ms: wall_ms(),
        })
    }

    /// Returns the limited writers whose lines the rules of a group keep apart.
    pub(super) fn line_owners(&self, group: &RuleGroup) -> SeriesOwners {
        line_owners(group, &self.auth.directory())
    }

    fn with_lines(&self, notification: &Notification, rule_set: &RuleSet) -> Option<Notification> {
        let lines_max = self.documents.current().settings.log_lines;
        let accounts = self.auth.directory();
        self.log_queries.run_internal(|engine| {
            let deadline = engine.deadline.within(EXCERPT_TIMEOUT_MS);
            with_lines(
                notification,
                rule_set,
                lines_max,
                &accounts,
                &LogEngine { deadline, ..*engine },
            )
        })
    }

    fn log_chart(&self, chart: &ChartQuery) -> Option<ChartData> {
        let to_ns = |time_ms: i64| time_ms.saturating_mul(1_000_000);
        let request = RangeQuery {
            query: &chart.expression,
            start_ns: to_ns(chart.start_ms),
            end_ns: to_ns(chart.end_ms),
            step_ns: to_ns(chart.step_ms),
            interval_ns: None,
            limit: 0,
            direction: Direction::Forward,
        };
        let answer = self.log_queries.run_internal(|engine| {
            let _charting = self.charting.lock();
            let engine =
                LogEngine { deadline: engine.deadline.within(CHART_TIMEOUT_MS), ..*engine };
            engine.query_range(&request)?.to_json(LabelEncoding::Flat)
        });
        chart.chart(&answer.ok()?)
    }

    fn chart(&self, chart: &ChartQuery) -> Option<ChartData> {
        if is_logql_chart(&chart.expression) {
            return self.log_chart(chart);
        }
        let range = TimeRange { start_ms: chart.start_ms, end_ms: chart.end_ms };
        let answer = self.queries.run(&CallerHandle::default(), |query| {
            // The wait for the lock counts towards the deadline.
            let _charting = self.charting.lock();
            let deadline = query.deadline.within(CHART_TIMEOUT_MS);
            let output =
                query.engine.range(&chart.expression, range, chart.step_ms, query.limits, deadline);
            json::output(&output.ok()?, query.limits.output_bytes_max).finish()
        });
        chart.chart(answer?.as_bytes())
    }
}

/// Returns the outcome of an attempt that has failed within this broker, and is to be made again.
pub(crate) fn not_sent(why: &str) -> DeliveryOutcome {
    DeliveryOutcome {
        status: DeliveryStatus::Deferred,
        answer: why.to_owned(),
        retry_after_ms: None,
    }
}

const CHART_TIMEOUT_MS: u64 = 1_000;
