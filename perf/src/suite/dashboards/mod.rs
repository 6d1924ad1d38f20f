//! An application's dashboard beside VictoriaMetrics and Prometheus. docs/internals/performance.md describes the method.

pub(super) mod answers;
pub(super) mod systems;
mod workload;

use super::{BenchPaths, Measurement};
use crate::http::url_encode;
use crate::report::MarkdownTable;
use crate::run::wall_ms;
use serde_json::{Value, json};
use std::io::{self, Error};
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_formats::remote_write::compress;
use systems::{QueriedSystem, QueryCost};
use workload::{AppPod, INTERVAL_MS, PANELS, Panel};

/// The size of one comparison.
#[derive(Clone, Debug, clap::Args)]
pub struct DashboardOptions {
    /// Pods of 100 series.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(2..))]
    pods: u64,
    /// Strobe's brokers.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    brokers: u8,
    /// How often each query is timed.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(1..=40))]
    turns: u8,
    /// Do not wait up to 11 minutes for Strobe's seal. It then reads all samples from its head.
    #[arg(long)]
    no_seal: bool,
}

/// The mean costs of one panel.
struct PanelCosts {
    strobe: QueryCost,
    victoria: QueryCost,
}

/// Whether a request may be answered from a cache of results.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ResultCaches {
    Bypassed,
    Used,
}

/// Loads the systems, checks Strobe's answers, and times the panels.
///
/// # Errors
/// A program is missing or refuses a request, or an answer differs from that of Prometheus.
pub fn measure(bench: &BenchPaths, options: &DashboardOptions) -> io::Result<Measurement> {
    let versions = systems::peer_versions()?;
    let strobe = QueriedSystem::strobe(bench, options.brokers.into())?;
    let victoria = QueriedSystem::victoria(bench)?;
    let prometheus = QueriedSystem::prometheus(bench, &[])?;
    let end_ms = load(&[&strobe, &victoria, &prometheus], options.pods)?;
    if !options.no_seal {
        strobe.await_seal()?;
    }
    victoria.get("/internal/force_flush")?;
    [&strobe, &victoria, &prometheus].into_iter().try_for_each(QueriedSystem::await_rest)?;

    let mut prometheus_ms = Vec::new();
    for panel in &PANELS {
        let path = range_path(panel, end_ms, ResultCaches::Bypassed);
        let compared = answers::compare(&strobe.get(&path)?, &prometheus.get(&path)?);
        compared.map_err(|why| Error::other(format!("{}: {why}", panel.name)))?;
        prometheus_ms.push(prometheus.time(&path)?.cpu_ms);
    }
    drop(prometheus);

    let time_all = |caches| -> io::Result<Vec<PanelCosts>> {
        let time = |panel| time_panel([&strobe, &victoria], panel, end_ms, options.turns, caches);
        PANELS.iter().map(time).collect()
    };
    let uncached = time_all(ResultCaches::Bypassed)?;
    let refreshed = time_all(ResultCaches::Used)?;

    let mut measurement = report(options, &uncached, &refreshed, &prometheus_ms);
    let [strobe_mb, victoria_mb] = [strobe.peak_memory_mb()?, victoria.peak_memory_mb()?];
    measurement.value["peak_memory_mb"] =
        json!({"strobe": strobe_mb, "victoria_metrics": victoria_mb});
    measurement.value["peers"] = json!(versions);
    let memory = [
        format!("{strobe_mb:.0}"),
        format!("{victoria_mb:.0}"),
        format!("{:.2}", strobe_mb / victoria_mb),
    ];
    measurement.table.rows.push(padded_row("peak memory, MB", &memory));
    Ok(measurement)
}

/// Sends all systems the same requests, ten minutes at a time. Returns the time up to which all pods have samples.
fn load(systems: &[&QueriedSystem], pod_count: u64) -> io::Result<i64> {
    let now_ms = i64::try_from(wall_ms()).map_err(Error::other)?;
    let end_ms = (now_ms - END_AGO_MS) / STEP_MS * STEP_MS;
    let start_ms = end_ms - SCRAPES * INTERVAL_MS;
    let mut pods: Vec<AppPod> = (0..pod_count).map(AppPod::new).collect();

    for round in 0..SCRAPES / SCRAPES_PER_REQUEST {
        let scrapes = round * SCRAPES_PER_REQUEST..(round + 1) * SCRAPES_PER_REQUEST;
        for pods in pods.chunks_mut(PODS_PER_REQUEST) {
            let mut messages = MessageBuilder::new(usize::MAX);
            for pod in pods {
                pod.scrape(start_ms, scrapes.clone(), &mut messages).map_err(Error::other)?;
            }
            let body = compress(&messages.finish().concat());
            systems.iter().try_for_each(|system| system.write(&body))?;
        }
    }
    Ok(end_ms)
}

/// Asks the two systems in turns, each time one step later, as a dashboard does that refreshes.
fn time_panel(
    systems: [&QueriedSystem; 2],
    panel: &Panel,
    end_ms: i64,
    turns: u8,
    caches: ResultCaches,
) -> io::Result<PanelCosts> {
    let mut means = [QueryCost::default(); 2];
    for steps_back in (0..=turns).rev() {
        let path = range_path(panel, end_ms - i64::from(steps_back) * STEP_MS, caches);

        // The first turn only fills the caches.
        let weight = if steps_back == turns { 0.0 } else { 1.0 / f64::from(turns) };
        for (system, mean) in systems.iter().zip(&mut means) {
            let cost = system.time(&path)?;
            mean.cpu_ms += weight * cost.cpu_ms;
            mean.asked_cpu_ms += weight * cost.asked_cpu_ms;
            mean.latency_ms += weight * cost.latency_ms;
        }
    }
    let [strobe, victoria] = means;
    Ok(PanelCosts { strobe, victoria })
}

fn range_path(panel: &Panel, end_ms: i64, caches: ResultCaches) -> String {
    let [start, end, step] = [end_ms - (STEPS - 1) * STEP_MS, end_ms, STEP_MS].map(|ms| ms / 1000);
    let nocache = if caches == ResultCaches::Bypassed { "&nocache=1" } else { "" };
    let query = url_encode(panel.query);
    format!("/api/v1/query_range?query={query}&start={start}&end={end}&step={step}{nocache}")
}

fn report(
    options: &DashboardOptions,
    uncached: &[PanelCosts],
    refreshed: &[PanelCosts],
    prometheus_ms: &[f64],
) -> Measurement {
    let ratio = |costs: &PanelCosts| costs.strobe.cpu_ms / costs.victoria.cpu_ms;
    let mut rows = Vec::new();
    let mut panels: Vec<Value> = Vec::new();

    for (index, panel) in PANELS.iter().enumerate() {
        let PanelCosts { strobe, victoria } = uncached[index];
        let figures = [
            strobe.cpu_ms,
            victoria.cpu_ms,
            ratio(&uncached[index]),
            ratio(&refreshed[index]),
            prometheus_ms[index],
            strobe.latency_ms,
            victoria.latency_ms,
            strobe.asked_cpu_ms / strobe.cpu_ms,
        ];
        rows.push(padded_row(panel.name, &figures.map(|figure| format!("{figure:.2}"))));

        let mut value: Value = COLUMNS.iter().map(|column| column.0).zip(figures).collect();
        value["query"] = json!(panel.query);
        panels.push(value);
    }

    let [mean, refreshed_mean] = [uncached, refreshed].map(|all| {
        let logarithms = all.iter().map(|costs| ratio(costs).ln());
        (logarithms.sum::<f64>() / all.len() as f64).exp()
    });
    let means =
        [String::new(), String::new(), format!("{mean:.2}"), format!("{refreshed_mean:.2}")];
    rows.push(padded_row("geometric mean", &means));

    let worst = uncached.iter().map(ratio).fold(0.0, f64::max);
    let value = json!({"panels": panels, "cpu_ratio": mean, "worst_cpu_ratio": worst, "refresh_cpu_ratio": refreshed_mean});
    let head = padded_row("panel", &COLUMNS.map(|column| column.1.to_owned()));
    let name = format!("dashboards-{}x{}", options.brokers, options.pods);
    Measurement { name, value, table: MarkdownTable { head, rows }, failed: None }
}

fn padded_row(name: &str, cells: &[String]) -> Vec<String> {
    let mut row = [&[name.to_owned()], cells].concat();
    row.resize(1 + COLUMNS.len(), String::new());
    row
}

/// The key of each figure in JSON, and its heading.
const COLUMNS: [(&str, &str); 8] = [
    ("strobe_cpu_ms", "Strobe, CPU ms"),
    ("victoria_metrics_cpu_ms", "VictoriaMetrics"),
    ("cpu_ratio", "ratio"),
    ("refresh_cpu_ratio", "ratio of a refresh, with caches"),
    ("prometheus_cpu_ms", "Prometheus, CPU ms"),
    ("strobe_latency_ms", "Strobe, latency ms"),
    ("victoria_metrics_latency_ms", "VictoriaMetrics"),
    ("asked_share", "share of the broker that is asked"),
];
/// Six hours.
const SCRAPES: i64 = 1440;
const SCRAPES_PER_REQUEST: i64 = 40;
const PODS_PER_REQUEST: usize = 5;
const STEPS: i64 = 600;
const STEP_MS: i64 = 30_000;
/// VictoriaMetrics hides the samples of the last 30 s.
const END_AGO_MS: i64 = 60_000;
