//! Weeks of application metrics: their size beside VictoriaMetrics, and queries from a cold bucket.

use super::history_stores::{
    DAY_MS, WINDOW_MS, compare_sizes, pod_fleet, segment_bytes, write_history,
};
use super::workload::{PodFleet, SERIES_PER_METRIC};
use crate::http::url_encode;
use crate::peers::free_port;
use crate::report::MarkdownTable;
use crate::run::{now, wall_us};
use crate::suite::access::server::MeasuredServer;
use crate::suite::alerts::programs::{ChildProgram, get};
use crate::suite::logs::meters::{check_count, pause};
use crate::suite::{BenchPaths, Measurement, row};
use crate::wait::wait_until;
use serde_json::{Value, json};
use std::io::{self, Error, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;

/// How much history is made.
#[derive(Clone, Debug, clap::Args)]
pub struct HistoryOptions {
    /// Pods of 200 series.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    pods: u32,
    /// The days that are queried. Sizes are compared for at most 10.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=30))]
    days: u64,
}

/// Runs the measurement. The working directory must be the repository.
///
/// # Errors
/// A program is missing, or returns a wrong answer.
pub fn measure(bench: &BenchPaths, options: &HistoryOptions) -> io::Result<Measurement> {
    let scratch = bench.scratch("history").map_err(Error::other)?;
    let table = MarkdownTable { head: vec!["history".into(), "found".into()], rows: Vec::new() };
    let mut result = Measurement { name: "history".into(), value: json!({}), table, failed: None };
    let mut note = |what: &str, figure: f64| {
        result.value[what] = json!(figure);
        result.table.rows.push(row(what, format!("{figure:.2}")));
    };

    compare_sizes(options.pods, options.days.min(10), &scratch, &mut note)?;

    let mut fleet = pod_fleet(options.pods);
    let end_ms = wall_us() / 1000 / WINDOW_MS * WINDOW_MS;
    let start_ms = end_ms - options.days * DAY_MS;
    write_history(&mut fleet, &scratch.join("local"), start_ms..end_ms)?;

    let port = free_port()?;
    let mut server = Command::new("scripts/s3-server");
    server.arg(port.to_string()).arg(scratch.join("s3"));
    let _server = ChildProgram::start(server, &scratch.join("s3.log"))?;
    wait_until("the S3 server is ready", || scratch.join("s3/ready").exists())?;
    let config = format!(
        "[broker]\narchive = 's3://strobe/perf'\narchive_unencrypted = true\narchive_endpoint = 'http://127.0.0.1:{}'\n\
         archive_credentials_file = '{}/s3/credentials'\n",
        delaying_relay(port)?,
        scratch.display()
    );
    std::fs::write(scratch.join("strobe.toml"), &config)?;
    let strobe = |args: &str| {
        let output = Command::new(bench.program("strobe").map_err(Error::other)?)
            .args(args.split(' '))
            .current_dir(&scratch)
            .output()?;
        if output.status.success() {
            Ok(())
        } else {
            Err(Error::other(String::from_utf8_lossy(&output.stderr)))
        }
    };

    let local = MeasuredServer::start_in(bench, &config, Some(scratch.join("local")))?;
    strobe("archive sync --dir local")?;
    let began = now();
    strobe("restore s3://strobe/perf --config strobe.toml --dir cold --on-demand")?;
    note("restore --on-demand, s", began.elapsed().as_secs_f64());
    note(
        "its segments on the disk, % of all",
        100.0 * segment_bytes(&scratch.join("cold"), "")?
            / segment_bytes(&scratch.join("local"), "")?,
    );

    time_queries(
        &local,
        &|| MeasuredServer::start_in(bench, &config, Some(scratch.join("cold"))),
        &fleet,
        start_ms..end_ms,
        &mut note,
    )?;
    Ok(result)
}

fn time_queries(
    local: &MeasuredServer,
    start_cold: &dyn Fn() -> io::Result<MeasuredServer>,
    fleet: &PodFleet,
    time_ms: std::ops::Range<u64>,
    note: &mut dyn FnMut(&str, f64),
) -> io::Result<()> {
    let std::ops::Range { start: start_ms, end: end_ms } = time_ms;
    let pod_series = u64::from(SERIES_PER_METRIC);
    for (what, query, series) in [
        ("a host's load", "node_load1{instance='host'}".to_owned(), 1),
        (
            "a host's CPU by mode",
            "sum by (mode) (rate(node_cpu_seconds_total{instance='host'}[1h]))".to_owned(),
            8,
        ),
        ("a pod's metric", fleet.selector(0), pod_series),
        (
            "a pod's hourly averages",
            format!("avg_over_time({}[1h])", fleet.selector(0)),
            pod_series,
        ),
    ] {
        let path = format!(
            "/api/v1/query_range?start={}&end={}&step=3600&query={}",
            start_ms / 1000,
            end_ms / 1000,
            url_encode(&query)
        );
        let cold = start_cold()?;
        let mut expected = None;
        for (place, server) in
            [("from the disk", local), ("from a cold bucket", &cold), ("again, cached", &cold)]
        {
            let began = now();
            let answer: Value = serde_json::from_slice(&get(server.program.port, &path)?)?;
            note(
                &format!("{} days of {what}, {place}, s", (end_ms - start_ms) / DAY_MS),
                began.elapsed().as_secs_f64(),
            );
            check_count(
                "the series",
                answer["data"]["result"].as_array().map_or(0, Vec::len) as u64,
                series,
            )?;
            if *expected.get_or_insert_with(|| answer.clone()) != answer {
                return Err(Error::other(format!(
                    "{query} has another answer {place}: {}",
                    answer["warnings"]
                )));
            }
        }
    }
    Ok(())
}

/// Forwards to a port, and delays each new connection and each GET by [`LATENCY`]. Returns its own port.
fn delaying_relay(port: u16) -> io::Result<u16> {
    let forward = |mut from: &TcpStream, mut to: &TcpStream| {
        let mut buffer = vec![0; 1 << 16];
        to.set_nodelay(true)?;
        while let count @ 1.. = from.read(&mut buffer)? {
            pause(if buffer.starts_with(b"GET /") { LATENCY } else { Duration::ZERO });
            to.write_all(&buffer[..count])?;
        }
        to.shutdown(Shutdown::Write)
    };
    let serve = move |client: TcpStream| {
        pause(LATENCY);
        let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        std::thread::scope(|scope| {
            scope.spawn(|| forward(&server, &client));
            forward(&client, &server)
        })
    };

    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let own_port = listener.local_addr()?.port();
    std::thread::spawn(move || {
        listener.incoming().flatten().for_each(|it| drop(std::thread::spawn(move || serve(it))));
    });
    Ok(own_port)
}

const LATENCY: Duration = Duration::from_millis(20);
