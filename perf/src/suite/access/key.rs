//! Sends the cheapest query over HTTP with and without a key, and compares time and CPU round by round.
//!
//! The first two kinds go to one open server, and so differ only by the key. The other two go to a server that
//! asks for sign-in. None uses TLS.

use super::server::MeasuredServer;
use crate::http::{HttpClient, HttpRequest};
use crate::process::cpu_ns;
use crate::report::median;
use crate::run;
use crate::suite::alerts::figures::{SystemFigures, side_by_side};
use crate::suite::{BenchPaths, Measurement};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::io;

/// One kind of request, and what one of them cost in each round.
struct RequestSeries<'a> {
    name: &'static str,
    server: &'a MeasuredServer,
    head: String,
    time_us: Vec<f64>,
    cpu_us: Vec<f64>,
}

pub(super) fn measure(bench: &BenchPaths, rounds: u16) -> io::Result<Measurement> {
    // The limit of rate is part of the cost, so it is raised rather than turned off.
    let config = |mode| format!("viz.sign_in = '{mode}'\nbroker.auth.key_rate = 1000000");
    let open = MeasuredServer::start(bench, &config("auto"))?;
    let closed = MeasuredServer::start(bench, &config("always"))?;
    for number in 0..OTHER_KEYS {
        closed.create_key(&format!("other-{number}"))?;
    }

    let bearer = |key: String| format!("Authorization: Bearer {key}\r\n");
    let basic = BASE64_STANDARD.encode(format!("any:{}", closed.create_key("basic")?));
    let mut all = [
        ("no_key", &open, String::new()),
        ("open_bearer", &open, bearer(open.create_key("bearer")?)),
        ("bearer", &closed, bearer(closed.create_key("bearer")?)),
        ("basic", &closed, format!("Authorization: Basic {basic}\r\n")),
    ]
    .map(|(name, server, head)| RequestSeries {
        name,
        server,
        head,
        time_us: vec![],
        cpu_us: vec![],
    });

    // Short rounds in changing order let whatever else the machine does fall on all kinds alike.
    for round in 0..rounds {
        match round % 2 {
            0 => all.iter_mut().try_for_each(RequestSeries::run_round)?,
            _ => all.iter_mut().rev().try_for_each(RequestSeries::run_round)?,
        }
    }
    Ok(side_by_side("access-key", &all.each_ref().map(|series| series.figures(&all[0])), &[]))
}

impl RequestSeries<'_> {
    fn run_round(&mut self) -> io::Result<()> {
        let (path, program) = ("/api/v1/query?query=1", &self.server.program);
        let request = HttpRequest { method: "GET", path, head: &self.head, body: &[] };
        let spent_ns = || cpu_ns(program.pid()).ok_or(io::ErrorKind::NotFound);

        // The first request pays for the connection.
        let mut client = HttpClient::connect(program.port)?;
        client.must(&request)?;

        let (before_ns, start) = (spent_ns()?, run::now());
        for _ in 0..REQUESTS {
            client.must(&request)?;
        }
        self.time_us.push((run::now() - start).as_secs_f64() * 1e6 / f64::from(REQUESTS));
        self.cpu_us.push(spent_ns()?.saturating_sub(before_ns) as f64 / 1e3 / f64::from(REQUESTS));
        Ok(())
    }

    fn figures(&self, base: &Self) -> SystemFigures {
        let mut figures = SystemFigures::new(self.name);
        for (key, what, own, base) in [
            ("time_us", "round trip", &self.time_us, &base.time_us),
            ("cpu_us", "server CPU", &self.cpu_us, &base.cpu_us),
        ] {
            let added: Vec<_> = own.iter().zip(base).map(|(own, base)| own - base).collect();
            let [own, added] = [own, &added].map(|values| median(values).unwrap_or(f64::NAN));
            figures.add(key, format!("{what}, median, µs"), own);
            figures.add(&format!("added_{key}"), format!("{what} added by the key, µs"), added);
        }
        figures
    }
}

const REQUESTS: u32 = 100;
const OTHER_KEYS: u32 = 100;
