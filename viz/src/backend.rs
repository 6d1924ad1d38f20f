//! Where the answers come from: a broker in this process, or one over QUIC.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;
use strobe_broker::dashboard::{AUTHORITY_PATH, CERTIFICATE_PATH, CertificateOrder, SETUP_PATH};
use strobe_broker::{Broker, Subscription};
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer};

use crate::remote::RemoteBroker;
use strobe_wire::message::RequestOrigin;

pub use strobe_broker::FeedUpdate;
pub use strobe_promql::CallerHandle;

/// The broker that viz forwards requests to and gets live updates from.
#[derive(Clone, Debug)]
pub enum BrokerBackend {
    /// In this process (`strobe up`).
    Local(Broker),
    /// Over QUIC (`strobe-viz --broker`).
    Remote(RemoteBroker),
}

/// The stream of updates.
#[derive(Debug)]
pub enum UpdateFeed {
    /// From a broker in this process.
    Local(Subscription),
    /// From a remote broker.
    Remote(Receiver<FeedUpdate>),
}

/// The outcome of waiting for an update.
#[derive(Debug)]
pub enum FeedWait {
    /// An update arrived.
    Update(FeedUpdate),
    /// No update arrived in time.
    TimedOut,
    /// The feed is closed for good.
    Ended,
}

impl BrokerBackend {
    /// Like [`Self::api_from`], for a request without a known sender.
    pub(crate) fn api(&self, request: ApiRequest, caller: &CallerHandle) -> ApiResponse {
        self.api_from(request, &RequestOrigin::default(), caller).response
    }

    /// Passes a request of `origin` to the broker. Blocks until the broker answers or the caller has left.
    pub(crate) fn api_from(
        &self,
        request: ApiRequest,
        origin: &RequestOrigin,
        caller: &CallerHandle,
    ) -> HttpAnswer {
        match self {
            Self::Local(broker) => broker.answer_http(&request, &origin.clone().into(), caller),
            Self::Remote(remote) => remote.api_from(request, origin, caller),
        }
    }

    /// Returns the certificate (DER) of the fleet's authority.
    pub(crate) fn authority(&self) -> Result<Vec<u8>, String> {
        self.ask(get_request(AUTHORITY_PATH))
    }

    /// Has the fleet's authority sign a certificate (DER) for this dashboard.
    pub(crate) fn sign(&self, order: &CertificateOrder) -> Result<Vec<u8>, String> {
        let body = serde_json::to_vec(order).map_err(|why| why.to_string())?;
        self.ask(ApiRequest { method: "POST".into(), body, ..get_request(CERTIFICATE_PATH) })
    }

    /// Returns the token that makes the first administrator, unless there is one already.
    pub(crate) fn setup_token(&self) -> Result<Option<String>, String> {
        let token = self.ask(get_request(SETUP_PATH))?;
        Ok(String::from_utf8(token).ok().filter(|token| !token.is_empty()))
    }

    /// Asks for what only a dashboard itself may have. No path of these is ever forwarded for a client.
    fn ask(&self, request: ApiRequest) -> Result<Vec<u8>, String> {
        let response = match self {
            Self::Local(broker) => broker.answer_dashboard(&request),
            Self::Remote(remote) => remote.api(request, &CallerHandle::default()),
        };

        match response.status {
            200 => Ok(response.body),
            _ => {
                let body: serde_json::Value =
                    serde_json::from_slice(&response.body).unwrap_or_default();
                Err(body["error"].as_str().unwrap_or("the broker rejected the request").to_owned())
            }
        }
    }

    /// Subscribes to all future updates. A remote broker has one feed only: later calls return `None`.
    pub(crate) fn subscribe(&self) -> Option<UpdateFeed> {
        match self {
            Self::Local(broker) => Some(UpdateFeed::Local(broker.subscribe())),
            Self::Remote(remote) => remote.updates().map(UpdateFeed::Remote),
        }
    }

    /// Why requests cannot be answered now, if they cannot.
    pub(crate) fn trouble(&self) -> Option<String> {
        match self {
            Self::Local(_) => None,
            Self::Remote(remote) => remote.trouble(),
        }
    }
}

impl UpdateFeed {
    /// Waits at most `wait` for the next update.
    #[must_use]
    pub fn next(&mut self, wait: Duration) -> FeedWait {
        match self {
            Self::Local(subscription) => match subscription.recv_timeout(wait) {
                Some(update) => FeedWait::Update(update),
                None if subscription.is_closed() => FeedWait::Ended,
                None => FeedWait::TimedOut,
            },
            Self::Remote(updates) => match updates.recv_timeout(wait) {
                Ok(update) => FeedWait::Update(update),
                Err(RecvTimeoutError::Timeout) => FeedWait::TimedOut,
                Err(RecvTimeoutError::Disconnected) => FeedWait::Ended,
            },
        }
    }
}

pub(crate) fn get_request(path: &str) -> ApiRequest {
    ApiRequest { method: "GET".into(), path: path.into(), ..ApiRequest::default() }
}
