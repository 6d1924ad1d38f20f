//! The list of features: their services, their threads and their routes.

use super::openapi;
use strobe_aggregator::config::AggregatorConfig;
use strobe_broker_access::audit::AuditLog;
use strobe_broker_access::{self as access, AccessServices};
use strobe_broker_alerting::{self as alerting, AlertingServices};
use strobe_broker_base::http::handler::{ServiceHandler, route};
use strobe_broker_base::http::response;
use strobe_broker_base::http::route_entry::RouteAccess::{Peer, Read};
use strobe_broker_base::http::route_entry::RouteEntry;
use strobe_broker_base::http::route_entry::RouteMethods::{Get, Post};
use strobe_broker_base::http::route_entry::RouteScope::{Refused, Unaffected};
use strobe_broker_changes::{self as changes, ChangeServices};
use strobe_broker_copies::{self as copies, CopyService};
use strobe_broker_dashboards::{self as dashboards, DashboardService};
use strobe_broker_forwarding::{self as forwarding, ForwardingService};
use strobe_broker_hosts::check_service::{CheckMessage, CheckService};
use strobe_broker_hosts::{self as hosts, HostServices};
use strobe_broker_logs::{self as logs, LogServices};
use strobe_broker_metrics::routes::store_handler::StoreHandler;
use strobe_broker_metrics::routes::table::store_routes;
use strobe_broker_metrics::writer::WriterInput;
use strobe_broker_scraping::{self as scraping, ScrapeService};

use std::sync::mpsc::{Receiver, SyncSender};
use std::sync::{Arc, LazyLock};
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::{FORWARD_PATH, PeerClient};
use strobe_broker_base::storage::{self, StorageServices};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_metrics::{self as metrics, MetricServices};
use strobe_broker_operations::reports;
use strobe_broker_operations::{self as operations, OperationServices};

/// The services of all features.
#[derive(Debug)]
pub(crate) struct Services {
    /// For requests that another broker has to answer.
    pub(crate) peers: PeerClient,
    pub(crate) storage: StorageServices,
    pub(crate) access: AccessServices,
    pub(crate) metrics: MetricServices,
    pub(crate) logs: LogServices,
    pub(crate) changes: ChangeServices,
    pub(crate) hosts: HostServices,
    pub(crate) dashboards: Arc<DashboardService>,
    pub(crate) scraping: Arc<ScrapeService>,
    pub(crate) forwarding: Arc<ForwardingService>,
    pub(crate) alerting: AlertingServices,
    pub(crate) copies: Arc<CopyService>,
    pub(crate) operations: OperationServices,
}

/// What answers a route.
pub(super) enum RouteHandler {
    Service(ServiceHandler<Services>),
    Store(StoreHandler),
    /// Takes the request that another broker has forwarded through the table.
    Forwarded,
}

/// Every route. `dispatch.rs` enforces the table, and the OpenAPI document and `docs/reference/api.md` are generated from it.
pub(super) static ROUTES: LazyLock<Vec<RouteEntry<RouteHandler>>> = LazyLock::new(|| {
    let mut all = Vec::from_iter(
        store_routes().into_iter().map(|route| route.map_handler(RouteHandler::Store)),
    );
    all.extend(within(scraping::routes(), |all| &*all.scraping));
    all.extend(within(forwarding::routes(), |all| &*all.forwarding));
    all.extend(within(logs::routes(), |all| &all.logs));
    all.extend(within(changes::routes(), |all| &all.changes));
    all.extend(within(alerting::routes(), |all| &all.alerting));
    all.extend(within(dashboards::routes(), |all| &*all.dashboards));
    all.extend(within(hosts::routes(), |all| &all.hosts));
    all.extend(within(access::routes(), |all| &all.access));
    all.extend(within(storage::routes(), |all| &all.storage));
    all.extend(within(operations::routes(), |all| &all.operations));
    all.extend(within(metrics::routes(), |all| &all.metrics));
    all.extend(within(copies::routes(), |all| &*all.copies));
    all.extend(own_routes());
    all
});

impl Services {
    /// Builds every feature, each after those that it uses. No thread is started.
    pub(crate) fn new(
        parts: &BrokerParts,
        write_commands: SyncSender<WriterInput>,
        audit_log: AuditLog,
        checks: CheckService,
        aggregator: AggregatorConfig,
    ) -> Self {
        let BrokerParts { config, store, registry, plane, threads, .. } = parts;
        let storage = StorageServices::new(config, store, &parts.logs, registry, plane, threads);
        let access = AccessServices::new(parts, audit_log);
        let metrics = MetricServices::new(parts, write_commands, &aggregator.aggregations);
        let logs = LogServices::new(parts, metrics.writes.clone());
        let changes =
            ChangeServices { queries: metrics.queries.clone(), log_queries: logs.queries.clone() };
        let hosts = HostServices::new(parts, &metrics, &logs, checks);
        let dashboards = Arc::new(DashboardService::new(parts, &access));
        let scraping = Arc::new(ScrapeService::new(parts, &metrics));
        let forwarding = Arc::new(ForwardingService::new(parts, &metrics, &scraping, aggregator));
        let alerting =
            AlertingServices::new(parts, &access, &metrics, &logs, &dashboards, &scraping);
        let copies = Arc::new(CopyService::new(parts, &metrics, &logs));
        let operations = OperationServices::new(
            parts,
            &storage,
            &access,
            &metrics,
            &logs,
            &hosts,
            &alerting,
            &copies,
            &forwarding,
        );
        Self {
            peers: parts.peers.clone(),
            storage,
            access,
            metrics,
            logs,
            changes,
            hosts,
            dashboards,
            scraping,
            forwarding,
            alerting,
            copies,
            operations,
        }
    }

    /// Starts the features' background threads.
    pub(crate) fn start(
        &self,
        parts: &BrokerParts,
        check_messages: Receiver<CheckMessage>,
    ) -> Result<(), BrokerError> {
        access::start(parts, &self.access)?;
        storage::start(&parts.threads, &self.storage)?;
        metrics::start(parts, &self.metrics)?;
        logs::run::series::start(parts, self.logs.series.clone(), self.metrics.writes.clone())?;
        let LogServices { redis, ingest, series, .. } = &self.logs;
        logs::redis::run::start(parts, redis, ingest, series, &self.storage.redis)?;
        hosts::start(parts, &self.hosts, check_messages)?;

        scraping::start(parts, &self.scraping, &alerting::RuleObjectReader)?;
        forwarding::start(&self.forwarding)?;
        metrics::run::graphite::start(parts, &self.metrics.writes)?;
        operations::start(parts, &self.operations)?;
        let documents = self.alerting.documents.clone();
        operations::run::renames::start(parts, self.hosts.machines.clone(), documents)?;
        dashboards::start(&parts.threads, &self.dashboards)?;
        if let Some(archive) = &self.logs.archive {
            reports::start(parts, archive, &self.metrics.queries, &self.alerting)?;
        }
        alerting::start(parts, &self.alerting)
    }
}

fn within<S: 'static>(
    routes: Vec<RouteEntry<ServiceHandler<S>>>,
    select: fn(&Services) -> &S,
) -> impl Iterator<Item = RouteEntry<RouteHandler>> {
    let lift = move |handler: ServiceHandler<S>| RouteHandler::Service(handler.within(select));
    routes.into_iter().map(move |route| route.map_handler(lift))
}

/// The routes that need the whole table.
fn own_routes() -> [RouteEntry<RouteHandler>; 2] {
    [
        route(Get, "/api/strobe/v1/openapi.json", Read, Unaffected, openapi::document)
            .summary("Describes every route, as an OpenAPI 3 document.")
            .returns(response::JSON)
            .map_handler(RouteHandler::Service),
        RouteEntry::new(Post, FORWARD_PATH, Peer, Refused, RouteHandler::Forwarded)
            .summary("Answers an alerting request that another broker has received.")
            .body("application/octet-stream"),
    ]
}
