//! `strobe archive`.

pub(crate) mod download;

use crate::ask::{BrokerTarget, call};
use crate::error::CliError;
use crate::output::{self, table};
use crate::plan::format_bytes;
use crate::settings::LoadedSettings;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use strobe_broker::BucketStatus;
use strobe_broker::api::moment;
use strobe_broker::archive_restore::ArchiveFolders;
use strobe_bucket::{ArchiveTarget, FolderId, FolderSummary};

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ArchiveCommand {
    /// Show how current a running broker's archive is; exit code 1 if it needs attention.
    Status(BrokerTarget),
    /// Upload now, and wait until that is done.
    Sync(BrokerTarget),
    /// Let a restored broker upload, into a new folder.
    Resume(BrokerTarget),
    /// List the folders of an archive, one for each state directory that has written to it.
    List(NamedArchive),
    /// Permanently delete the folder of a broker that no longer exists.
    Forget {
        #[command(flatten)]
        archive: NamedArchive,
        /// The folder, as shown by `strobe archive list`.
        #[arg(long)]
        id: FolderId,
        /// Delete it even if it was written to within the last day.
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct NamedArchive {
    /// s3://BUCKET/PREFIX or a directory [default: broker.archive].
    archive: Option<String>,
    /// The configuration file.
    #[arg(long, value_name = "FILE", env = "STROBE_CONFIG")]
    config: Option<PathBuf>,
    #[command(flatten)]
    bucket: BucketArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct BucketArgs {
    /// URL of the S3 server, if it is not AWS.
    #[arg(long, value_name = "URL")]
    archive_endpoint: Option<String>,
    /// The bucket's region [default: AWS_REGION, or us-east-1].
    #[arg(long, value_name = "REGION")]
    archive_region: Option<String>,
    /// Put the bucket's name into the path: true, false or auto.
    #[arg(long, value_name = "WHEN")]
    archive_path_style: Option<String>,
    /// S3 keys, in the format of ~/.aws/credentials [default: AWS's environment variables].
    #[arg(long, value_name = "FILE")]
    archive_credentials_file: Option<String>,
    /// Ask EC2's instance metadata service for S3 keys.
    #[arg(long)]
    archive_instance_metadata: bool,
}

pub(crate) fn run(command: &ArchiveCommand) -> Result<ExitCode, CliError> {
    output::print(&match command {
        ArchiveCommand::Status(broker) => return Ok(show(&ask(broker, "GET", "")?)),
        ArchiveCommand::Sync(broker) => return Ok(show(&await_round(broker, "/sync")?)),
        ArchiveCommand::Resume(broker) => return Ok(show(&await_round(broker, "/resume")?)),
        ArchiveCommand::List(archive) => {
            match archive.open()?.folders().map_err(CliError::library)?.as_slice() {
                [] => return Err(CliError::usage(NO_ARCHIVE)),
                folders => folder_table(folders),
            }
        }
        ArchiveCommand::Forget { archive, id, force } => forget(&archive.open()?, *id, *force)?,
    });
    Ok(ExitCode::SUCCESS)
}

impl NamedArchive {
    fn open(&self) -> Result<ArchiveTarget, CliError> {
        LoadedSettings::load(
            self.config.as_deref(),
            &self.bucket.overrides(self.archive.as_deref()),
        )?
        .archive()
    }
}

impl BucketArgs {
    /// Returns the flags as [`LoadedSettings::load`] takes them.
    pub(crate) fn overrides(&self, archive: Option<&str>) -> Vec<String> {
        let values = [
            ("", archive),
            ("_endpoint", self.archive_endpoint.as_deref()),
            ("_region", self.archive_region.as_deref()),
            ("_path_style", self.archive_path_style.as_deref()),
            ("_credentials_file", self.archive_credentials_file.as_deref()),
            ("_instance_metadata", self.archive_instance_metadata.then_some("true")),
        ];
        values
            .into_iter()
            .filter_map(|(key, value)| Some(format!("--broker.archive{key}={}", value?)))
            .collect()
    }
}

/// Waits for a new snapshot, if the broker uploads any.
pub(crate) fn sync_if_uploading(broker: &BrokerTarget) -> Result<(), CliError> {
    let Some(before) = ask(broker, "GET", "").ok().filter(|it| !it.is_paused) else {
        return Ok(());
    };
    let after = await_round(broker, "/sync")?;
    let is_new = after.newest_ms != before.newest_ms && after.rounds_ended > before.rounds_begun;
    after.problem.filter(|_| !is_new).map_or(Ok(()), |why| Err(CliError::Unsuccessful(why)))
}

fn ask(broker: &BrokerTarget, method: &str, action: &str) -> Result<BucketStatus, CliError> {
    serde_json::from_str(&call(broker, method, &format!("/api/strobe/v1/archive{action}"), "")?)
        .map_err(CliError::from)
}

/// A round that is running already may lack the newest data, so this waits for the one after it, unless it fails.
#[expect(clippy::disallowed_methods, reason = "it polls the broker")]
fn await_round(broker: &BrokerTarget, action: &str) -> Result<BucketStatus, CliError> {
    let before = ask(broker, "POST", action)?;
    let begun = before.rounds_begun;
    loop {
        std::thread::sleep(POLL_EVERY);
        match ask(broker, "GET", "")? {
            status if status.rounds_ended > begun => return Ok(status),
            status if status.problem.is_some() && status.rounds_ended > before.rounds_ended => {
                return Ok(status);
            }
            status if status.rounds_begun < begun => {
                return Err(CliError::Unsuccessful(
                    "the broker has restarted; try again".to_owned(),
                ));
            }
            _ => {}
        }
    }
}

fn show(status: &BucketStatus) -> ExitCode {
    let BucketStatus { url, folder, lag_s, .. } = status;
    output::print(&match status.newest_ms {
        None => format!("{url} has no snapshot of this broker yet."),
        Some(ms) if status.stored_bytes == 0 => {
            format!("{url} has not been read yet. The last upload was at {}.", moment(ms))
        }
        Some(ms) if status.problem.is_some() || status.needs_other_folder => {
            format!("{url}, folder {folder}, has a snapshot from {} ({lag_s} s ago).", moment(ms))
        }
        Some(ms) => format!(
            "{url}, folder {folder}, has all data acknowledged before {} ({lag_s} s ago).",
            moment(ms)
        ),
    });
    if status.needs_other_folder {
        output::print("That snapshot still needs the folder that this broker was restored from.");
    }
    if status.stored_bytes > 0 {
        let [stored, evicted] =
            [status.stored_bytes, status.evicted_bytes].map(|bytes| format_bytes(bytes as f64));
        output::print(&format!(
            "It holds {stored}. {evicted} of the history is only in the archive."
        ));
    }
    status.trouble().inspect(output::complain).map_or(ExitCode::SUCCESS, |_| ExitCode::FAILURE)
}

fn folder_table(folders: &[FolderSummary]) -> String {
    let states = ArchiveFolders::of(folders);
    let row = |FolderSummary { id, snapshot }: &FolderSummary| {
        let Some(snapshot) = snapshot else {
            return vec![id.to_string(), "no intact snapshot".to_owned()];
        };
        let text = |pointer: &str| {
            snapshot.origin.pointer(pointer).and_then(|it| it.as_str()).unwrap_or("-").to_owned()
        };
        let broker = snapshot
            .origin
            .pointer("/cluster/broker")
            .map_or_else(|| "-".to_owned(), ToString::to_string);
        let source = format!("{}:{}", text("/host"), text("/dir"));
        vec![
            id.to_string(),
            moment(snapshot.made_ms),
            format_bytes(snapshot.bytes() as f64),
            source,
            broker,
            text("/cluster/cluster"),
            states.state_of(*id),
        ]
    };
    table(
        &["ID", "AS OF", "SIZE", "FROM", "BROKER", "CLUSTER", "STATE"],
        &Vec::from_iter(folders.iter().map(row)),
    )
}

fn forget(target: &ArchiveTarget, id: FolderId, force: bool) -> Result<String, CliError> {
    let folders = target.folders().map_err(CliError::library)?;
    let folder = folders
        .iter()
        .find(|it| it.id == id)
        .ok_or_else(|| CliError::usage(format!("the archive has no folder {id}")))?;
    if let Some(successor) = folders
        .iter()
        .find(|it| it.id != id && it.snapshot.as_ref().is_some_and(|it| it.homes().contains(&id)))
    {
        return Err(CliError::usage(format!(
            "the broker of folder {} is still copying history from {id}; try again later",
            successor.id
        )));
    }
    let now_ms = strobe_agent::clock::wall_ns() / 1_000_000;
    if !force && folder.snapshot.as_ref().is_none_or(|it| it.made_ms > now_ms - DAY_MS) {
        return Err(CliError::usage(format!(
            "{id} may be in use, and may have the only copy of its history; add --force only if its broker is gone, and each broker that was restored from it has run `strobe archive resume`"
        )));
    }
    let bytes = target.remove_folder(id).map_err(CliError::library)?;
    Ok(format!("Deleted folder {id} ({}).", format_bytes(bytes as f64)))
}

const POLL_EVERY: Duration = Duration::from_millis(200);
const DAY_MS: i64 = 86_400_000;
const NO_ARCHIVE: &str = "there is no archive at this address; check the prefix";
