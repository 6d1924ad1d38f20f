//! Gives each system the cluster's history. Strobe's stores are written on a virtual clock, before their brokers start.

use super::workload::{ChurnCluster, DAY_MS, HOUR_MS, MINUTE_MS};
use crate::suite::BenchPaths;
use crate::suite::access::server::MeasuredServer;
use crate::suite::dashboards::systems::QueriedSystem;
use std::io::{self, Error};
use std::path::PathBuf;
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_formats::remote_write::{WrittenLabel, WrittenSample, compress};
use strobe_store::{OpenedStore, RemoteSeries, StoreConfig, StoreError, StoreWriter};

/// How Strobe has received the history, and how many brokers have it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub(super) enum StrobeSetup {
    /// Written as time passes.
    Live,
    /// Written at the end, one whole series after another.
    Backfilled,
    /// Written as time passes, to three brokers.
    LiveCluster,
    /// Written at the end, to three brokers.
    BackfilledCluster,
    /// Written as time passes. Only hourly rollups are kept.
    Hours,
}

impl StrobeSetup {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Live => "live",
            Self::Backfilled => "backfilled",
            Self::LiveCluster => "live-cluster",
            Self::BackfilledCluster => "backfilled-cluster",
            Self::Hours => "hours",
        }
    }

    pub(super) fn start(
        self,
        bench: &BenchPaths,
        cluster: &ChurnCluster,
    ) -> io::Result<QueriedSystem> {
        let brokers =
            if matches!(self, Self::LiveCluster | Self::BackfilledCluster) { 3 } else { 1 };
        let scratch = bench.scratch(self.name()).map_err(Error::other)?;
        let dirs = Vec::from_iter((0..brokers).map(|broker| scratch.join(broker.to_string())));
        self.write(&dirs, cluster).map_err(Error::other)?;

        let hours = self.retention_ms() / HOUR_MS;
        let config = format!(
            "[broker]\npromql = 3\nretention = '{hours}h'\nminute_retention = '{hours}h'\n"
        );
        let servers =
            dirs.into_iter().map(|dir| MeasuredServer::start_in(bench, &config, Some(dir)));
        QueriedSystem::of_brokers(servers.collect::<io::Result<_>>()?)
    }

    /// Returns how long raw samples and minutes are kept.
    fn retention_ms(self) -> i64 {
        if self == Self::Hours { HOUR_MS } else { 365 * DAY_MS }
    }

    fn write(self, dirs: &[PathBuf], cluster: &ChurnCluster) -> Result<(), StoreError> {
        let is_backfill = matches!(self, Self::Backfilled | Self::BackfilledCluster);
        let mut start_ms = cluster.time_ms.start;
        let open = |dir: &PathBuf| {
            let config = StoreConfig {
                raw_retention_ms: self.retention_ms(),
                minute_retention_ms: self.retention_ms(),
                ..StoreConfig::at(dir.join("store"))
            };
            OpenedStore::open(config, start_ms).map(|opened| opened.writer)
        };
        let mut writers = dirs.iter().map(open).collect::<Result<Vec<_>, _>>()?;

        while start_ms < cluster.time_ms.end {
            // Before the pods begin, only the first seal of each hour would have any samples.
            let live_ms = if start_ms < cluster.pods_from_ms { HOUR_MS } else { SEAL_EVERY_MS };
            let end_ms = if is_backfill { cluster.time_ms.end } else { start_ms + live_ms };
            store(&mut writers, cluster.samples(start_ms..end_ms), end_ms + SEAL_DELAY_MS)?;
            start_ms = end_ms;
        }
        Ok(())
    }
}

/// Sends the history by remote-write, in the order of time, as Prometheus requires.
pub(super) fn send(cluster: &ChurnCluster, systems: &[QueriedSystem]) -> io::Result<()> {
    for start_ms in (cluster.time_ms.start / REQUEST_MS..cluster.time_ms.end / REQUEST_MS)
        .map(|index| index * REQUEST_MS)
    {
        let mut messages = MessageBuilder::new(usize::MAX);
        for RemoteSeries { labels, samples } in cluster.samples(start_ms..start_ms + REQUEST_MS) {
            let labels = labels.0.iter().map(|(name, value)| WrittenLabel { name, value });
            let samples = samples.into_iter().map(|(at_ms, value)| WrittenSample { at_ms, value });
            messages
                .add(&Vec::from_iter(labels), &Vec::from_iter(samples))
                .map_err(Error::other)?;
        }

        let message = messages.finish().concat();
        if !message.is_empty() {
            let body = compress(&message);
            systems.iter().try_for_each(|system| system.write(&body))?;
        }
    }
    Ok(())
}

/// Divides the series among the stores by their targets, and does the maintenance that is due at `now_ms`.
fn store(
    writers: &mut [StoreWriter],
    all: impl Iterator<Item = RemoteSeries>,
    now_ms: i64,
) -> Result<(), StoreError> {
    let mut shares: Vec<Vec<RemoteSeries>> = vec![Vec::new(); writers.len()];
    for series in all {
        let instance = series.labels.value("instance").unwrap_or_default();
        shares[instance.bytes().map(usize::from).sum::<usize>() % writers.len()].push(series);
    }

    for (writer, share) in writers.iter_mut().zip(shares) {
        for batch in share.chunks(SERIES_PER_COMMIT) {
            writer.samples(batch)?;
            writer.commit(now_ms)?;
        }
        writer.settle(now_ms)?;
        writer.windows_kept(writer.wal_closed());
        writer.tick(now_ms)?;
    }
    Ok(())
}

const SEAL_EVERY_MS: i64 = 10 * MINUTE_MS;
const SEAL_DELAY_MS: i64 = 31_000;
const REQUEST_MS: i64 = 30 * MINUTE_MS;
const SERIES_PER_COMMIT: usize = 500;
