//! [`Broker`], the handle by which a program starts, asks and stops a broker. The work is done behind it, by the
//! features that `api/services.rs` lists.

use crate::api::dispatch;
use crate::api::services::Services;
use crate::run::lifecycle::RunningBroker;
use crate::run::signals;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_access::routes::sign_in::is_sign_in_path;
use strobe_broker_base::http::requester::Requester;
use strobe_broker_base::http::response;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_metrics::live_feed::Subscription;
use strobe_promql::CallerHandle;
use strobe_store::Store;
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer};
use strobe_wire::pki::EnrolmentToken;

/// A running broker; clones share it. It runs until [`Broker::stop`], even if every handle is dropped.
#[derive(Clone, Debug)]
pub struct Broker {
    running: Arc<RunningBroker>,
    /// Always [`dispatch::answer_http`]. Only [`Broker::start`] names it, so a program that never starts a broker,
    /// such as `strobe-viz`, does not link the handlers of all routes: they are megabytes.
    dispatch: fn(&Services, &ApiRequest, &Requester, &CallerHandle) -> HttpAnswer,
}

impl Broker {
    /// Starts a broker on the state directory `config.dir`.
    ///
    /// # Errors
    /// The directory, the port or something else that it needs is not available.
    pub fn start(config: BrokerConfig) -> Result<Self, BrokerError> {
        hugepage_config::resident::allow_heap_per_thread();
        Ok(Self {
            running: Arc::new(RunningBroker::start(config)?),
            dispatch: dispatch::answer_http,
        })
    }

    /// Answers a request of the HTTP API. Blocks while the answer is computed, which ends soon after `caller` has left.
    ///
    /// The routes of the operator's socket and of other brokers cannot be reached this way.
    #[must_use]
    pub fn answer_http(
        &self,
        request: &ApiRequest,
        requester: &Requester,
        caller: &CallerHandle,
    ) -> HttpAnswer {
        // Requests over QUIC wait in their streams instead.
        let is_sign_in = is_sign_in_path(&request.path);
        if let Err(why) =
            self.running.services.access.auth.wait_for_catch_up(requester.origin(), is_sign_in)
        {
            return response::error(why.status, why.kind, &why.message).into();
        }
        (self.dispatch)(&self.running.services, request, requester, caller)
    }

    /// Like [`Self::answer_http`], for an anonymous requester.
    pub(crate) fn respond(&self, request: &ApiRequest, caller: &CallerHandle) -> ApiResponse {
        self.answer_http(request, &Requester::anonymous(), caller).response
    }

    /// Like [`Self::answer_http`], for an anonymous requester who never hangs up.
    #[must_use]
    #[expect(clippy::needless_pass_by_value, reason = "the caller has no more use for it")]
    pub fn api(&self, request: ApiRequest) -> ApiResponse {
        self.respond(&request, &CallerHandle::default())
    }

    /// Answers a [request of the dashboard](crate::dashboard) in this process. Never pass it a client's.
    #[must_use]
    pub fn answer_dashboard(&self, request: &ApiRequest) -> ApiResponse {
        crate::api::dashboard::answer(&self.running.services, request)
    }

    /// Subscribes to every new frame. The known hosts and schemas are delivered first.
    #[must_use]
    pub fn subscribe(&self) -> Subscription {
        self.running.live_feed.subscribe(self.running.parts.registry.hosts(), None)
    }

    /// Creates a token with which one agent or dashboard may enrol within `lifetime`.
    ///
    /// # Errors
    /// The lifetime is out of bounds, or the token cannot be saved.
    pub fn enrolment_token(&self, lifetime: Duration) -> Result<EnrolmentToken, BrokerError> {
        self.running.services.hosts.tokens.create_local(lifetime)
    }

    /// Names an agent that runs beside this broker and enrols again by itself whenever [`Self::authority`] changes.
    /// Unlike other enrolled hosts, it does not keep the broker from joining a cluster. Only the first call counts.
    pub fn own_instance(&self, instance: &str) {
        self.running.services.operations.cluster.set_own_instance(instance);
    }

    /// Returns the fingerprint of the fleet's certificate authority. Joining a cluster changes it.
    #[must_use]
    pub fn authority(&self) -> [u8; 32] {
        self.running.parts.plane.authority().fingerprint()
    }

    /// Returns the address on which the broker listens for agents and dashboards.
    #[must_use]
    pub fn quic_addr(&self) -> SocketAddr {
        self.running.parts.plane.listen_address()
    }

    /// Returns the store of samples, for reading.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.running.parts.store
    }

    /// Returns the configuration that the broker was started with.
    #[must_use]
    pub fn config(&self) -> &BrokerConfig {
        &self.running.parts.config
    }

    /// Names the dashboard that links in notifications lead to, unless `broker.alerts.external_url` is set.
    pub fn set_dashboard_url(&self, url: &str) {
        self.running.services.hosts.jobs.set_default_url(url);
        *strobe_broker_base::system::threads::lock(&self.running.services.access.dashboard_url) =
            Some(url.to_owned());
        // If the agreed state cannot be read now, the URL takes effect when it next is.
        drop(self.running.services.alerting.documents.set_default_url(url));
    }

    /// Names the file with the CA certificate that a job has to trust when it reports to the dashboard.
    pub fn set_dashboard_authority(&self, file: &std::path::Path) {
        self.running.services.hosts.jobs.set_authority_file(file);
    }

    /// Returns what follows the dashboard's URL in a single-use link that makes a browser on loopback an administrator.
    ///
    /// # Errors
    /// The system gives no random bytes.
    pub fn local_link(&self) -> std::io::Result<String> {
        self.running
            .services
            .access
            .auth
            .issue_local_link()
            .map_err(|why| std::io::Error::other(why.message))
    }

    /// Waits for SIGINT or SIGTERM. At each SIGHUP the rule files and `alertmanager.yml` are read again. All three
    /// signals must have been blocked before any thread was started.
    ///
    /// # Errors
    /// The system does not let it wait.
    pub fn wait_for_stop_signal(&self) -> std::io::Result<()> {
        signals::wait_for_stop(&self.running.services)
    }

    /// Stops the broker. Everything that it took in is on disk when this returns. A second call does nothing.
    pub fn stop(&self) {
        self.running.stop();
    }
}
