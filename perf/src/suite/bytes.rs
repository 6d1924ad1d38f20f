//! Measures the disk space of a real sample. The real agent reads this host's /proc, a real broker stores
//! and seals it, and the same samples go into the other systems.
//!
//! The broker's write-ahead log is preserved by hard links while it runs, so that one recording can be
//! sealed again whenever the format changes: `--recorded DIR`.

use super::{BenchPaths, Measurement, format_number, row};
use crate::broker::{BrokerProcess, DiskUsage, WINDOW_MS, sealed};
use crate::http::HttpClient;
use crate::peers::{PeerKind, PeerProcess};
use crate::process::OwnedProcess;
use crate::report::MarkdownTable;
use crate::run;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, io};
use strobe_broker::remote_write;
use strobe_store::{OpenedStore, RemoteSeries, ScanBuffers, ScanLimits, StoreConfig, TimeRange};

/// What to record, or what was recorded.
#[derive(Clone, Debug)]
pub struct BytesOptions {
    /// How long this host is recorded. Full windows cost less, and 20 minutes contain at least one.
    pub lasting: Duration,
    /// An earlier recording to use instead.
    pub recorded: Option<PathBuf>,
    /// Where to keep the recording after the run.
    pub keep: Option<PathBuf>,
    /// The other systems that get the samples too.
    pub peers: Vec<PeerKind>,
}

/// Records and seals samples, and reports the bytes for each.
///
/// # Errors
/// A program cannot be started, or a file cannot be read or written.
pub fn measure(bench: &BenchPaths, options: &BytesOptions) -> Result<Measurement, String> {
    let text = |why: &dyn std::fmt::Display| why.to_string();
    let scratch = bench.scratch("bytes")?;
    let log = match (&options.recorded, &options.keep) {
        (Some(dir), _) | (None, Some(dir)) => dir.clone(),
        (None, None) => scratch.join("recording"),
    };
    if options.recorded.is_none() {
        record(bench, &scratch, &log, options.lasting)?;
    }

    // Sealing consumes the log, so it works on a copy of the recording.
    let store = scratch.join("store");
    copy(&log, &store.join("wal")).map_err(|e| format!("copying {}: {e}", log.display()))?;
    let from_ms = first_ms(&store).map_err(|e| text(&e))?;
    let stored = sealed(&store, from_ms).map_err(|e| text(&e))?;

    let mut peers = Vec::new();
    for kind in &options.peers {
        if kind.program().is_some() {
            let peer = import(*kind, &store, &scratch);
            peers.push(peer.map_err(|e| format!("{}: {e}", kind.name()))?);
        }
    }
    Ok(report(&stored, &peers))
}

fn record(bench: &BenchPaths, scratch: &Path, log: &Path, lasting: Duration) -> Result<(), String> {
    let text = |why: &dyn std::fmt::Display| why.to_string();
    fs::create_dir_all(log).map_err(|e| text(&e))?;
    let broker =
        BrokerProcess::start(&bench.program("strobe-broker")?, scratch).map_err(|e| text(&e))?;
    let agent = Command::new(bench.program("strobe-agent")?)
        .arg("--dir")
        .arg(scratch.join("agent"))
        .args(["--broker", &broker.address.to_string()])
        .args(["--token", &broker.token().map_err(|e| text(&e))?])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(|e| text(&e))?;
    let mut agent = OwnedProcess(agent);

    let wal = broker.dir.join("store/wal");
    let deadline = run::now() + lasting;
    while run::now() < deadline {
        run::sleep_until((run::now() + LINK_EVERY).min(deadline));
        link_new_files(&wal, log).map_err(|e| format!("keeping {}: {e}", wal.display()))?;
        if agent.0.try_wait().is_ok_and(|ended| ended.is_some()) {
            return Err("strobe-agent ended by itself".into());
        }
    }
    Ok(())
}

/// Hard-links each new file of the log, since the broker removes a file once it has sealed its samples.
fn link_new_files(wal: &Path, log: &Path) -> io::Result<()> {
    for entry in fs::read_dir(wal)? {
        let entry = entry?;
        let to = log.join(entry.file_name());
        if entry.file_name() != "lock" && !to.exists() {
            match fs::hard_link(entry.path(), &to) {
                Err(why) if why.kind() == io::ErrorKind::CrossesDevices => {
                    return Err(io::Error::other("keep it on the disk of the scratch directory"));
                }
                done => done?,
            }
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

/// Returns the time of the recording's first sample.
fn first_ms(store: &Path) -> Result<i64, String> {
    let mut first = i64::MAX;
    for_each_series(store, &mut |series| {
        first = series.samples.first().map_or(first, |sample| sample.0.min(first));
        Ok(())
    })?;
    if first == i64::MAX {
        return Err("nothing was recorded".into());
    }
    Ok(first)
}

/// Calls `visit` with every series and its samples.
fn for_each_series(
    store: &Path,
    visit: &mut dyn FnMut(RemoteSeries) -> Result<(), String>,
) -> Result<(), String> {
    let limits = ScanLimits { series_max: usize::MAX, samples_max: u64::MAX };
    let range = TimeRange { start_ms: 0, end_ms: i64::MAX };
    let config = StoreConfig { head_bytes_max: usize::MAX, ..StoreConfig::at(store.to_owned()) };
    // The store is opened at time 0, so that no sample counts as too old.
    let OpenedStore { store, writer, .. } =
        OpenedStore::open(config, 0).map_err(|why| why.to_string())?;

    let mut scratch = ScanBuffers::new(&limits);
    let mut visited = Ok(());
    for part in store.select(&[], range, &limits).map_err(|why| why.to_string())? {
        let scanned = store.scan(&part, range, &mut scratch, &mut |labels, times, values| {
            let samples = times.iter().copied().zip(values.iter().copied()).collect();
            if visited.is_ok() {
                visited = visit(RemoteSeries { labels: labels.clone(), samples });
            }
            Ok(())
        });
        scanned.map_err(|why| why.to_string())?;
    }
    drop(writer);
    visited
}

/// The bytes that the same samples take in another system.
struct PeerDiskUsage {
    kind: PeerKind,
    /// Samples, and for prometheus the index, which is in each of its blocks.
    data: u64,
    /// The index of series, if it is stored separately.
    index: u64,
}

fn import(kind: PeerKind, store: &Path, scratch: &Path) -> Result<PeerDiskUsage, String> {
    let text = |why: &dyn std::fmt::Display| why.to_string();
    let mut peer = PeerProcess::start(kind, scratch).map_err(|e| text(&e))?;
    let mut http = HttpClient::connect(peer.port).map_err(|e| text(&e))?;

    for_each_series(store, &mut |series| {
        let body = remote_write::encode(&[series]);
        http.must(&PeerProcess::write(&body)).map(|_| ()).map_err(|e| text(&e))
    })?;
    drop(http);

    let data = peer.stored_bytes().map_err(|e| text(&e))?;
    Ok(PeerDiskUsage { kind, data, index: peer.index_bytes() })
}

fn report(stored: &DiskUsage, peers: &[PeerDiskUsage]) -> Measurement {
    let (best, samples) = (&stored.best, stored.raw.samples);
    let per_sample = |bytes: u64| (samples != 0).then(|| bytes as f64 / samples as f64);
    let (files, blocks) = (per_sample(stored.raw.bytes), per_sample(stored.raw.block_bytes));
    let mut rows = vec![
        row("samples recorded, in the fullest segment", format!("{samples}, {}", best.samples)),
        row("strobe: bytes a sample, whole files: blocks, lists of series, places", {
            format_number(files, 3)
        }),
        row("strobe: of these blocks", format_number(blocks, 3)),
        row("strobe: the fullest segment, whole file", format_number(stored.bytes_per_sample(), 3)),
        row("strobe: of these blocks", format_number(stored.block_bytes_per_sample(), 3)),
    ];

    let mut value = json!({
        "what": "bytes", "window_ms": WINDOW_MS, "samples": samples,
        "strobe_bytes_per_sample": files,
        "strobe_block_bytes_per_sample": blocks,
        "strobe_full_bytes_per_sample": stored.bytes_per_sample(),
        "strobe_full_block_bytes_per_sample": stored.block_bytes_per_sample(),
        "damage": stored.damage,
    });

    for PeerDiskUsage { kind, data, index } in peers {
        let (name, key) = (kind.name(), kind.name().replace('-', "_"));
        let (all, data) = (per_sample(data + index), per_sample(*data));
        let ratio = |theirs: Option<f64>, ours| theirs.zip(ours).map(|(a, b): (f64, f64)| a / b);
        rows.push(row(&format!("{name}: bytes a sample, data and index (× strobe's files)"), {
            format!("{} ({})", format_number(all, 3), format_number(ratio(all, files), 2))
        }));
        if 0 < *index {
            rows.push(row(&format!("{name}: without its index (× strobe's files)"), {
                format!("{} ({})", format_number(data, 3), format_number(ratio(data, files), 2))
            }));
        }
        value[format!("{key}_bytes_per_sample")] = json!(all);
        value[format!("{key}_data_bytes_per_sample")] = json!(data);
        value[format!("{key}_over_strobe")] = json!(ratio(all, files));
        value[format!("{key}_data_over_strobe")] = json!(ratio(data, files));
    }

    let failed = (!stored.damage.is_empty()).then(|| format!("{:?}", stored.damage));
    let table = MarkdownTable { head: vec!["bytes".into(), "found".into()], rows };
    Measurement { name: "bytes".into(), value, table, failed }
}

const LINK_EVERY: Duration = Duration::from_secs(5);
