//! `strobe import prometheus`: sends the samples of TSDB blocks to a running broker, as remote-write.
//!
//! Blocks are sent in slices of time, oldest first, and a file notes each slice that is stored whole. That only saves
//! time after an interruption: the store counts a repeated sample once.

mod block;
mod plan;
mod upload;

use crate::ask::{BrokerTarget, PollingClient, call};
use crate::error::CliError;
use crate::output::{complain, print};
use crate::progress::{bar, draw};
use crate::series::parse_time;
use crate::up::wall_ms;
use block::{BlockInfo, BlockReader};
use plan::{BrokerRetention, block_dirs};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::Write;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::{env, fs, io};
use strobe_formats::prometheus_text::normalized_bound;
use strobe_formats::remote_write::WrittenLabel;
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_wire::foreign;
use strobe_wire::limits::TIME_AHEAD_MAX_MS;
use strobe_wire::logs::LogLabel;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ImportCommand {
    /// Send the samples of Prometheus' blocks to a running broker.
    Prometheus(ImportArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct ImportArgs {
    /// Prometheus' data directory, a snapshot, or one block. It is only read.
    #[arg(value_name = "DIR")]
    from: PathBuf,
    /// Import only samples before this time: RFC 3339 or Unix seconds.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    end: Option<i64>,
    /// Only show what the broker's retention would keep.
    #[arg(long)]
    dry_run: bool,
    /// Import even if samples will be rolled up or dropped.
    #[arg(long)]
    yes: bool,
    /// Send everything again, instead of resuming an unfinished import.
    #[arg(long)]
    restart: bool,
    #[command(flatten)]
    to: BrokerTarget,
}

struct ImportRun<'a> {
    client: &'a PollingClient<'a>,
    retention: BrokerRetention,
    /// Has a line for each of `stored_slices`.
    resume_path: PathBuf,
    stored_slices: BTreeSet<String>,
    expected_samples: f64,
    resumed_samples: f64,
    sent_samples: usize,
    refused_samples: u64,
    conflicts: upload::ImportConflicts,
    /// Those in an unknown encoding.
    skipped_chunks: u64,
    damaged_blocks: BTreeSet<PathBuf>,
}

pub(crate) fn run(command: &ImportCommand) -> Result<(), CliError> {
    let ImportCommand::Prometheus(args) = command;
    let dirs = block_dirs(&args.from).map_err(CliError::input(args.from.display()))?;
    let client = PollingClient::new(&args.to)?;
    let mut import = ImportRun::new(args, &client)?;
    let mut blocks = Vec::from_iter(dirs.iter().filter_map(|dir| {
        BlockInfo::read(dir).map_err(|why| import.report(dir, "skipped", &why)).ok()
    }));
    blocks.sort_by_key(|it| it.min_time);
    blocks.retain_mut(|it| it.cut(args.end.unwrap_or(i64::MAX)));

    if args.from.join("wal").is_dir() {
        print(
            "The last 3 hours or so are in no block yet. To include them, import a snapshot (POST /api/v1/admin/tsdb/snapshot).",
        );
    }
    if blocks.is_empty() {
        return Err(CliError::usage(format!(
            "{} has no readable blocks{}",
            args.from.display(),
            args.end.map_or("", |_| " before --end")
        )));
    }
    let keeps_all = import.retention.print_plan(&blocks, wall_ms());
    let unknown = blocks.iter().find_map(|block| Some((&block.ulid, block.unknown_encoding()?)));
    if let Some((ulid, encoding)) = unknown {
        print(&foreign::line(&format!(
            "Block {ulid} has chunks in encoding {encoding}, which this version cannot read. Such chunks are left out."
        )));
    }
    if args.dry_run {
        return Ok(());
    }
    if unknown.is_some() && !args.yes {
        return Err(CliError::Unconfirmed("nothing was imported: accept this with --yes"));
    }
    if !keeps_all && !args.yes {
        return Err(CliError::Unconfirmed(
            "nothing was imported: change the broker's settings, or accept this with --yes",
        ));
    }

    import.resume(args);
    import.expected_samples =
        blocks.iter().map(|it| it.samples_from(import.retention.oldest_ms(wall_ms()))).sum();
    let sent = blocks.iter().try_for_each(|block| import.send_block(block));
    draw("");
    sent.map_err(|why| why.advise("the same command resumes the import"))?;
    import.finish()
}

impl<'a> ImportRun<'a> {
    fn new(args: &ImportArgs, client: &'a PollingClient<'a>) -> Result<Self, CliError> {
        let retention = call(&args.to, "GET", "/api/strobe/v1/store/retention", "")?;
        let cache = env::var_os("XDG_CACHE_HOME")
            .map(PathBuf::from)
            .or_else(|| Some(env::home_dir()?.join(".cache")));
        // A new store, or one with another retention, may lack what was sent before.
        let places = [Some(&args.from), args.to.dir.as_ref()].map(|dir| dir?.canonicalize().ok());
        let key =
            BuildHasherDefault::<DefaultHasher>::new().hash_one((places, &args.to.url, &retention));
        Ok(Self {
            client,
            retention: serde_json::from_str(&retention)
                .map_err(CliError::action("read the broker's retention"))?,
            resume_path: cache.unwrap_or_default().join(format!("strobe/import-{key:016x}")),
            stored_slices: BTreeSet::new(),
            expected_samples: 0.0,
            resumed_samples: 0.0,
            sent_samples: 0,
            refused_samples: 0,
            conflicts: upload::ImportConflicts::default(),
            skipped_chunks: 0,
            damaged_blocks: BTreeSet::new(),
        })
    }

    fn resume(&mut self, args: &ImportArgs) {
        if args.restart {
            self.forget_progress();
        } else if let Ok(text) = fs::read_to_string(&self.resume_path)
            && !text.is_empty()
        {
            self.stored_slices = text.lines().map(str::to_owned).collect();
            print(
                "Resuming an unfinished import. If the broker has lost its data since, use --restart.",
            );
        }
        if let Err(why) = self.note_stored("") {
            complain(&format!(
                "warning: an interrupted import will start over: {}: {why}",
                self.resume_path.display()
            ));
        }
    }

    fn send_block(&mut self, info: &BlockInfo) -> Result<(), CliError> {
        let Ok(block) =
            BlockReader::open(&info.dir).map_err(|why| self.report(&info.dir, "skipped", &why))
        else {
            return Ok(());
        };

        let mut next_ms = info.min_time;
        while let start_ms = next_ms.max(self.retention.oldest_ms(wall_ms()))
            && start_ms < info.max_time
        {
            // What lies in the future is sent at once, for the broker to refuse.
            let is_ahead = start_ms > wall_ms() + TIME_AHEAD_MAX_MS;
            next_ms = if is_ahead {
                info.max_time
            } else {
                info.max_time.min((start_ms / SLICE_MS + 1) * SLICE_MS)
            };
            let slice = format!("{} {next_ms}", info.ulid);
            if self.stored_slices.contains(&slice) {
                self.resumed_samples += info.samples_from(start_ms) - info.samples_from(next_ms);
                continue;
            }

            let (messages, queued) = sync_channel(2);
            let client = self.client;
            let times = start_ms..=next_ms - 1;
            let compares = !self.conflicts.is_refused && upload::may_have_samples(client, &times);
            let refusals = std::thread::scope(|scope| {
                let uploader = scope.spawn(|| upload::upload(client, queued, compares));
                self.read_slice(&info.dir, &block, &times, &messages);
                drop(messages);
                uploader.join().expect("the upload does not panic")
            })?;

            self.refused_samples += refusals.samples;
            // A slice with conflicts is sent again by the next attempt, which would not report them otherwise.
            let has_conflicts = refusals.conflicts.count > 0;
            self.conflicts.add(refusals.conflicts);
            match refusals.first {
                Some(why) => {
                    draw("");
                    complain(&foreign::line(&format!("block {}: {why}", info.ulid)));
                }
                None if has_conflicts || self.damaged_blocks.contains(&info.dir) => {}
                // Without the note, the slice is only sent again.
                None => drop(self.note_stored(&(slice + "\n"))),
            }
        }
        Ok(())
    }

    /// Returns `None` if it has stopped early, which is reported here or by the upload.
    fn read_slice(
        &mut self,
        dir: &Path,
        block: &BlockReader,
        times: &RangeInclusive<i64>,
        messages: &SyncSender<Vec<u8>>,
    ) -> Option<()> {
        const UNBOUNDED: &str = "the builder has no limit";
        let mut out = MessageBuilder::new(usize::MAX);
        let mut floats = Vec::new();
        for &offset in &block.series_offsets {
            let series = block
                .series(offset, times)
                .map_err(|why| self.report(dir, "skipped a part of", &why))
                .ok()?;
            let bound = self
                .retention
                .is_prometheus_3
                .then(|| third_version_bound(&series.labels))
                .flatten();
            let labels = Vec::from_iter(series.labels.iter().map(|label| match &bound {
                Some(LogLabel { name, value }) if name == label.name => {
                    WrittenLabel { value, ..*label }
                }
                _ => *label,
            }));
            for position in &series.chunks {
                match block.chunk(*position, times, offset) {
                    Ok(samples) => {
                        self.sent_samples += samples.floats.len() + samples.histograms.len();
                        floats.extend(samples.floats);
                        out.add_histograms(&labels, &samples.histograms).expect(UNBOUNDED);
                    }
                    Err(why) if why.kind() == io::ErrorKind::Unsupported => {
                        self.skipped_chunks += 1;
                    }
                    Err(why) => self.report(dir, "skipped the unreadable chunks of", &why),
                }
                if floats.len() >= SERIES_SAMPLES_MAX
                    || !floats.is_empty() && Some(position) == series.chunks.last()
                {
                    out.add(&labels, &floats).expect(UNBOUNDED);
                    floats.clear();
                }
                out.take_full()
                    .into_iter()
                    .try_for_each(|message| self.queue(message, messages))?;
            }
        }
        out.finish().into_iter().try_for_each(|message| self.queue(message, messages))
    }

    fn queue(&self, message: Vec<u8>, messages: &SyncSender<Vec<u8>>) -> Option<()> {
        let done = self.sent_samples as f64 + self.resumed_samples;
        draw(&format!(
            "{} {:.1} of {:.1} million samples",
            bar(done / self.expected_samples),
            done / 1e6,
            self.expected_samples / 1e6
        ));
        messages.send(message).ok()
    }

    /// A file that stayed would make the next import skip what it names.
    fn forget_progress(&self) {
        match fs::remove_file(&self.resume_path) {
            Err(why) if why.kind() != io::ErrorKind::NotFound => complain(&format!(
                "warning: cannot remove {}, so the next import needs --restart: {why}",
                self.resume_path.display()
            )),
            _ => {}
        }
    }

    fn note_stored(&self, line: &str) -> io::Result<()> {
        self.resume_path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::File::options()
            .append(true)
            .create(true)
            .open(&self.resume_path)?
            .write_all(line.as_bytes())
    }

    fn report(&mut self, dir: &Path, action: &str, why: &io::Error) {
        if self.damaged_blocks.insert(dir.to_owned()) {
            draw("");
            complain(&foreign::line(&format!("{action} block {}: {why}", dir.display())));
        }
    }

    fn finish(self) -> Result<(), CliError> {
        let Self { sent_samples, refused_samples, .. } = self;
        if let Some(why) = &self.conflicts.doubt {
            complain(&foreign::line(&format!(
                "warning: not all samples could be compared with the stored ones: {why}"
            )));
        }
        if refused_samples > 0 || !self.damaged_blocks.is_empty() {
            return Err(CliError::Unsuccessful(format!(
                "the import is incomplete (samples sent: {sent_samples}, rejected: {refused_samples}; damaged blocks: {}); the same command retries what is missing",
                self.damaged_blocks.len()
            )));
        }
        self.forget_progress();
        if let Some(example) = &self.conflicts.example {
            return Err(CliError::Unsuccessful(foreign::line(&format!(
                "{} of {sent_samples} samples were ignored, because their times have other values already; for example, {example}. To replace samples, use `strobe series delete` and `strobe series clean`, and import again",
                self.conflicts.count
            )).into_owned()));
        }
        print(&format!("Imported {sent_samples} samples."));
        if self.skipped_chunks > 0 {
            print("Chunks in an unknown encoding were left out.");
        }
        Ok(())
    }
}

/// Returns `le` or `quantile` as Prometheus 3 scrapes it, so that history from version 2 continues in today's series.
fn third_version_bound(labels: &[WrittenLabel<'_>]) -> Option<LogLabel> {
    let value =
        |name: &str| labels.iter().find(|label| label.name == name).map(|label| label.value);

    // A block has no types. A recording rule keeps the `le` of its buckets, but writes its own `quantile`.
    let name = match value("__name__")? {
        metric if metric.ends_with("_bucket") || metric.contains(':') => "le",
        _ => "quantile",
    };
    Some(LogLabel::new(name, normalized_bound(value(name)?)?))
}

const SLICE_MS: i64 = 6 * 3_600_000;
const SERIES_SAMPLES_MAX: usize = 30_000;
