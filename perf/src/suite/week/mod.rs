//! Drives a real broker through seven days of a fleet on a fast clock, and fails if anything drifts.
//!
//! ```text
//! each step:  the clock moves 30 s ─▶ faults that are due ─▶ every host sends its rows
//! each hour:  memory, files, descriptors and latency are read, and three queries are timed
//! each day:   the broker must count exactly the rows that were sent
//! ```
//!
//! Retention is shortened so that all levels have reached their full size on the fourth day. Restarts end
//! with the second, so that they hide no leak. Then the last day is compared with the fifth.

mod clock;
mod drift;
mod hosts;
mod small_disk;

use super::alerts::figures::side_by_side;
use super::{BenchPaths, Measurement};
use crate::broker::BrokerProcess;
use crate::http::url_encode;
use crate::run;
use clock::FastClock;
use drift::{HourReading, day_figures, find_drift};
use hosts::{ChurningFleet, HOUR_MS, STEP_MS};
use small_disk::SmallDisk;
use std::io::{self, Error};
use std::path::PathBuf;
use std::time::Duration;

/// The size and the pace of the run.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct WeekOptions {
    /// Simulated hosts. Sealing is paced by the real clock, so hosts times speed should stay below 20,000.
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u16).range(1..))]
    hosts: u16,
    /// Simulated seconds per second, at most.
    #[arg(long, default_value_t = 400, value_parser = clap::value_parser!(u16).range(1..))]
    speed: u16,
    /// Simulated hours. Drift is judged only after all 168.
    #[arg(long, default_value_t = 168, value_parser = clap::value_parser!(u16).range(1..=168))]
    hours: u16,
}

#[derive(Clone, Copy, Debug)]
enum WeekFault {
    Kill,
    Restart,
    /// The disk is full for a third of an hour.
    FullDisk,
    /// All clocks are set by this many minutes.
    SetClocks(i64),
}

struct WeekRun {
    options: WeekOptions,
    clock: FastClock,
    broker: BrokerProcess,
    disk: SmallDisk,
    archive: PathBuf,
    fleet: ChurningFleet,
}

/// Runs the week. It needs root, for the small disk, and libfaketime.
///
/// # Errors
/// Something cannot be started, or the broker stops answering. Drift and lost rows are reported in
/// [`Measurement::failed`].
pub fn measure(bench: &BenchPaths, options: WeekOptions) -> io::Result<Measurement> {
    let scratch = bench.scratch("week").map_err(Error::other)?;
    let disk = SmallDisk::mount(scratch.join("broker"))?;
    let clock = FastClock::new(&scratch)?;
    let program = clock.wrap(&bench.program("strobe-broker").map_err(Error::other)?)?;
    let archive = bench.scratch("week-archive").map_err(Error::other)?;
    let archive_flag = format!("--archive={}", archive.display());
    let flags = [RETENTION, ARCHIVING, &[archive_flag.as_str()]].concat();
    let broker = BrokerProcess::start_with(&program, &scratch, &flags).map_err(Error::other)?;
    let fleet = ChurningFleet::connect(&broker, options.hosts.into())?;
    let mut week = WeekRun { options, clock, broker, disk, archive, fleet };

    let (mut readings, mut faults) = (Vec::new(), Vec::new());
    for hour in 0..options.hours {
        week.run_hour(hour)?;
        readings.push(week.read_hour()?);
        if hour % 24 == 23 || hour + 1 == options.hours {
            faults.extend(week.count_rows()?.map(|why| format!("in hour {hour}: {why}")));
        }
    }

    let days: Vec<_> =
        DAYS.iter().zip(readings.chunks(24)).map(|(day, hours)| day_figures(day, hours)).collect();
    if let (Some(settled), Some(last), 168) = (days.get(4), days.last(), options.hours) {
        faults.extend(find_drift(settled, last));
    }
    let failed = (!faults.is_empty()).then(|| faults.join("; "));
    Ok(Measurement { failed, ..side_by_side("week", &days, &[]) })
}

impl WeekRun {
    fn run_hour(&mut self, hour: u16) -> io::Result<()> {
        if let Some(instance) = self.fleet.churn(hour)? {
            let retire =
                self.broker.operate("/api/strobe/v1/hosts/retire", &format!("host={instance}"));
            retire.map_err(Error::other)?;
        }

        let fault = FAULTS.iter().find(|(at, _)| *at == hour).map(|(_, fault)| *fault);
        for step in 0..STEPS_PER_HOUR {
            let began = run::now();
            self.clock.advance(STEP_MS)?;

            // The fault falls on another phase of sealing in each hour.
            match (fault, step.checked_sub(u32::from(hour) % 20)) {
                (Some(fault), Some(0)) => self.inject(fault)?,
                (Some(WeekFault::FullDisk), Some(40)) => self.disk.free()?,
                _ => {}
            }

            let step_time =
                Duration::from_millis(STEP_MS.unsigned_abs()) / u32::from(self.options.speed);
            self.fleet.send_rows(self.clock.now_ms(), began + step_time)?;
            self.fleet.run_until(began + step_time)?;
        }
        self.fleet.await_acknowledgements()
    }

    fn inject(&mut self, fault: WeekFault) -> io::Result<()> {
        match fault {
            WeekFault::Kill => self.broker.kill(),
            WeekFault::Restart => self.broker.terminate(),
            WeekFault::FullDisk => return self.disk.fill(),
            // The odd milliseconds keep rows from falling on the times of earlier ones.
            WeekFault::SetClocks(minutes) => return self.clock.advance(minutes * 60_000 + 7),
        }
        self.broker.begin_again().map_err(Error::other)
    }

    fn read_hour(&mut self) -> io::Result<HourReading> {
        let now_s = self.clock.now_ms() / 1000;
        let chart = |query: &str, hours: i64| {
            let (query, start_s, step_s) = (url_encode(query), now_s - hours * 3600, hours * 15);
            format!("query={query}&start={start_s}&end={now_s}&step={step_s}")
        };
        let of_host = format!("node_load1{{instance='{}'}}", self.fleet.oldest_instance());

        let query_ms = [
            self.time_query("/api/v1/query_range", &chart("avg(rate(node_intr_total[5m]))", 1))?,
            self.time_query("/api/v1/query_range", &chart(&of_host, 48))?,
            self.time_query("/api/v1/label/pod/values", "")?,
        ];
        HourReading::take(&self.broker, &self.archive, &self.fleet.take_latencies(), query_ms)
    }

    /// Returns the best time of three, in ms, since the machine may be busy with something else.
    fn time_query(&self, path: &str, query: &str) -> io::Result<f64> {
        let mut best = Duration::MAX;
        for _ in 0..3 {
            let began = run::now();
            self.broker.ask(path, query).map_err(Error::other)?;
            best = best.min(run::now() - began);
        }
        Ok(best.as_secs_f64() * 1000.0)
    }

    /// Counts the rows of the last 40 hours, which reach through raw samples and minutes into hours. Returns
    /// what is wrong, if anything is.
    fn count_rows(&self) -> io::Result<Option<String>> {
        let end_hour = self.clock.now_ms().div_euclid(HOUR_MS) + 1;
        let (query, end_s) =
            ("sum(count_over_time(node_boot_time_seconds[40h]))", end_hour.unsigned_abs() * 3600);
        let counted = self.broker.query_number(query, end_s.into()).map_err(Error::other)?;

        let sent = self.fleet.rows_in_hours(end_hour - 40..end_hour);
        Ok((counted != Some(sent))
            .then(|| format!("{sent} rows were sent, and {counted:?} are counted")))
    }
}

const RETENTION: &[&str] =
    &["--retention=6h", "--minute-retention=1d", "--hour-retention=2d", "--clock-jump-max=4h"];
/// Uploads are paced by the real clock.
const ARCHIVING: &[&str] = &["--archive-unencrypted=true", "--archive-interval=3s"];
/// By the hour of the week. The days that are compared have the same faults.
const FAULTS: &[(u16, WeekFault)] = &[
    (1, WeekFault::Kill),
    (2, WeekFault::FullDisk),
    (3, WeekFault::SetClocks(-45)),
    (20, WeekFault::Restart),
    (26, WeekFault::SetClocks(180)),
    (33, WeekFault::Kill),
    (44, WeekFault::Restart),
    (55, WeekFault::SetClocks(-180)),
    (100, WeekFault::FullDisk),
    (108, WeekFault::SetClocks(-60)),
    (112, WeekFault::SetClocks(60)),
    (148, WeekFault::FullDisk),
    (156, WeekFault::SetClocks(-60)),
    (160, WeekFault::SetClocks(60)),
];
const DAYS: [&str; 7] = ["day_1", "day_2", "day_3", "day_4", "day_5", "day_6", "day_7"];
const STEPS_PER_HOUR: u32 = 120;
