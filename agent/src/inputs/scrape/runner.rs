//! Scrapes targets on their schedules, over one non-blocking connection per request.

use super::addresses::AddressCache;
use super::config::ScrapeConfig;
use super::location::ScrapeLocation;
use super::response::{ScrapeResponse, decompress};
use super::target::ScrapeTarget;
use crate::inputs::InputsConfig;
use crate::inputs::context::{InputContext, InputCounts, SCRAPE, token};
use crate::inputs::http::{HttpMessage, HttpSender};
use crate::inputs::schedule::{first_due_ns, next_due_ns};
use crate::inputs::series_budget::SeriesBudget;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use mio::Interest;
use mio::net::TcpStream;
use std::io::{self, ErrorKind, Read, Write};
use std::sync::Arc;

/// All configured targets and their connections.
pub(crate) struct ScrapeRunner(Vec<ScheduledScrape>);

struct ScheduledScrape {
    target: ScrapeTarget,
    due_ns: u64,
    state: ScrapeState,
    /// Where the current request goes.
    location: ScrapeLocation,
    /// How many redirects the current scrape has followed.
    redirects: usize,
    configured_host: AddressCache,
    /// The addresses of another host that a redirect led to.
    other_host: AddressCache,
}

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
        let mut names = std::collections::BTreeMap::new();
        for ScrapeConfig { name, job, instance, labels, .. } in
            inputs.scrapes.iter().filter(|it| !it.honor_labels)
        {
            if let Some(other) = names.insert((job, instance, &labels.0), name) {
                log::warn!(
                    "the scrape targets {other} and {name} write the same series; give one another job, instance or label"
                );
            }
        }

        let scrape = |config: &ScrapeConfig| {
            let target = ScrapeTarget::new(config.clone(), budget.clone(), Arc::clone(schemas));
            ScheduledScrape::new(target, first_due_ns(&config.name, config.interval_ms, now_ns))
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
            refused: vec![
                ("failed", target.failed),
                ("series", target.refused()),
                ("queue", target.dropped),
                ("malformed", target.oversized()),
                ("time", target.mistimed),
            ],
        };
        self.0.iter().map(counted).collect()
    }
}

impl ScheduledScrape {
    fn new(target: ScrapeTarget, due_ns: u64) -> Self {
        Self {
            location: ScrapeLocation::of(&target.config),
            target,
            due_ns,
            state: ScrapeState::Idle,
            redirects: 0,
            configured_host: AddressCache::default(),
            other_host: AddressCache::default(),
        }
    }

    /// Starts or advances the scrape. Returns when it needs another turn.
    fn turn(&mut self, index: usize, context: &mut InputContext<'_>) -> u64 {
        let now_ns = context.now.boottime_ns;
        if self.due_ns <= now_ns {
            self.due_ns = next_due_ns(self.due_ns, self.target.config.interval_ms, now_ns);
            if matches!(self.state, ScrapeState::Idle) {
                self.state = ScrapeState::Resolving { began: context.now };
                self.location = ScrapeLocation::of(&self.target.config);
                self.redirects = 0;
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

    fn advance(&mut self, index: usize, context: &mut InputContext<'_>) {
        let began = match &self.state {
            ScrapeState::Idle => return,
            ScrapeState::Resolving { began } => *began,
            ScrapeState::Open(open) => open.began,
        };

        match self.step(began, index, context) {
            Ok(Some(message)) => self.complete(context, &message, began),
            Err(why) => self.finish(context, Err(why), began),
            // The deadline covers lookups, addresses and redirects together.
            Ok(None) if self.deadline_ns(began) <= context.now.boottime_ns => {
                let why = format!("no response within {} ms", self.target.config.timeout_ms);
                self.finish(context, Err(why), began);
            }
            Ok(None) => {}
        }
    }

    /// Does what is possible without blocking. Returns the final response once it is complete.
    fn step(
        &mut self,
        began: TickTime,
        index: usize,
        context: &mut InputContext<'_>,
    ) -> Result<Option<HttpMessage>, String> {
        let addresses = self.host().addresses.len();
        if let ScrapeState::Open(open) = &mut self.state
            && open.ready
        {
            match open.exchange(context.buffer) {
                Ok(false) => {}
                Ok(true) => {
                    let message = std::mem::replace(&mut open.message, HttpMessage::new(0));

                    // The next request starts with the address that worked.
                    let answered_by = open.address_index;
                    self.host().addresses.rotate_left(answered_by);
                    if !self.follow_redirect(&message)? {
                        return Ok(Some(message));
                    }
                    self.state = ScrapeState::Resolving { began };
                }
                // The connection was not established, so try the next address.
                Err(_) if open.sent == 0 && open.address_index + 1 < addresses => {
                    let next = open.address_index + 1;
                    self.connect(next, began, index, context).map_err(|why| why.to_string())?;
                }
                Err(why) => return Err(why),
            }
        }

        // Every request starts as `Resolving`. With cached addresses it leaves that state in the same turn.
        if matches!(self.state, ScrapeState::Resolving { .. }) {
            let authority = self.location.authority.clone();
            if self.host().poll(&authority, context)? {
                self.connect(0, began, index, context).map_err(|why| why.to_string())?;
            }
        }
        Ok(None)
    }

    /// Returns whether `message` is a redirect that the next request follows.
    fn follow_redirect(&mut self, message: &HttpMessage) -> Result<bool, String> {
        let is_redirect = matches!(message.status, 301 | 302 | 303 | 307 | 308);
        if !is_redirect || message.location.is_empty() || !self.target.config.follows_redirects() {
            return Ok(false);
        }

        self.redirects += 1;
        if self.redirects >= REQUESTS_MAX {
            return Err(format!("stopped after {REQUESTS_MAX} redirects"));
        }
        self.location = self.location.redirect(&message.location)?;
        Ok(true)
    }

    /// Ends a scrape whose response is complete.
    fn complete(&mut self, context: &InputContext<'_>, message: &HttpMessage, began: TickTime) {
        let bytes_max = self.target.config.bytes_max;
        let body = match message.status {
            200 => decompress(&message.content_encoding, message.body(), bytes_max),
            status => Err(format!("the target returned status {status}")),
        };

        let content_type = &message.content_type;
        let answer = body.as_deref().map(|body| ScrapeResponse { content_type, body });
        self.finish(context, answer.map_err(String::clone), began);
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
        let had_mistimed = self.target.mistimed > 0;
        let had_dropped = self.target.dropped > 0;
        // As in Prometheus, samples without a timestamp carry the time at which the scrape began.
        self.target.finish_scrape(began, answer, took_ns, context.outbox);

        // Only a change is logged, not every failed scrape.
        let name = &self.target.config.name;
        match &self.target.last_error {
            Some(why) if was_up => log::warn!("scrape {name}: {why}"),
            None if !was_up => log::info!("scrape {name}: up again"),
            _ => {}
        }
        if !had_mistimed && self.target.mistimed > 0 {
            log::warn!(
                "scrape {name}: dropped samples with timestamps that are out of order, over a week old or \
                 over 10 minutes ahead; set honor_timestamps=false to use the scrape time"
            );
        }
        if !had_dropped && self.target.dropped > 0 {
            log::warn!(
                "scrape {name}: rows are arriving faster than they can be sent; raise its interval, or \
                 set honor_timestamps=false if it has many distinct timestamps"
            );
        }
    }

    /// Connects to the first address, from `address_index` on, that does not fail at once.
    fn connect(
        &mut self,
        mut address_index: usize,
        began: TickTime,
        index: usize,
        context: &InputContext<'_>,
    ) -> io::Result<()> {
        // This does not block. A missing route shows here, most other failures in the first write.
        let mut failure = None;
        let mut stream = loop {
            let Some(address) = self.host().addresses.get(address_index) else {
                return Err(
                    failure.unwrap_or_else(|| io::Error::other("the host name has no address"))
                );
            };
            match TcpStream::connect(*address) {
                Ok(stream) => break stream,
                Err(error) => failure = Some(error),
            }
            address_index += 1;
        };

        let interest = Interest::READABLE | Interest::WRITABLE;
        context.registry.register(&mut stream, token(SCRAPE, index), interest)?;

        self.state = ScrapeState::Open(Box::new(ScrapeConnection {
            stream,
            address_index,
            began,
            request: self.location.request(self.target.config.timeout_ms),
            sent: 0,
            message: HttpMessage::new(self.target.config.bytes_max),
            ready: false,
        }));
        Ok(())
    }

    /// Returns the addresses of the current request's host.
    fn host(&mut self) -> &mut AddressCache {
        match self.location.authority == self.target.config.authority {
            true => &mut self.configured_host,
            false => &mut self.other_host,
        }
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

/// Reads of one target in one turn: 1 MiB.
const READS_MAX: usize = 16;
/// Requests of one scrape, as in the HTTP client of Go, which Prometheus uses.
const REQUESTS_MAX: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::scrape::config::parse_target;
    use crate::inputs::test_support::with_context;
    use std::net::SocketAddr;

    /// An address without a route must not fail the scrape if the name has another.
    #[test]
    fn an_address_that_fails_at_once_is_passed_over() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let good = server.local_addr().unwrap();
        // Linux refuses TCP to the loopback's broadcast address without sending anything.
        let bad = SocketAddr::from(([127, 255, 255, 255], good.port()));
        let config = parse_target("n", &format!("http://{good}")).unwrap();
        let schemas = Arc::new(SchemaTableState::new());
        let target = ScrapeTarget::new(config, SeriesBudget::new(10), schemas);
        let mut scrape = ScheduledScrape::new(target, 0);

        with_context(|context| {
            assert_eq!(scrape.configured_host.poll(&good.to_string(), context), Ok(true));
            scrape.configured_host.addresses = vec![bad, bad, good];
            scrape.turn(0, context);
        });
        assert_eq!(scrape.target.last_error, None);
        assert!(matches!(scrape.state, ScrapeState::Open(open) if open.address_index == 2));
    }
}
