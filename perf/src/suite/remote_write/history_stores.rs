//! Fills stores with days of samples on a virtual clock.

use super::workload::{INTERVAL_MS, PodFleet, SERIES_PER_POD, Scenario};
use crate::broker::bytes_of;
use crate::http::HttpClient;
use crate::peers::{PeerKind, PeerProcess};
use crate::rows::{HostModel, HostValues, SectionLayout, row_message};
use crate::run::wall_us;
use std::io::{self, Error};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use strobe_store::{OpenedStore, StoreConfig, StoreWriter};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::message::frame_prefix;
use strobe_wire::schema::{Labels, Schema};

/// What `broker.retention` means: it is a minimum only if it is not set, and there is no archive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RawRetention {
    Limit,
    Minimum,
}

pub(super) fn pod_fleet(pods: u32) -> PodFleet {
    PodFleet::new(Scenario { series: pods * SERIES_PER_POD, labels: 12, churn_percent: 0 })
}

/// Stores the pods, and a host that is sampled every second, with the retention of a broker that has an archive.
pub(super) fn write_history(
    fleet: &mut PodFleet,
    dir: &Path,
    time_ms: Range<u64>,
) -> io::Result<()> {
    let mut writer = open(StoreConfig::at(dir.join("store")), RawRetention::Limit, time_ms.start)?;
    let model = Arc::new(HostModel::new(SectionLayout::Host, HOST_SERIES));
    let ids = Vec::from_iter(model.schemas.iter().map(Schema::id));
    for schema in &model.schemas {
        writer.schema(schema).map_err(Error::other)?;
    }
    writer.host(HostId(1), "node", "host", &Labels::default()).map_err(Error::other)?;
    let mut values = HostValues::new(model, 1);

    let mut seqs = 1..;
    for start_ms in windows(time_ms) {
        for time_ms in (start_ms..start_ms + WINDOW_MS).step_by(1000) {
            let wall_ns = time_ms.cast_signed() * 1_000_000;
            values.tick(wall_ns);
            for ((id, row), seq) in ids.iter().zip(values.sections()).zip(&mut seqs) {
                let message = row_message(HostId(1), BootId(1), seq, wall_ns, *id, row);
                writer.frame(&message.slice(frame_prefix(0).len()..)).map_err(Error::other)?;
            }
        }
        store_window(&mut writer, &fleet.backlog(start_ms, WINDOW_MS / INTERVAL_MS), start_ms)?;
    }
    Ok(())
}

/// Sends the same samples to VictoriaMetrics, to a store that keeps what it keeps, and to one with the defaults.
pub(super) fn compare_sizes(
    pods: u32,
    days: u64,
    scratch: &Path,
    note: &mut dyn FnMut(&str, f64),
) -> io::Result<()> {
    // At noon, half a day is not merged yet, as on average.
    let end_ms = wall_us() / 1000 / DAY_MS * DAY_MS - DAY_MS / 2;
    let start_ms = end_ms - days * DAY_MS;
    let names = ["all raw samples and hours", "default retention"];
    let [alike, default] = names.map(|name| StoreConfig::at(scratch.join(name).join("store")));
    let alike = StoreConfig {
        raw_retention_ms: (30 * DAY_MS).cast_signed(),
        minute_retention_ms: 3_600_000,
        ..alike
    };
    let mut writers = [
        open(alike, RawRetention::Limit, start_ms)?,
        open(default, RawRetention::Minimum, start_ms)?,
    ];

    let mut victoria = PeerProcess::start(PeerKind::VictoriaMetrics, scratch)?;
    let mut fleet = pod_fleet(pods);
    for start_ms in windows(start_ms..end_ms) {
        let body = fleet.backlog(start_ms, WINDOW_MS / INTERVAL_MS);
        writers.iter_mut().try_for_each(|writer| store_window(writer, &body, start_ms))?;
        HttpClient::connect(victoria.port)?.must(&PeerProcess::write(&body))?;
    }

    let samples = (days * DAY_MS / INTERVAL_MS * u64::from(pods * SERIES_PER_POD)) as f64;
    let theirs = (victoria.stored_bytes()? + victoria.index_bytes()) as f64;
    note("VictoriaMetrics, bytes a sample", theirs / samples);
    for name in names {
        let dir = scratch.join(name);
        let ours = bytes_of(&dir.join("store/segments")) as f64;
        note(&format!("{name}: bytes a sample"), ours / samples);
        note(
            &format!("{name}: of these in rollups"),
            (ours - segment_bytes(&dir, "raw")?) / samples,
        );
        note(&format!("{name}: Strobe ÷ VictoriaMetrics"), ours / theirs);
    }
    note_raw_sizes(&scratch.join(names[0]), note)
}

fn open(config: StoreConfig, retention: RawRetention, now_ms: u64) -> io::Result<StoreWriter> {
    let OpenedStore { store, writer, .. } =
        OpenedStore::open(config, now_ms.cast_signed()).map_err(Error::other)?;
    store.set_standalone(true);
    store.retune(|config| config.is_raw_retention_minimum = retention == RawRetention::Minimum);
    Ok(writer)
}

fn windows(time_ms: Range<u64>) -> impl Iterator<Item = u64> {
    (time_ms.start / WINDOW_MS..time_ms.end / WINDOW_MS).map(|index| index * WINDOW_MS)
}

/// Adds a remote-write body, and does all the maintenance that is due after its window.
fn store_window(writer: &mut StoreWriter, body: &[u8], start_ms: u64) -> io::Result<()> {
    let now_ms = (start_ms + WINDOW_MS).cast_signed() + 31_000;
    writer
        .samples(&strobe_broker::remote_write::decode(body).map_err(Error::other)?)
        .map_err(Error::other)?;
    writer.commit(now_ms).map_err(Error::other)?;
    writer.windows_kept(writer.wal_closed());
    writer.settle(now_ms).map_err(Error::other)
}

fn note_raw_sizes(dir: &Path, note: &mut dyn FnMut(&str, f64)) -> io::Result<()> {
    let mut files = strobe_store::check(&dir.join("store")).map_err(Error::other)?.files;
    files.retain(|file| file.step_ms == 0);
    for (what, file) in
        [("ten minutes", files.last()), ("a merged day", files.iter().max_by_key(|it| it.samples))]
    {
        note(
            &format!("raw samples in {what}, bytes each"),
            file.map_or(f64::NAN, |it| it.bytes as f64 / it.samples as f64),
        );
    }
    Ok(())
}

pub(super) fn segment_bytes(dir: &Path, kind: &str) -> io::Result<f64> {
    let files = std::fs::read_dir(dir.join("store/segments"))?.flatten();
    files
        .filter(|it| it.file_name().to_string_lossy().starts_with(kind))
        .map(|it| Ok(it.metadata()?.len() as f64))
        .sum()
}

pub(super) const WINDOW_MS: u64 = 600_000;
pub(super) const DAY_MS: u64 = 86_400_000;
const HOST_SERIES: usize = 175;
