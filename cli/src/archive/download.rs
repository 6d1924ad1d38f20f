//! The first half of `strobe restore` from an archive: fetches a snapshot into the new state directory.

use super::{BucketArgs, NO_ARCHIVE, NamedArchive, folder_table};
use crate::encryption::KeyFileArgs;
use crate::output;
use crate::plan::format_bytes;
use crate::progress::{bar, draw};
use crate::series::parse_time;
use std::error::Error;
use std::path::{Path, PathBuf};
use strobe_broker::archive_restore::{
    ArchiveFolders, BrokerPlace, DownloadedSnapshot, SnapshotDownload,
};
use strobe_bucket::{ArchiveTarget, DownloadReport, FolderId};

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "From an archive")]
pub(crate) struct DownloadArgs {
    /// The broker's folder; see `strobe archive list` [default: the current one of this machine and directory].
    #[arg(long)]
    id: Option<FolderId>,
    /// Take the last snapshot up to this time: RFC 3339 or Unix seconds.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<i64>,
    /// Leave the history in the archive, from where queries read it.
    #[arg(long)]
    pub(crate) on_demand: bool,
    /// Restore the rest even if segments are missing or damaged.
    #[arg(long)]
    allow_damage: bool,
    /// A configuration file with the archive's settings.
    #[arg(long, value_name = "FILE", env = "STROBE_CONFIG")]
    config: Option<PathBuf>,
    #[command(flatten)]
    bucket: BucketArgs,
}

impl DownloadArgs {
    /// Returns whether `from` is meant as an archive, and not as a backup.
    pub(crate) fn is_archive(&self, from: &Path) -> bool {
        let mut entries = std::fs::read_dir(from).into_iter().flatten().flatten();
        let has_flag =
            self.id.is_some() || self.at.is_some() || self.on_demand || self.allow_damage;
        has_flag
            || from.join("snapshots").is_dir()
            || from.to_string_lossy().contains("://")
            || entries.any(|it| it.path().join("snapshots").is_dir())
    }

    pub(crate) fn run(
        &self,
        from: &Path,
        dir: &Path,
        keys: &KeyFileArgs,
    ) -> Result<DownloadedSnapshot, Box<dyn Error>> {
        strobe_wire::program::log_to_stderr("strobe", log::LevelFilter::Warn);
        if from.join("snapshots").is_dir() {
            return Err("this is one folder of an archive; specify the directory above it, and the folder with --id".into());
        }
        let archive = Some(from.to_string_lossy().into_owned());
        let target =
            &NamedArchive { archive, config: self.config.clone(), bucket: self.bucket.clone() }
                .open()?;
        let folder = self.id.map_or_else(|| own_folder(target, dir), Ok)?;

        // Times are shown in whole seconds.
        let at_ms = self.at.map(|ms| ms + 999);
        let download =
            SnapshotDownload { target, folder, at_ms, dir, is_on_demand: self.on_demand };
        let unlock = |to: &Path| {
            keys.unlock(to).map_err(|why| {
                why.to_string().replace(&*to.to_string_lossy(), &from.to_string_lossy())
            })
        };
        let downloaded = download.run(&unlock, &|report| draw(&progress_bar(report)));
        draw("");

        let downloaded = downloaded?;
        downloaded.damage.iter().for_each(output::complain);
        if !downloaded.damage.is_empty() && !self.allow_damage {
            return Err("the archive is damaged; --allow-damage restores the rest".into());
        }
        Ok(downloaded)
    }
}

fn own_folder(target: &ArchiveTarget, dir: &Path) -> Result<FolderId, Box<dyn Error>> {
    match target.folders()?.as_slice() {
        [] => Err(NO_ARCHIVE.into()),
        [only] => Ok(only.id),
        several => ArchiveFolders::of(several).choose(&BrokerPlace::of(dir)?).map_err(|_| {
            output::print(&folder_table(several));
            "the archive has several folders; choose one with --id".into()
        }),
    }
}

fn progress_bar(report: &DownloadReport) -> String {
    let [done, total] = [report.done_bytes, report.total_bytes].map(|bytes| bytes as f64);
    format!("{} {} of {}", bar(done / total), format_bytes(done), format_bytes(total))
}
