//! The tiny_http server and the threads that take requests from it.

use mio::{Registry, Token, Waker};
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_wire::message::ApiRequest;
use tiny_http::{Method, Request, Server};

use super::pools::WorkerPool;
use super::queue::{RequestQueue, TicketTable};
use super::socket_dir::{BoundSocket, SocketDir};
use super::turns::WorkerTurns;
use crate::access::config::AccessConfig;
use crate::config::VizConfig;
use crate::relay::REQUEST_NUMBER;
use crate::routes::{RequestContext, Router};

/// The running workers. Dropping them joins their threads, so drop their [`RequestQueue`] first: a worker
/// may be waiting for the rest of a body.
pub(crate) struct HttpWorkers {
    threads: Vec<JoinHandle<()>>,
    /// The pools that requests can come to.
    pools: &'static [WorkerPool],
    server: Arc<Server>,
    /// Dropped after `server`, which connects to its own socket to end its accepting thread.
    dir: SocketDir,
}

impl HttpWorkers {
    /// Binds the server's socket. Call [`Self::start`] next.
    pub(crate) fn bind(config: &VizConfig, access: &AccessConfig) -> io::Result<Self> {
        let bind = |socket: &std::path::Path| Server::http_unix(socket).map_err(io::Error::other);
        let BoundSocket { dir, server } = SocketDir::create_with(&config.dir, bind)?;
        let pools: &[_] = if access.asks_sign_in || access.asks_other_users {
            &WorkerPool::ALL
        } else {
            &WorkerPool::OPEN
        };
        Ok(Self { threads: Vec::new(), pools, server: Arc::new(server), dir })
    }

    /// Starts `count` threads, and those of the other pools, and returns the queue that feeds them. The event
    /// loop hears of the queue's socket under `token`, and of each response by `waker`.
    pub(crate) fn start(
        &mut self,
        count: usize,
        router: &Router,
        registry: &Registry,
        token: Token,
        waker: &Arc<Waker>,
    ) -> io::Result<RequestQueue> {
        let tickets = Arc::new(TicketTable::default());
        let mut queue = RequestQueue::new(self.dir.socket(), token, count, Arc::clone(&tickets));

        // Make sure that tiny_http has accepted the connection before clients can use up the descriptors.
        queue.send_probe(registry)?;
        let probe = self.server.recv_timeout(PROBE_TIMEOUT)?.ok_or(io::ErrorKind::TimedOut)?;
        drop(probe.into_writer());

        let turns = Arc::new(WorkerTurns::default());
        for index in 0..self.pools.iter().map(|pool| pool.size(count)).sum() {
            let (server, tickets) = (Arc::clone(&self.server), Arc::clone(&tickets));
            let (router, waker) = (router.clone(), Arc::clone(waker));
            let turns = Arc::clone(&turns);
            let thread = std::thread::Builder::new().name(format!("viz-worker-{index}"));
            self.threads
                .push(thread.spawn(move || work(&server, &turns, &tickets, &router, &waker))?);
        }
        Ok(queue)
    }
}

impl Drop for HttpWorkers {
    fn drop(&mut self) {
        // Each call ends one worker, but not a particular one: make all calls before joining any.
        self.threads.iter().for_each(|_| self.server.unblock());
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                log::error!("a worker panicked");
            }
        }
    }
}

fn work(
    server: &Server,
    turns: &WorkerTurns,
    tickets: &TicketTable,
    router: &Router,
    waker: &Waker,
) {
    loop {
        match turns
            .take(|| server.recv())
            .and_then(|request| answer(request, tickets, router))
            .and_then(|()| waker.wake())
        {
            Ok(()) => {}
            Err(error) if error.to_string().contains("unblocked") => return,
            // `recv` also fails if tiny_http can accept no more. The open connection is still served.
            Err(error) => log::error!("worker socket: {error}"),
        }
    }
}

fn answer(mut request: Request, tickets: &TicketTable, router: &Router) -> io::Result<()> {
    // Read the body first, needed or not: the next request is behind it on the connection.
    let api_request = read_request(&mut request);
    let ticket =
        header(&request, REQUEST_NUMBER).parse().ok().and_then(|n| tickets.lock().remove(&n));
    let accept_encoding = header(&request, "Accept-Encoding");
    let if_none_match = header(&request, "If-None-Match");

    // If the request were just dropped, tiny_http would answer it with 500.
    drop(request.into_writer());

    // Without a ticket the connection broke, and the queue has failed the request already.
    let Some(ticket) = ticket else { return Ok(()) };
    let api_request = api_request?;

    let context = RequestContext {
        origin: ticket.origin,
        caller: ticket.caller,
        accept_encoding,
        if_none_match,
    };

    // Sending fails only when the event loop has ended.
    let _ = ticket.response.send(router.respond(api_request, &context));
    Ok(())
}

fn read_request(request: &mut Request) -> io::Result<ApiRequest> {
    let mut body = Vec::new();
    request.as_reader().read_to_end(&mut body)?;

    // HEAD is answered like GET. The body is left out when the response is written.
    let method = if *request.method() == Method::Head { &Method::Get } else { request.method() };
    let url = request.url();
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    Ok(ApiRequest {
        method: method.to_string(),
        path: path.to_owned(),
        query: query.to_owned(),
        content_type: header(request, "Content-Type"),
        content_encoding: header(request, "Content-Encoding"),
        body,
    })
}

fn header(request: &Request, name: &'static str) -> String {
    let found = request.headers().iter().find(|header| header.field.equiv(name));
    found.map(|header| header.value.as_str().to_owned()).unwrap_or_default()
}

/// A server that has not read a request in this time at the start never will.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
