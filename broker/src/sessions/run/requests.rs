//! The threads that answer requests from QUIC and from the operator's socket.
//!
//! An HTTP server in the same process needs none of them: it calls [`crate::Broker::answer_http`] on its own threads.

use super::fair_queue::FairSender;
use crate::api::control;
use crate::api::dashboard::{self, GRANT_PATH};
use crate::api::dispatch::{answer_broker, answer_http, answer_owner};
use crate::api::services::Services;
use crate::sessions::{IncomingRequest, SessionServer, StreamAddress};
use std::cell::Cell;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use strobe_broker_access::fair_share::share_of;
use strobe_broker_access::routes::sign_in::is_sign_in_path;
use strobe_broker_base::http::log_paths::LogRequestKind;
use strobe_broker_base::http::query_paths::is_sample_query;
use strobe_broker_base::http::requester::Requester;
use strobe_broker_base::http::response;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::peers::{
    COPY_LOG_QUERY_PATH, FORWARD_PATH, LOG_QUERY_PATH, LOG_TAIL_PATH, PING_PATH,
};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, spawn, wake};
use strobe_broker_copies::{COPY_PATH, MARKS_PATH, ROOM_PATH, SHORTFALL_PATH};
use strobe_broker_forwarding::WINDOW_PATH;
use strobe_broker_logs::stream_owners::{PEER_PUSH_KEYS_PATH, PEER_PUSH_PATH};
use strobe_broker_metrics::point_claims::{PEER_POINTS_PATH, PEER_STARTS_PATH};
use strobe_broker_metrics::routes::write::is_sample_push;
use strobe_broker_metrics::series_owners::{PEER_DELTAS_PATH, PEER_EVENTS_PATH, PEER_WRITE_PATH};
use strobe_broker_scraping::TARGET_IDS_PATH;
use strobe_wire::message::HttpAnswer;

/// The network loop's ends of the queues to and from the thread pools. Dropping it ends the threads.
pub(crate) struct RequestPools {
    from_dashboards: FairSender<QueuedRequest>,
    sample_queries: FairSender<QueuedRequest>,
    from_brokers: FairSender<QueuedRequest>,
    forwarded: FairSender<QueuedRequest>,
    sign_ins: FairSender<QueuedRequest>,
    writes: FairSender<QueuedRequest>,
    /// The series that this broker owns, of writes to others. These wait for no broker's pool but `copies`.
    writes_of_brokers: FairSender<QueuedRequest>,
    /// Writes to the copies that this broker holds, and lists of scrape targets. These never wait for a broker.
    copies: FairSender<QueuedRequest>,
    logs: LogPools,
    next_share: Cell<u64>,
    services: Arc<Services>,
    pub(super) responses: Receiver<QueuedResponse>,
}

/// One pool for each [`LogRequestKind`]. Those for other brokers never wait for a broker themselves.
struct LogPools {
    pushes: FairSender<QueuedRequest>,
    queries: FairSender<QueuedRequest>,
    tail_polls: FairSender<QueuedRequest>,
    pushes_of_brokers: FairSender<QueuedRequest>,
    queries_of_brokers: FairSender<QueuedRequest>,
    tail_polls_of_brokers: FairSender<QueuedRequest>,
}

/// A request that waits for a thread.
struct QueuedRequest {
    request: IncomingRequest,
    /// The dashboard's client. A broker is known by its connection instead.
    requester: Requester,
}

/// A response, and the stream on which it is to be sent.
pub(super) struct QueuedResponse {
    pub(crate) stream: StreamAddress,
    pub(crate) response: HttpAnswer,
}

impl RequestPools {
    pub(crate) fn start(
        parts: &BrokerParts,
        services: &Arc<Services>,
    ) -> Result<Self, BrokerError> {
        // A dashboard's query waits for other brokers. With a single pool, two brokers could fill theirs with such
        // queries, and neither would have a thread left to answer the other.
        let (sender, responses) = channel();
        let from_dashboards = start_pool_of(SHARED_POOL_THREADS, parts, services, &sender)?;
        let from_brokers = start_pool(parts, services, &sender)?;

        // A forwarded request may wait for agreement or a mail server, which must hold up no broker's query.
        let forwarded = start_pool(parts, services, &sender)?;

        // Anybody may try a password, and waiting for its hash must hold up nobody who is signed in.
        let sign_ins = start_pool(parts, services, &sender)?;
        let logs = LogPools {
            pushes: start_pool_of(2 * WRITE_THREADS, parts, services, &sender)?,
            queries: start_pool_of(SHARED_POOL_THREADS, parts, services, &sender)?,
            tail_polls: start_pool(parts, services, &sender)?,
            pushes_of_brokers: start_pool_of(WRITE_THREADS, parts, services, &sender)?,
            queries_of_brokers: start_pool(parts, services, &sender)?,
            tail_polls_of_brokers: start_pool(parts, services, &sender)?,
        };
        Ok(Self {
            logs,
            sample_queries: start_pool_of(SHARED_POOL_THREADS, parts, services, &sender)?,
            writes: start_pool_of(WRITE_THREADS, parts, services, &sender)?,
            writes_of_brokers: start_pool_of(WRITE_THREADS, parts, services, &sender)?,
            copies: start_pool_of(COPY_THREADS, parts, services, &sender)?,
            next_share: Cell::new(0),
            from_dashboards,
            from_brokers,
            forwarded,
            sign_ins,
            services: Arc::clone(services),
            responses,
        })
    }

    /// Whether the fleet uses sign-in, and so serves only trusted dashboards.
    pub(super) fn uses_sign_in(&self) -> bool {
        self.services.access.auth.is_in_use()
    }

    /// Whether accounts and revocations are as current as they can be, so that dashboards may be served.
    pub(super) fn has_caught_up(&self) -> bool {
        self.services.access.auth.catch_up.is_open()
    }

    /// Queues a request without waiting. If its queue is full, it is answered with 503.
    pub(crate) fn submit(&self, request: IncomingRequest, sessions: &mut SessionServer) {
        let (queue, stream) = match &request {
            IncomingRequest::Api(stream, request, _) if dashboard::is_own_path(&request.path) => {
                let response = match sessions.check_dashboard(*stream) {
                    Ok(()) => dashboard::answer(&self.services, request),
                    Err(why) => response::error(403, "forbidden", &why.to_string()),
                };
                return sessions.answer(*stream, response);
            }
            // This takes microseconds, and the end of a stream's rights must not wait behind slow queries.
            IncomingRequest::Api(stream, request, caller)
                if request.path == GRANT_PATH && request.body.is_empty() =>
            {
                let requester =
                    sessions.take_origin(*stream).map(Requester::from).unwrap_or_default();
                let answer = answer_http(&self.services, request, &requester, caller);
                return sessions.answer_http(*stream, answer);
            }
            IncomingRequest::Api(stream, request, _) if is_sign_in_path(&request.path) => {
                (&self.sign_ins, *stream)
            }
            IncomingRequest::Api(stream, request, _) => match LogRequestKind::of_request(request) {
                Some(LogRequestKind::Push) => (&self.logs.pushes, *stream),
                Some(LogRequestKind::Query) => (&self.logs.queries, *stream),
                Some(LogRequestKind::TailPoll) => (&self.logs.tail_polls, *stream),
                None if is_sample_push(&request.path) => (&self.writes, *stream),
                None if is_sample_query(&request.path) => (&self.sample_queries, *stream),
                None => (&self.from_dashboards, *stream),
            },
            IncomingRequest::Peer(stream, request, _) => match request.path.as_str() {
                // A broker whose threads are all busy is still alive.
                PING_PATH => return sessions.answer(*stream, response::bytes(200, [])),
                // Behind slow queries, this broker would lose its scrape targets.
                TARGET_IDS_PATH | WINDOW_PATH | COPY_PATH | ROOM_PATH | SHORTFALL_PATH
                | MARKS_PATH => (&self.copies, *stream),
                PEER_WRITE_PATH | PEER_DELTAS_PATH | PEER_EVENTS_PATH | PEER_POINTS_PATH
                | PEER_STARTS_PATH => (&self.writes_of_brokers, *stream),
                PEER_PUSH_PATH | PEER_PUSH_KEYS_PATH => (&self.logs.pushes_of_brokers, *stream),
                FORWARD_PATH => (&self.forwarded, *stream),
                LOG_QUERY_PATH | COPY_LOG_QUERY_PATH => (&self.logs.queries_of_brokers, *stream),
                LOG_TAIL_PATH => (&self.logs.tail_polls_of_brokers, *stream),
                _ => (&self.from_brokers, *stream),
            },
        };
        let origin = sessions.take_origin(stream);

        // In the other pools each request is a share of its own, so they are served in order, by all threads.
        let shared_pools = [&self.from_dashboards, &self.sample_queries, &self.logs.queries];
        let is_shared = shared_pools.into_iter().any(|pool| std::ptr::eq(pool, queue));
        let share = match &origin {
            Some(origin) if is_shared => share_of(origin),
            _ => self.next_share.replace(self.next_share.get().wrapping_add(1)),
        };

        let requester = origin.map(Requester::from).unwrap_or_default();
        if !queue.try_send(share, QueuedRequest { request, requester }, QUEUED_REQUESTS_MAX) {
            let busy = "too many queries are pending; retry later";
            sessions.answer(stream, response::error(503, "unavailable", busy));
        }
    }
}

fn start_pool(
    parts: &BrokerParts,
    services: &Arc<Services>,
    responses: &Sender<QueuedResponse>,
) -> Result<FairSender<QueuedRequest>, BrokerError> {
    start_pool_of(POOL_THREADS, parts, services, responses)
}

fn start_pool_of(
    thread_count: usize,
    parts: &BrokerParts,
    services: &Arc<Services>,
    responses: &Sender<QueuedResponse>,
) -> Result<FairSender<QueuedRequest>, BrokerError> {
    let sender = FairSender::new(thread_count);
    for _ in 0..thread_count {
        let (services, queue) = (Arc::clone(services), sender.queue());
        let (responses, waker) = (responses.clone(), Arc::clone(&parts.waker));
        parts.threads.spawn("strobe-query", move || {
            while let Some(response) = queue.run_next(|request| answer(&services, request)) {
                if responses.send(response).is_err() {
                    return;
                }
                wake(&waker);
            }
        })?;
    }
    Ok(sender)
}

fn answer(services: &Services, queued: QueuedRequest) -> QueuedResponse {
    match queued.request {
        IncomingRequest::Api(stream, request, caller) => {
            let response = answer_http(services, &request, &queued.requester, &caller);
            QueuedResponse { stream, response }
        }
        IncomingRequest::Peer(stream, request, caller) => {
            QueuedResponse { stream, response: answer_broker(services, &request, &caller).into() }
        }
    }
}

/// Binds the operator's socket and starts its thread. Pass the result to [`control::close`] to end that thread.
pub(crate) fn start_control_socket(
    parts: &BrokerParts,
    services: &Arc<Services>,
) -> Result<UnixListener, BrokerError> {
    let fail = BrokerError::io("open the control socket");
    let listener = control::bind(&parts.config.dir).map_err(&fail)?;
    let for_closing = listener.try_clone().map_err(&fail)?;

    let (services, stopping) = (Arc::clone(services), parts.threads.stop_flag());
    parts
        .threads
        .spawn("strobe-control", move || accept_operators(&listener, &services, &stopping))?;
    Ok(for_closing)
}

fn accept_operators(listener: &UnixListener, services: &Arc<Services>, stopping: &StopFlag) {
    // Relaxed: the counter guards nothing but itself.
    let open = Arc::new(AtomicUsize::new(0));
    for stream in listener.incoming() {
        // A closed listener yields errors without end, so the flag is checked first.
        if stopping.is_set() {
            return;
        }
        let Ok(mut stream) = stream else { continue };

        // A connection too many is closed without an answer.
        if OPERATOR_CONNECTIONS_MAX <= open.fetch_add(1, Ordering::Relaxed) {
            open.fetch_sub(1, Ordering::Relaxed);
            continue;
        }

        // Each has its own thread, so that a long command such as a backup holds up no other.
        // Nobody joins it, so it holds the services only while it computes the answer. Otherwise it would keep the
        // registry's file locked after the broker has stopped.
        let (services, counter) = (Arc::downgrade(services), Arc::clone(&open));
        let serve = move || {
            let served = control::serve(&mut stream, |request, user| match services.upgrade() {
                Some(services) => answer_owner(&services, &request, user),
                None => response::error(503, "unavailable", "the broker has stopped"),
            });
            if let Err(why) = served {
                log::debug!("control socket: {why}");
            }
            counter.fetch_sub(1, Ordering::Relaxed);
        };
        if spawn("strobe-operate", serve).is_err() {
            open.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Requests that may wait for each pool. One more is answered with 503.
const QUEUED_REQUESTS_MAX: usize = 64;
const POOL_THREADS: usize = 2;
/// One more, which is kept for a requester who has no request running.
const SHARED_POOL_THREADS: usize = POOL_THREADS + 1;
/// A write mostly waits for the next commit, so this is how many can share one.
const WRITE_THREADS: usize = 8;
/// One origin writes two WALs and its history at once.
const COPY_THREADS: usize = 4;
const OPERATOR_CONNECTIONS_MAX: usize = 32;
