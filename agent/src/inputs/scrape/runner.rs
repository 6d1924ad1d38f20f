//! Scrapes targets on their schedules, over one non-blocking connection per scrape.

use super::config::ScrapeConfig;
use super::target::{ScrapeResponse, ScrapeTarget};
use crate::inputs::InputsConfig;
use crate::inputs::context::{InputContext, InputCounts, SCRAPE, token};
use crate::inputs::http::{HttpMessage, HttpSender};
use crate::inputs::schedule::{first_due_ns, next_due_ns};
use crate::inputs::series_table::SeriesBudget;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use mio::net::TcpStream;
use mio::{Interest, Waker};
use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use strobe_wire::lookup::addresses;

/// All configured targets and their connections.
pub(crate) struct ScrapeRunner(Vec<ScheduledScrape>);

struct ScheduledScrape {
    target: ScrapeTarget,
    due_ns: u64,
    state: ScrapeState,
    /// The resolved addresses, with the one that last responded first, and when they expire.
    resolved: Option<(Vec<SocketAddr>, u64)>,
    /// Where the running lookup will put its result. There is one at a time, however long it takes.
    resolving: Option<Arc<Mutex<LookupResult>>>,
}

type LookupResult = Option<Result<Vec<SocketAddr>, String>>;

enum ScrapeState {
    Idle,
    /// Waiting for the target's addresses.
    Resolving {
        began: TickTime,
    },
    Open(Box<ScrapeConnection>),
}

struct ScrapeConnection {
    stream: TcpStream,
    /// Which of the target's addresses it is.
    address_index: usize,
    began: TickTime,
    request: Vec<u8>,
    sent: usize,
    message: HttpMessage,
    ready: bool,
}

impl ScrapeRunner {
    pub(crate) fn new(
        inputs: &InputsConfig,
        budget: &SeriesBudget,
        schemas: &Arc<SchemaTableState>,
        now_ns: u64,
    ) -> Self {
        let scrape = |config: &ScrapeConfig| ScheduledScrape {
            due_ns: first_due_ns(&config.name, config.interval_ms, now_ns),
            target: ScrapeTarget::new(config.clone(), budget.clone(), Arc::clone(schemas)),
            state: ScrapeState::Idle,
            resolved: None,
            resolving: None,
        };
        Self(inputs.scrapes.iter().map(scrape).collect())
    }

    pub(crate) fn mark_ready(&mut self, index: usize) {
        if let Some(ScheduledScrape { state: ScrapeState::Open(open), .. }) = self.0.get_mut(index)
        {
            open.ready = true;
        }
    }

    /// Advances every scrape. Returns when the next turn is needed.
    pub(crate) fn turn(&mut self, context: &mut InputContext<'_>) -> Option<u64> {
        let turns = self.0.iter_mut().enumerate();
        turns.map(|(index, scrape)| scrape.turn(index, context)).min()
    }

    pub(crate) fn counts(&self) -> Vec<InputCounts> {
        let counted = |ScheduledScrape { target, .. }: &ScheduledScrape| InputCounts {
            input: format!("scrape/{}", target.config.name),
            accepted: None,
            refused: [
                ("failed", target.failed),
                ("series", target.refused()),
                ("queue", target.dropped),
                ("malformed", target.oversized()),
            ],
        };
        self.0.iter().map(counted).collect()
    }
}

impl ScheduledScrape {
    /// Starts or advances the scrape. Returns when it needs another turn.
    fn turn(&mut self, index: usize, context: &mut InputContext<'_>) -> u64 {
        let now_ns = context.now.boottime_ns;
        if self.due_ns <= now_ns {
            self.due_ns = next_due_ns(self.due_ns, self.target.config.interval_ms, now_ns);
            if matches!(self.state, ScrapeState::Idle) {
                self.begin(context);
            }
        }

        self.advance(index, context);
        match &self.state {
            ScrapeState::Idle => self.due_ns,
            // There is more to read, and no new event will say so.
            ScrapeState::Open(open) if open.ready => 0,
            ScrapeState::Open(open) => self.due_ns.min(self.deadline_ns(open.began)),
            ScrapeState::Resolving { began } => self.due_ns.min(self.deadline_ns(*began)),
        }
    }

    fn begin(&mut self, context: &InputContext<'_>) {
        self.state = ScrapeState::Resolving { began: context.now };
        let known =
            self.resolved.as_ref().is_some_and(|(_, until_ns)| context.now.boottime_ns < *until_ns);

        // A lookup that outlived the last scrape is waited for again, so hung threads do not pile up.
        if known || self.resolving.is_some() {
            return;
        }

        // A literal address needs no lookup and never expires.
        let authority = &self.target.config.authority;
        if let Ok(address) = authority.parse() {
            self.resolved = Some((vec![address], u64::MAX));
        } else {
            self.resolving = resolve(authority.clone(), Arc::clone(context.waker));
        }
    }

    fn advance(&mut self, index: usize, context: &mut InputContext<'_>) {
        let now_ns = context.now.boottime_ns;

        // Every scrape starts as `Resolving`. With cached addresses it leaves that state in the same turn.
        if let ScrapeState::Resolving { began } = self.state {
            if let Some(found) = self.take_lookup() {
                self.resolving = None;
                match found {
                    Ok(addresses) => self.resolved = Some((addresses, now_ns + RESOLVED_TTL_NS)),
                    Err(why) => return self.finish(context, Err(why), began),
                }
            }

            match self.resolved.as_ref().filter(|(_, until_ns)| now_ns < *until_ns) {
                Some(_) => match self.connect(0, began, index, context) {
                    Ok(open) => self.state = ScrapeState::Open(Box::new(open)),
                    Err(error) => return self.finish(context, Err(error.to_string()), began),
                },
                None if self.resolving.is_none() => {
                    return self.finish(
                        context,
                        Err("cannot start a thread to resolve its name".to_owned()),
                        began,
                    );
                }
                // The lookup is still running, and wakes the loop when it is done.
                None => {}
            }
        }

        let began = match &self.state {
            ScrapeState::Idle => return,
            ScrapeState::Resolving { began } => *began,
            ScrapeState::Open(open) => open.began,
        };
        let addresses = self.resolved.as_ref().map_or(0, |(addresses, _)| addresses.len());
        if let ScrapeState::Open(open) = &mut self.state
            && open.ready
        {
            match open.exchange(context.buffer) {
                Ok(false) => {}
                Ok(true) => return self.complete(context),
                // The connection was not established, so try the next address.
                Err(_) if open.sent == 0 && open.address_index + 1 < addresses => {
                    let next = open.address_index + 1;
                    match self.connect(next, began, index, context) {
                        Ok(open) => self.state = ScrapeState::Open(Box::new(open)),
                        Err(error) => return self.finish(context, Err(error.to_string()), began),
                    }
                }
                Err(why) => return self.finish(context, Err(why), began),
            }
        }

        // The deadline covers the lookup and all addresses together.
        if self.deadline_ns(began) <= now_ns {
            let why = format!("no answer within {} ms", self.target.config.timeout_ms);
            self.finish(context, Err(why), began);
        }
    }

    /// Ends a scrape whose response is complete.
    fn complete(&mut self, context: &InputContext<'_>) {
        let ScrapeState::Open(open) = std::mem::replace(&mut self.state, ScrapeState::Idle) else {
            return;
        };
        let ScrapeConnection { message, began, address_index: answered_by, .. } = *open;

        // The next scrape starts with the address that worked.
        if let Some((addresses, _)) = &mut self.resolved {
            let first = answered_by.min(addresses.len().saturating_sub(1));
            addresses.rotate_left(first);
        }

        let answer = match message.status() {
            200 => Ok(ScrapeResponse { content_type: &message.content_type, body: message.body() }),
            status => Err(format!("it answered with status {status}")),
        };
        self.finish(context, answer, began);
    }

    fn finish(
        &mut self,
        context: &InputContext<'_>,
        answer: Result<ScrapeResponse<'_>, String>,
        began: TickTime,
    ) {
        self.state = ScrapeState::Idle;
        let took_ns = context.now.boottime_ns.saturating_sub(began.boottime_ns);
        let was_up = self.target.last_error.is_none();
        // As in Prometheus, samples carry the time at which the scrape began.
        self.target.finish_scrape(began, answer, took_ns, context.outbox);

        // Only a change is logged, not every failed scrape.
        let name = &self.target.config.name;
        match &self.target.last_error {
            Some(why) if was_up => log::warn!("scrape {name}: {why}"),
            None if !was_up => log::info!("scrape {name}: up again"),
            _ => {}
        }
    }

    /// Connects to the first address, from `address_index` on, that does not fail at once.
    fn connect(
        &self,
        mut address_index: usize,
        began: TickTime,
        index: usize,
        context: &InputContext<'_>,
    ) -> io::Result<ScrapeConnection> {
        // This does not block. A missing route shows here, most other failures in the first write.
        let mut failure = None;
        let mut stream = loop {
            let known = self.resolved.as_ref().and_then(|(all, _)| all.get(address_index));
            let Some(address) = known else {
                return Err(failure.unwrap_or_else(|| io::Error::other("it has no address")));
            };
            match TcpStream::connect(*address) {
                Ok(stream) => break stream,
                Err(error) => failure = Some(error),
            }
            address_index += 1;
        };

        let interest = Interest::READABLE | Interest::WRITABLE;
        context.registry.register(&mut stream, token(SCRAPE, index), interest)?;

        let (request, message) =
            (self.target.request(), HttpMessage::new(self.target.config.bytes_max));
        Ok(ScrapeConnection {
            stream,
            address_index,
            began,
            request,
            sent: 0,
            message,
            ready: false,
        })
    }

    fn take_lookup(&self) -> LookupResult {
        let slot = self.resolving.as_ref()?;
        slot.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn deadline_ns(&self, began: TickTime) -> u64 {
        began.boottime_ns.saturating_add(self.target.config.timeout_ms * 1_000_000)
    }
}

impl ScrapeConnection {
    /// Sends and receives as far as possible without blocking. Returns whether the response is complete.
    fn exchange(&mut self, buffer: &mut [u8]) -> Result<bool, String> {
        let words = |error: io::Error| error.to_string();
        while let Some(rest) = self.request.get(self.sent..).filter(|rest| !rest.is_empty()) {
            #[expect(clippy::disallowed_methods, reason = "non-blocking: `sent` counts what went")]
            match self.stream.write(rest) {
                Ok(length) => self.sent += length,
                Err(error) if should_retry(&error) => {
                    self.ready = false;
                    return Ok(false);
                }
                Err(error) => return Err(words(error)),
            }
        }

        // The reads are bounded, so that a large response does not starve the other inputs.
        for _ in 0..READS_MAX {
            match self.stream.read(buffer) {
                // A response without a length ends with the connection. Any other is truncated here.
                Ok(0) => return self.message.close().map(|()| true).map_err(|why| why.to_string()),
                Ok(length) => {
                    let bytes = buffer.get(..length).unwrap_or(&[]);
                    match self.message.feed(HttpSender::Server, bytes) {
                        Ok(false) => {}
                        Ok(true) => return Ok(true),
                        Err(why) => return Err(why.to_string()),
                    }
                }
                Err(error) if should_retry(&error) => {
                    self.ready = false;
                    return Ok(false);
                }
                Err(error) => return Err(words(error)),
            }
        }
        Ok(false)
    }
}

/// Returns whether to try again later. A connection that is still being made reports `NotConnected`.
fn should_retry(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted | ErrorKind::NotConnected)
}

/// Resolves a name on a new thread, because the system's resolver may block for any length of time.
fn resolve(authority: String, waker: Arc<Waker>) -> Option<Arc<Mutex<LookupResult>>> {
    let slot = Arc::new(Mutex::new(None));
    let answer = Arc::clone(&slot);
    let thread = std::thread::Builder::new().name("strobe-resolve".to_owned());
    let asked = thread.stack_size(256 << 10).spawn(move || {
        let found = addresses(&authority).map_err(|why| why.to_string());
        *answer.lock().unwrap_or_else(PoisonError::into_inner) = Some(found);
        // This fails only if the loop has ended.
        let _ = waker.wake();
    });
    asked.is_ok().then_some(slot)
}

/// Reads of one target in one turn: 1 MiB.
const READS_MAX: usize = 16;
const RESOLVED_TTL_NS: u64 = 60_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::scrape::config::parse_target;
    use crate::inputs::test_support::with_context;

    /// An address without a route used to fail the scrape, although the name had another.
    #[test]
    fn an_address_that_fails_at_once_is_passed_over() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let good = server.local_addr().unwrap();
        // Linux refuses TCP to the loopback's broadcast address without sending anything.
        let bad = SocketAddr::from(([127, 255, 255, 255], good.port()));
        let config = parse_target("n", &format!("http://{good}")).unwrap();
        let schemas = Arc::new(SchemaTableState::new());
        let mut scrape = ScheduledScrape {
            target: ScrapeTarget::new(config, SeriesBudget::new(10), schemas),
            due_ns: 0,
            state: ScrapeState::Idle,
            resolved: Some((vec![bad, bad, good], u64::MAX)),
            resolving: None,
        };

        with_context(|context| {
            scrape.turn(0, context);
        });
        assert_eq!(scrape.target.last_error, None);
        assert!(matches!(scrape.state, ScrapeState::Open(open) if open.address_index == 2));
    }
}
