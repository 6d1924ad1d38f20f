//! The logs under test: a private copy of the files, and their entries as the agent decodes them.

use super::fresh_ids::replace_ids;
use super::words::{ONCE_ADDRESS, ONCE_WORD};
use crate::run;
use std::fs::{self, File};
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;
use strobe_log_pipeline::{
    DecodedEntry, DecoderState, FileDecoder, PipelineConfig, PipelineOptions, ReadTimes,
};

pub(super) struct LogCorpus {
    /// Holds the copy, and nothing else.
    pub(super) dir: PathBuf,
    pub(super) files: Vec<CorpusFile>,
    pub(super) file_bytes: u64,
    /// The size of all entries' text, before invalid UTF-8 is replaced.
    pub(super) text_bytes: u64,
    sources_seen: usize,
}

pub(super) struct CorpusFile {
    /// Its path within the folder.
    pub(super) name: PathBuf,
    pub(super) entries: Vec<CorpusEntry>,
}

/// A line, or a record of several lines.
pub(super) struct CorpusEntry {
    pub(super) time_ns: i64,
    pub(super) text: String,
}

impl LogCorpus {
    /// Copies the logs in `source` to `dir`, `repeat` times.
    pub(super) fn read(source: &Path, dir: PathBuf, repeat: u32) -> io::Result<Self> {
        let options = PipelineOptions { zone: Some("UTC".into()), ..PipelineOptions::default() };
        let config = Arc::new(PipelineConfig::new(&options).map_err(Error::other)?);
        let mut corpus =
            Self { dir, files: Vec::new(), file_bytes: 0, text_bytes: 0, sources_seen: 0 };

        let mut pending = vec![source.to_owned()];
        while let Some(path) = pending.pop() {
            let name = path.strip_prefix(source).map_err(Error::other)?;
            let added = if path.is_dir() && (path == source || !path.is_symlink()) {
                list(&path).map(|paths| pending.extend(paths))
            } else if path == source {
                Err(Error::other("not a folder"))
            } else {
                (0..repeat).try_for_each(|copy| corpus.add_file(&path, name, copy, &config))
            };
            added.map_err(|why| Error::other(format!("{}: {why}", path.display())))?;
        }

        corpus.files.sort_by(|a, b| a.name.cmp(&b.name));
        if corpus.files.is_empty() {
            return Err(Error::other(format!(
                "{} has no uncompressed log files",
                source.display()
            )));
        }
        Ok(corpus)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &CorpusEntry> {
        self.files.iter().flat_map(|file| &file.entries)
    }

    pub(super) fn entry_count(&self) -> u64 {
        self.files.iter().map(|file| file.entries.len() as u64).sum()
    }

    /// Returns the text of up to `count` entries, evenly spread.
    pub(super) fn sample(&self, count: usize) -> Vec<&str> {
        let step = self.entries().count().div_ceil(count);
        self.entries().step_by(step).map(|entry| entry.text.as_str()).collect()
    }

    /// Copies the files into a new folder.
    pub(super) fn copy_to(&self, dir: &Path) -> io::Result<()> {
        self.files.iter().try_for_each(|file| {
            let path = self.dir.join(&file.name);
            write_copy(&path, &dir.join(&file.name), &fs::read(&path)?)
        })
    }

    fn add_file(
        &mut self,
        path: &Path,
        name: &Path,
        copy: u32,
        config: &Arc<PipelineConfig>,
    ) -> io::Result<()> {
        let is_document = path.extension().is_some_and(|ending| ending == "md" || ending == "tsv");
        if is_document || !path.is_file() {
            return Ok(());
        }
        let mut bytes = fs::read(path)?;
        if copy > 0 {
            replace_ids(&mut bytes, copy);
        } else if self.sources_seen.is_multiple_of(RARE_LINE_EVERY_FILES) {
            // Whatever else is rare in the files is in every copy of them.
            bytes.extend(format!("peer={ONCE_ADDRESS} state={ONCE_WORD}\n").bytes());
        }
        self.sources_seen += usize::from(copy == 0);
        let modified = path.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        let times = ReadTimes {
            now_ns: run::wall_us().cast_signed() * 1000,
            modified_ns: modified.as_nanos().try_into().unwrap_or(0),
            is_live: false,
        };

        let mut entries = Vec::new();
        let mut emit = |decoded: DecodedEntry<'_>| {
            let entry = decoded.placed.entry;
            self.text_bytes += entry.text.len() as u64;
            let text = String::from_utf8_lossy(entry.text).into_owned();
            entries.push(CorpusEntry { time_ns: entry.time_ns, text });
        };
        let mut decoder = FileDecoder::new(Arc::clone(config), DecoderState::default());
        decoder.push(&bytes, times, &mut emit);
        decoder.flush_line(times, &mut emit);
        decoder.flush_record(&mut emit);
        if entries.is_empty() {
            return Ok(());
        }

        // The agent treats some endings as rotated files. All are read if they end in `.log`.
        let name = Path::new(&copy.to_string()).join(name.with_added_extension("log"));
        write_copy(path, &self.dir.join(&name), &bytes)?;
        self.file_bytes += bytes.len() as u64;
        self.files.push(CorpusFile { name, entries });
        Ok(())
    }
}

/// Returns the visible entries of a folder, in reverse order.
fn list(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if !entry.file_name().as_encoded_bytes().starts_with(b".") {
            paths.push(entry.path());
        }
    }
    paths.sort_by(|a, b| b.cmp(a));
    Ok(paths)
}

/// Keeps the modification time, from which timestamps without a year or a date are completed.
fn write_copy(from: &Path, to: &Path, bytes: &[u8]) -> io::Result<()> {
    fs::create_dir_all(to.parent().unwrap_or(to))?;
    fs::write(to, bytes)?;
    File::open(to)?.set_modified(from.metadata()?.modified()?)
}

const RARE_LINE_EVERY_FILES: usize = 40;
