//! The event loop's end of the workers: the requests that wait, and those being answered.
//!
//! Call [`RequestQueue::push`], then [`RequestQueue::poll`] whenever the loop wakes. At most one request per
//! worker is in flight. The others wait here, at most one per connection, so the queue is never full.

use mio::net::UnixStream;
use mio::{Interest, Registry, Token};
use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind, Read as _};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::pools::{WorkerPool, WorkerShare};
use crate::backend::CallerHandle;
use crate::http_connection::{HttpMethod, HttpRequest};
use crate::relay::{HttpResponse, request_bytes};
use crate::transport::write_some;
use crate::write_buffer::WriteBuffer;
use strobe_wire::message::RequestOrigin;

/// The requests on their way through the workers.
pub(crate) struct RequestQueue {
    /// By pool.
    waiting: [VecDeque<WaitingRequest>; WorkerPool::ALL.len()],
    body_bytes: usize,
    in_flight: Vec<InFlightRequest>,
    /// The size of the members' pool.
    workers: usize,
    last_number: usize,
    tickets: Arc<TicketTable>,
    socket: PathBuf,
    token: Token,
    /// The connection to tiny_http. `None` after a failure, until the next request.
    stream: Option<UnixStream>,
    out: WriteBuffer,
}

/// Where a response goes.
#[derive(Clone, Copy)]
pub(crate) enum ResponseTarget {
    /// To the HTTP client in `slot`.
    Client { slot: usize, method: HttpMethod, keep_alive: bool },
    /// To the live view, as the answer to history request `number` of the watcher in `slot`.
    Watcher { slot: usize, number: u64 },
    /// To the log tail in `slot`.
    Tail { slot: usize },
}

/// A request that the workers are done with.
pub(crate) struct FinishedRequest {
    /// `None` if the request was cancelled.
    pub(crate) target: Option<ResponseTarget>,
    /// `None` if the worker or the connection to it failed.
    pub(crate) response: Option<HttpResponse>,
}

/// The part of a request that does not go through tiny_http. Dropping it unanswered fails the request.
pub(super) struct RequestTicket {
    pub(super) origin: RequestOrigin,
    pub(super) caller: CallerHandle,
    pub(super) response: SyncSender<HttpResponse>,
}

/// The tickets that no worker has taken yet, by request number.
#[derive(Default)]
pub(super) struct TicketTable(Mutex<HashMap<usize, RequestTicket>>);

struct WaitingRequest {
    share: WorkerShare,
    target: ResponseTarget,
    request: HttpRequest,
    origin: RequestOrigin,
}

struct InFlightRequest {
    share: WorkerShare,
    body_bytes: usize,
    /// `None` once cancelled. The entry stays for as long as its worker is busy.
    target: Option<ResponseTarget>,
    caller: CallerHandle,
    response: Receiver<HttpResponse>,
}

impl RequestQueue {
    pub(super) fn new(
        socket: PathBuf,
        token: Token,
        workers: usize,
        tickets: Arc<TicketTable>,
    ) -> Self {
        Self {
            waiting: Default::default(),
            body_bytes: 0,
            in_flight: Vec::new(),
            workers,
            last_number: 0,
            tickets,
            socket,
            token,
            stream: None,
            out: WriteBuffer::default(),
        }
    }

    /// Connects, and sends a request that has no ticket.
    pub(super) fn send_probe(&mut self, registry: &Registry) -> io::Result<()> {
        self.out.tail().extend_from_slice(b"HEAD / HTTP/1.1\r\n\r\n");
        self.flush(registry)
    }

    /// Queues a request behind all others.
    pub(crate) fn push(
        &mut self,
        target: ResponseTarget,
        request: HttpRequest,
        origin: RequestOrigin,
        share: WorkerShare,
    ) {
        self.body_bytes += request.body.len();
        self.waiting[share.pool as usize].push_back(WaitingRequest {
            share,
            target,
            request,
            origin,
        });
        self.dispatch();
    }

    /// Sends what the socket takes, and returns a finished request if there is one. Call it until there is none.
    pub(crate) fn poll(&mut self, registry: &Registry) -> Option<FinishedRequest> {
        if let Err(error) = self.flush(registry) {
            // Dropping the tickets fails exactly the requests that have not reached a worker. It comes
            // before the close, so that no worker acts on a body that was cut short.
            log::error!("worker connection: {error}");
            self.tickets.lock().clear();
            self.out = WriteBuffer::default();
            self.stream = None;
        }

        let mut responses =
            self.in_flight.iter().map(|request| request.response.try_recv()).enumerate();
        let (index, response) =
            responses.find(|(_, got)| !matches!(got, Err(TryRecvError::Empty)))?;
        let InFlightRequest { target, body_bytes, .. } = self.in_flight.remove(index);
        self.body_bytes -= body_bytes;
        self.dispatch();
        Some(FinishedRequest { target, response: response.ok() })
    }

    /// Whether no request is waiting or in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// The bytes of the bodies that wait for a worker or are with one.
    pub(crate) fn body_bytes(&self) -> usize {
        self.body_bytes
    }

    /// Cancels the request of the connection in `slot`: its worker may stop, and its response is discarded.
    pub(crate) fn cancel(&mut self, slot: usize) {
        for queue in &mut self.waiting {
            queue.retain(|waiting| {
                let is_cancelled = waiting.target.slot() == slot;
                if is_cancelled {
                    self.body_bytes -= waiting.request.body.len();
                }
                !is_cancelled
            });
        }
        for request in &mut self.in_flight {
            if request.target.take_if(|target| target.slot() == slot).is_some() {
                request.caller.leave();
            }
        }
    }

    /// The caller of the request that is in flight for the HTTP client in `slot`.
    pub(crate) fn caller(&self, slot: usize) -> Option<&CallerHandle> {
        self.in_flight.iter().find_map(|request| match request.target? {
            ResponseTarget::Client { slot: own, .. } if own == slot => Some(&request.caller),
            _ => None,
        })
    }

    /// Puts waiting requests in flight while there are idle workers.
    fn dispatch(&mut self) {
        while let Some(WaitingRequest { share, target, request, origin }) =
            WorkerPool::ALL.into_iter().find_map(|pool| {
                let index = self.next_of(pool)?;
                self.waiting[pool as usize].remove(index)
            })
        {
            let caller = CallerHandle::default();

            // With room for the one response, a worker never blocks on the event loop.
            let (sender, response) = sync_channel(1);
            let ticket = RequestTicket { origin, caller: caller.clone(), response: sender };

            // The ticket is in the table before any byte is sent, so the worker always finds it.
            self.last_number = self.last_number.wrapping_add(1);
            self.tickets.lock().insert(self.last_number, ticket);
            self.out.share(request_bytes(&request, self.last_number).into());
            self.in_flight.push(InFlightRequest {
                share,
                body_bytes: request.body.len(),
                target: Some(target),
                caller,
                response,
            });
        }
    }

    /// Returns the index of the waiting request that `pool` takes next, if it has an idle worker.
    fn next_of(&self, pool: WorkerPool) -> Option<usize> {
        let busy = || {
            self.in_flight.iter().map(|request| request.share).filter(|share| share.pool == pool)
        };
        if pool.size(self.workers) <= busy().count() {
            return None;
        }

        // The source with the fewest workers goes first, so one that floods mostly delays itself.
        let considered = match pool {
            WorkerPool::TailPolls => 1,
            _ if pool.is_for_writes() => CONSIDERED_WRITES_MAX,
            _ => usize::MAX,
        };
        let waiting = self.waiting[pool as usize].iter().take(considered).enumerate();
        let counts = waiting.map(|(index, request)| {
            (index, busy().filter(|share| *share == request.share).count())
        });
        let (index, count) = counts.min_by_key(|(_, count)| *count)?;
        let is_last_worker = busy().count() + 1 == pool.size(self.workers);
        (count == 0 || !(is_last_worker && pool.keeps_a_worker())).then_some(index)
    }

    fn flush(&mut self, registry: &Registry) -> io::Result<()> {
        if self.stream.is_none() && 0 < self.out.unsent() {
            let stream = self.stream.insert(UnixStream::connect(&self.socket)?);
            registry.register(stream, self.token, Interest::READABLE | Interest::WRITABLE)?;
        }
        let Some(stream) = &mut self.stream else { return Ok(()) };
        self.out.flush(|bytes| write_some(stream, bytes))?;

        // Workers write nothing here, so anything readable means that tiny_http has given the connection up.
        match stream.read(&mut [0]) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(()),
            Err(error) => Err(error),
            Ok(_) => Err(ErrorKind::UnexpectedEof.into()),
        }
    }
}

impl ResponseTarget {
    fn slot(self) -> usize {
        let (Self::Client { slot, .. } | Self::Watcher { slot, .. } | Self::Tail { slot }) = self;
        slot
    }
}

/// Thousands of senders may be waiting.
const CONSIDERED_WRITES_MAX: usize = 128;

impl TicketTable {
    pub(super) fn lock(&self) -> MutexGuard<'_, HashMap<usize, RequestTicket>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workers::socket_dir::SocketDir;
    use std::os::unix::net::UnixListener;

    #[test]
    fn no_busy_pool_holds_up_another() {
        let tickets = Arc::new(TicketTable::default());
        let mut queue = RequestQueue::new(PathBuf::new(), Token(0), 2, Arc::clone(&tickets));
        let mut is_taken = |path| {
            let request = HttpRequest::post_json(path, String::new());
            let pool = WorkerPool::of(&request, false);
            let share = WorkerShare::new(pool, [127, 0, 0, 1].into(), &RequestOrigin::default());
            let before = tickets.lock().len();
            queue.push(ResponseTarget::Tail { slot: 0 }, request, RequestOrigin::default(), share);
            before < tickets.lock().len()
        };

        for path in [
            "/loki/api/v1/query",
            "/v1/logs",
            "/loki/api/v1/tail",
            "/api/v1/write",
            "/api/v1/query_range",
            "/api/v2/alerts",
        ] {
            assert!(is_taken(path), "{path}");
            while is_taken(path) {}
        }
    }

    #[test]
    fn one_users_queries_leave_a_worker_to_another() {
        let tickets = Arc::new(TicketTable::default());
        let mut queue = RequestQueue::new(PathBuf::new(), Token(0), 2, Arc::clone(&tickets));
        let mut in_flight_after = |user: &str| {
            let origin = RequestOrigin { proxy_user: user.to_owned(), ..RequestOrigin::default() };
            let share = WorkerShare::new(WorkerPool::SampleQueries, [127, 0, 0, 1].into(), &origin);
            let request = HttpRequest::post_json("/api/v1/query", String::new());
            queue.push(ResponseTarget::Tail { slot: 0 }, request, origin, share);
            tickets.lock().len()
        };
        assert_eq!(["a", "a", "a", "a", "b"].map(&mut in_flight_after), [1, 2, 2, 2, 3]);
    }

    #[test]
    fn a_broken_connection_fails_only_what_no_worker_has_and_is_made_again() {
        let base = std::env::temp_dir().join(format!("viz-queue-{}", std::process::id()));
        let dir = SocketDir::create_with(&base, |_| Ok(())).unwrap().dir;
        let server = UnixListener::bind(dir.socket()).unwrap();
        server.set_nonblocking(true).unwrap();
        let poll = mio::Poll::new().unwrap();
        let tickets = Arc::new(TicketTable::default());
        let mut queue = RequestQueue::new(dir.socket(), Token(0), 2, Arc::clone(&tickets));
        for slot in 1..=3 {
            let request = HttpRequest::post_json("/", String::new());
            queue.push(
                ResponseTarget::Watcher { slot, number: 0 },
                request,
                RequestOrigin::default(),
                WorkerShare::new(
                    WorkerPool::Members,
                    [127, 0, 0, 1].into(),
                    &RequestOrigin::default(),
                ),
            );
        }
        let mut next = || {
            queue
                .poll(poll.registry())
                .map(|done| (done.target.unwrap().slot(), done.response.is_some()))
        };

        assert_eq!(next(), None);
        assert_eq!(tickets.lock().len(), 2, "one request a worker");
        let taken = tickets.lock().remove(&1).unwrap();
        drop(server.accept().unwrap());
        assert_eq!(next(), Some((2, false)));

        taken.response.send(HttpResponse::new(200, Vec::new())).unwrap();
        assert_eq!(next(), Some((1, true)));
        let mut method = [0; 4];
        server.accept().unwrap().0.read_exact(&mut method).unwrap();
        assert_eq!(&method, b"POST", "the third request goes by a new connection");

        drop(dir);
        let _ = std::fs::remove_dir(base);
    }
}
