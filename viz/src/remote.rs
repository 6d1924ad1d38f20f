//! The two bounded queues between viz and the thread of its link to a remote broker.
//!
//! Calls go to the link; when their queue is full they are refused with 503. Updates come from the link;
//! when their queue is full they are dropped and counted ([`FeedUpdate::Lagged`]).

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use strobe_wire::message::{ApiRequest, ApiResponse, HttpAnswer};

use crate::backend::{CallerHandle, FeedUpdate};
use strobe_wire::message::RequestOrigin;

/// A remote broker as the workers see it: their end of the queues.
#[derive(Clone, Debug)]
pub struct RemoteBroker {
    calls: SyncSender<BrokerCall>,
    shared: Arc<RemoteState>,
}

/// The link thread's end of the queues.
#[derive(Debug)]
pub struct RemoteEnd {
    calls: Receiver<BrokerCall>,
    updates: SyncSender<FeedUpdate>,
    shared: Arc<RemoteState>,
}

/// A request on its way, and where its answer goes.
#[derive(Debug)]
pub struct BrokerCall {
    /// The request to send to the broker.
    pub request: ApiRequest,
    origin: RequestOrigin,
    caller: CallerHandle,
    answer: SyncSender<HttpAnswer>,
    /// Of a caller that does not block on the answer.
    waker: Option<Arc<mio::Waker>>,
}

#[derive(Debug)]
struct RemoteState {
    /// Relaxed: a hint for /-/ready and an early 503; the queues carry the data.
    connected: AtomicBool,
    /// Updates dropped and not yet reported. Relaxed: it is only a count.
    lagged: AtomicU64,
    updates: Mutex<Option<Receiver<FeedUpdate>>>,
    /// Why the link is down, in words.
    trouble: Mutex<String>,
    waker: Mutex<Option<mio::Waker>>,
}

/// Creates both ends of the queues. The link's thread owns the second, and calls [`RemoteEnd::wake_by`] on
/// it.
#[must_use]
pub fn pair() -> (RemoteBroker, RemoteEnd) {
    let (calls, call_receiver) = sync_channel(CALLS_MAX);
    let (updates, update_receiver) = sync_channel(UPDATES_MAX);
    let shared = Arc::new(RemoteState {
        connected: AtomicBool::new(false),
        lagged: AtomicU64::new(0),
        updates: Mutex::new(Some(update_receiver)),
        trouble: Mutex::new("no connection has been established yet".to_owned()),
        waker: Mutex::new(None),
    });

    let end = RemoteEnd { calls: call_receiver, updates, shared: Arc::clone(&shared) };
    (RemoteBroker { calls, shared }, end)
}

impl RemoteBroker {
    /// Like [`Self::api_from`], for a request without a known sender.
    #[must_use]
    pub fn api(&self, request: ApiRequest, caller: &CallerHandle) -> ApiResponse {
        self.api_from(request, &RequestOrigin::default(), caller).response
    }

    /// Passes a request of `origin` to the broker. Blocks until the broker answers or the caller has left.
    pub(crate) fn api_from(
        &self,
        request: ApiRequest,
        origin: &RequestOrigin,
        caller: &CallerHandle,
    ) -> HttpAnswer {
        let answered = match self.begin(request, origin.clone(), caller, None) {
            Ok(answered) => answered,
            Err(refusal) => return refusal.into(),
        };

        // A caller that leaves does not wake this thread, so wait in short slices and look.
        for _ in 0..CALL_WAITS {
            match answered.recv_timeout(CALL_WAIT) {
                Ok(answer) => return answer,
                // The link drops a call whose caller has left, perhaps before we look. So a disconnected
                // channel need not mean that the link has ended.
                Err(_) if caller.has_left() => {
                    self.wake();
                    return unavailable(503, "the client disconnected").into();
                }
                Err(RecvTimeoutError::Disconnected) => {
                    return unavailable(503, "the connection to the broker is closed").into();
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }

        // This makes the link give up on the call as well.
        caller.leave();
        unavailable(504, "timed out waiting for the broker").into()
    }

    /// Queues a call without waiting, and returns where its answer will arrive.
    pub(crate) fn begin(
        &self,
        request: ApiRequest,
        origin: RequestOrigin,
        caller: &CallerHandle,
        waker: Option<Arc<mio::Waker>>,
    ) -> Result<Receiver<HttpAnswer>, ApiResponse> {
        // While the link is down nobody takes calls from the queue, so do not tie up a worker.
        if let Some(why) = self.trouble() {
            return Err(unavailable(503, &why));
        }

        let (answer, answered) = sync_channel(1);
        let call = BrokerCall { request, origin, caller: caller.clone(), answer, waker };
        self.calls.try_send(call).map_err(|error| match error {
            TrySendError::Full(_) => {
                unavailable(503, "too many requests are queued for the broker")
            }
            TrySendError::Disconnected(_) => {
                unavailable(503, "the connection to the broker is closed")
            }
        })?;
        self.wake();
        Ok(answered)
    }

    fn wake(&self) {
        if let Some(waker) = &*self.shared.waker.lock().unwrap_or_else(PoisonError::into_inner)
            && let Err(error) = waker.wake()
        {
            log::warn!("cannot wake the broker connection thread: {error}");
        }
    }

    /// Takes the receiver of the updates. Later calls return `None`.
    pub(crate) fn updates(&self) -> Option<Receiver<FeedUpdate>> {
        self.shared.updates.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Why there is no link, if there is none.
    pub(crate) fn trouble(&self) -> Option<String> {
        (!self.is_connected()).then(|| self.shared.describe_trouble())
    }

    /// Whether the link is up.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.shared.connected.load(Ordering::Relaxed)
    }
}

impl RemoteEnd {
    /// Sets the waker that tells the link's loop of a new call.
    pub(crate) fn wake_by(&self, waker: mio::Waker) {
        *self.shared.waker.lock().unwrap_or_else(PoisonError::into_inner) = Some(waker);
    }

    /// Sets whether the link is up. While it is down, calls are refused at once.
    pub fn connected(&self, connected: bool) {
        self.shared.connected.store(connected, Ordering::Relaxed);
    }

    /// Sets the reason that is given while the link is down.
    pub(crate) fn trouble(&self, why: &str) {
        why.clone_into(&mut self.shared.trouble.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// The next call, if one waits.
    #[must_use]
    pub fn call(&self) -> Option<BrokerCall> {
        self.calls.try_recv().ok()
    }

    /// Answers the waiting calls as those are answered that come while the link is down.
    pub(crate) fn refuse_calls(&self) {
        while let Some(call) = self.call() {
            call.answer(unavailable(503, &self.shared.describe_trouble()));
        }
    }

    /// Queues an update, or drops and counts it if the queue is full.
    pub fn update(&self, update: FeedUpdate) {
        // Report earlier losses first, so that the live view sees the gap where it is.
        let lagged = self.shared.lagged.load(Ordering::Relaxed);
        if 0 < lagged && self.updates.try_send(FeedUpdate::Lagged(lagged)).is_ok() {
            self.shared.lagged.fetch_sub(lagged, Ordering::Relaxed);
        }
        if self.updates.try_send(update).is_err() {
            self.shared.lagged.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl RemoteState {
    fn describe_trouble(&self) -> String {
        let why = self.trouble.lock().unwrap_or_else(PoisonError::into_inner);
        format!("the broker is not connected: {why}")
    }
}

impl BrokerCall {
    /// Creates a call that the link makes for itself, and the receiver of its response.
    pub(crate) fn internal(request: ApiRequest) -> (Self, Receiver<HttpAnswer>) {
        let (answer, answered) = sync_channel(1);
        let origin = RequestOrigin::default();
        (Self { request, origin, caller: CallerHandle::default(), answer, waker: None }, answered)
    }

    /// Who made the request. All fields are empty for a call that viz makes for itself.
    #[must_use]
    pub fn origin(&self) -> &RequestOrigin {
        &self.origin
    }

    /// Whether nobody waits for its answer any more.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.caller.has_left()
    }

    /// Delivers the response, unless the caller has given up.
    pub fn answer(self, response: ApiResponse) {
        self.answer_http(response.into());
    }

    pub(crate) fn answer_http(self, answer: HttpAnswer) {
        if self.answer.try_send(answer).is_err() {
            log::debug!("a response from the broker arrived too late");
        } else if let Some(Err(error)) = self.waker.map(|waker| waker.wake()) {
            log::error!("cannot wake the dashboard's event loop: {error}");
        }
    }
}

/// Builds an error response in the JSON format of the API.
#[must_use]
pub fn unavailable(status: u16, why: &str) -> ApiResponse {
    let body = serde_json::json!({ "status": "error", "errorType": "unavailable", "error": why });
    ApiResponse {
        status,
        content_type: "application/json".to_owned(),
        body: body.to_string().into_bytes(),
    }
}

/// The most calls that wait for the link.
pub(crate) const CALLS_MAX: usize = 64;
/// The most updates that wait for the live view.
pub(crate) const UPDATES_MAX: usize = 8192;
/// A call waits this many times [`CALL_WAIT`]: one minute.
const CALL_WAITS: u32 = 240;
const CALL_WAIT: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_queues_refuse_and_count() {
        let (remote, end) = pair();
        assert_eq!(remote.api(ApiRequest::default(), &CallerHandle::default()).status, 503);
        let feed = remote.updates().unwrap();
        assert!(remote.updates().is_none());
        for _ in 0..UPDATES_MAX + 7 {
            end.update(FeedUpdate::Lagged(0));
        }
        assert_eq!(feed.try_iter().count(), UPDATES_MAX);
        end.update(FeedUpdate::Lagged(0));
        assert!(matches!(feed.try_recv(), Ok(FeedUpdate::Lagged(7))));
    }
}
