//! Runs a fleet and a dashboard's queries three times: undisturbed, beside wrong passwords from one address, and
//! beside wrong passwords that each come from another address, which no limit by address stops.

use super::server::MeasuredServer;
use crate::http::{HttpClient, HttpRequest};
use crate::rows::{HostModel, SectionLayout};
use crate::run::{self, FleetLoad, LoadOutcome};
use crate::suite::alerts::figures::{SystemFigures, side_by_side};
use crate::suite::{BenchPaths, Measurement};
use std::io::{self, Error};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};
use strobe_wire::pki::CertificateAuthority;

#[derive(Clone, Copy)]
pub(super) struct FloodOptions {
    pub(super) rate: u16,
    pub(super) agents: u16,
    pub(super) seconds: u16,
}

/// What the threads of one run share. Relaxed: the atomics carry nothing but themselves.
struct FloodRun {
    server: MeasuredServer,
    options: FloodOptions,
    /// How many addresses the guesses come from; 0 for no flood.
    addresses: u32,
    start: Instant,
    next_guess: AtomicU32,
    is_over: AtomicBool,
}

pub(super) fn measure(bench: &BenchPaths, options: FloodOptions) -> io::Result<Measurement> {
    let mut runs = Vec::new();
    for (name, addresses) in [("quiet", 0), ("one_address", 1), ("many_addresses", 1 << 20)] {
        // As a trusted proxy, this process can name any address as the client's.
        let config = "[viz]\nsign_in = 'always'\ntrusted_proxies = '127.0.0.1/32'";
        let server = MeasuredServer::start(bench, config)?;
        server.change("users/add", "name=user&role=viewer&password=the-right-password".into())?;

        let (next_guess, is_over) = Default::default();
        let flood = FloodRun { server, options, addresses, start: run::now(), next_guess, is_over };
        runs.push(flood.run(name)?);
    }

    let mut measurement = side_by_side("access-passwords", &runs, &[]);
    let has_lost = runs.iter().any(|run| run.value("frames_lost") != Some(0.0));

    // A flood that fell behind its schedule says nothing about the rate that was asked for.
    let rate_min = Some(0.9 * f64::from(options.rate));
    if has_lost {
        measurement.failed = Some("frames were lost".to_owned());
    } else if runs[1..].iter().any(|run| run.value("refused_a_second") < rate_min) {
        measurement.failed = Some("the flood did not reach its rate".to_owned());
    }
    Ok(measurement)
}

impl FloodRun {
    fn run(&self, name: &'static str) -> io::Result<SystemFigures> {
        let (outcome, query_ms, statuses) = std::thread::scope(|scope| {
            let count = if self.addresses == 0 { 0 } else { CONNECTIONS };
            let guessers: Vec<_> = (0..count).map(|_| scope.spawn(|| self.guess())).collect();
            let viewer = scope.spawn(|| self.query());
            let outcome = self.ingest();
            self.is_over.store(true, Ordering::Relaxed);

            let statuses =
                guessers.into_iter().flat_map(|it| it.join().expect("it does not panic"));
            (outcome, viewer.join().expect("it does not panic"), statuses.collect::<Vec<_>>())
        });
        let (outcome, seconds) = (outcome?, (run::now() - self.start).as_secs_f64());
        let meter = outcome.broker.ok_or_else(|| Error::other("the server has ended"))?;

        // A server that held its answers back would slow the flood down, so the rates are measured too.
        let mut figures = SystemFigures::new(name);
        let rate =
            |of: &[u16]| statuses.iter().filter(|it| of.contains(it)).count() as f64 / seconds;
        figures.add("refused_a_second", "wrong passwords refused a second", rate(&[401, 429, 503]));
        figures.add("hashed_a_second", "of those, hashed", rate(&[401]));
        figures.add("unanswered_a_second", "connections closed on them a second", rate(&[0]));

        for (key, quantile) in [("p50", 0.5), ("p99", 0.99)] {
            let ms = outcome.tally.ack_us.value_at_quantile(quantile) as f64 / 1e3;
            figures.add(&format!("ack_ms_{key}"), format!("sent → acknowledged, ms, {key}"), ms);
        }
        figures.add("frames_lost", "frames lost", (outcome.lost + outcome.tally.refused) as f64);
        figures.spread("query_ms", "query over all hosts, ms", query_ms?);

        let audit_bytes = std::fs::metadata(self.server.dir.join("audit.log"))?.len();
        figures.add(
            "cpu_percent",
            "CPU, % of one core",
            meter.cpu_ns as f64 / 1e7 / outcome.seconds,
        );
        figures.add("pss_mib", "PSS peak, MiB", meter.pss_kib_peak as f64 / 1024.0);
        figures.add("audit_kib", "audit log, KiB", audit_bytes as f64 / 1024.0);
        Ok(figures)
    }

    fn ingest(&self) -> io::Result<LoadOutcome> {
        let authority = CertificateAuthority::load(&self.server.dir.join("ca"));
        let authority = authority.map_err(Error::other)?.ok_or(io::ErrorKind::NotFound)?;
        let load = FleetLoad {
            brokers: vec![self.server.quic],
            agents: self.options.agents.into(),
            shape: SectionLayout::Host,
            series: SERIES,
            lasting: Duration::from_secs(self.options.seconds.into()),
            interval: Duration::from_secs(1),
            drain: Duration::from_secs(15),
            broker_pid: Some(self.server.program.pid()),
        };
        run::hosts(&authority, load.agents)
            .and_then(|hosts| run::load(&load, hosts))
            .map_err(Error::other)
    }

    /// Returns the time of each query in ms. One that is refused fails the run.
    fn query(&self) -> io::Result<Vec<f64>> {
        let model = HostModel::new(SectionLayout::Host, SERIES);
        let path = format!("/api/v1/query?query=sum({})", model.schemas[0].columns[0].name);
        let head = format!("Authorization: Bearer {}\r\n", self.server.create_key("dashboard")?);

        let (mut client, mut times_ms) =
            (HttpClient::connect(self.server.program.port)?, Vec::new());
        while !self.is_over.load(Ordering::Relaxed) {
            let start = run::now();
            client.must(&HttpRequest { method: "GET", path: &path, head: &head, body: &[] })?;
            times_ms.push((run::now() - start).as_secs_f64() * 1e3);
            run::sleep_until(start + QUERY_EVERY);
        }
        Ok(times_ms)
    }

    /// Returns the status of each answer, or 0 where there was none.
    fn guess(&self) -> Vec<u16> {
        let (mut client, mut statuses) = (None, Vec::new());
        while !self.is_over.load(Ordering::Relaxed) {
            // All connections follow one schedule, so that the others make up for one that waits.
            let number = self.next_guess.fetch_add(1, Ordering::Relaxed);
            run::sleep_until(
                self.start + Duration::from_secs(number.into()) / u32::from(self.options.rate),
            );

            let address = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + number % self.addresses);
            let head = format!("X-Forwarded-For: {address}\r\nContent-Type: {FORM}\r\n");
            let (path, form) =
                ("/api/strobe/v1/sign-in", format!("name=user&password=wrong-guess-{number}"));
            let request = HttpRequest { method: "POST", path, head: &head, body: form.as_bytes() };

            // The server may have closed the connection after its last refusal.
            let status = (0..2).find_map(|_| {
                let mut open =
                    client.take().or_else(|| HttpClient::connect(self.server.program.port).ok())?;
                let status = open.ask(&request).ok()?.status;
                client = Some(open);
                Some(status)
            });
            statuses.push(status.unwrap_or(0));
        }
        statuses
    }
}

const CONNECTIONS: usize = 128;
const SERIES: usize = 175;
const QUERY_EVERY: Duration = Duration::from_millis(47);
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 16, 0, 0);
const FORM: &str = "application/x-www-form-urlencoded";
