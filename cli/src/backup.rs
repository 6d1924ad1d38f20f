//! `strobe backup` and `strobe restore`.

use crate::archive::download::DownloadArgs;
use crate::ask::{BrokerTarget, call, percent_encode};
use crate::encryption::KeyFileArgs;
use crate::error::CliError;
use std::path::PathBuf;
use strobe_broker::api::moment;
use strobe_broker::backup::{self, RestoreMode};

/// Where to, or what to check.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct BackupArgs {
    /// Destination: an empty or new directory. On the same file system as the state directory, the backup initially
    /// takes no extra space.
    #[arg(value_name = "DIRECTORY", required = true)]
    to: Option<PathBuf>,
    /// State directory of the running broker (or `strobe up`).
    #[arg(long, value_name = "PATH", env = "STROBE_DIR")]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    act: Option<BackupCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum BackupCommand {
    /// Verify every byte of a backup, and report its contents or any errors.
    Check {
        /// The backup directory.
        #[arg(value_name = "DIRECTORY")]
        from: PathBuf,
        #[command(flatten)]
        keys: KeyFileArgs,
    },
}

/// From where, and where to.
#[derive(Debug, clap::Args)]
pub(crate) struct RestoreArgs {
    /// A backup directory, or an archive: s3://BUCKET/PREFIX or a directory.
    #[arg(value_name = "DIRECTORY")]
    from: PathBuf,
    /// State directory to restore into; must be empty or not exist.
    #[arg(long, value_name = "PATH")]
    dir: PathBuf,
    /// Advertised address of this broker, if it was in a cluster [default: its previous address].
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "alone")]
    address: Option<String>,
    /// Restore without cluster membership, so that this broker can join, with its share of the history, a cluster
    /// restored from another broker's backup.
    #[arg(long)]
    alone: bool,
    /// Take the original's place: at its next start the broker forms its cluster again with the other restored ones,
    /// uploads and notifies. Without this, the restore is safe to rehearse.
    #[arg(long, conflicts_with_all = ["alone", "address"])]
    replace: bool,
    #[command(flatten)]
    keys: KeyFileArgs,
    #[command(flatten)]
    download: DownloadArgs,
}

/// Makes or checks a backup. Returns the text to print.
pub(crate) fn run(args: &BackupArgs) -> Result<String, CliError> {
    if let Some(BackupCommand::Check { from, keys }) = &args.act {
        keys.unlock(from)?;
        let manifest = backup::check(from).map_err(CliError::library)?;
        let count = manifest.files.len();
        return Ok(match backup::describe_gaps(from) {
            Some(gaps) => format!("{count} files, none damaged: {}. {gaps}", describe(&manifest)),
            None => format!("{count} files, all intact: {}", describe(&manifest)),
        });
    }

    // The broker writes the backup, and its working directory is not ours.
    let to = args
        .to
        .as_ref()
        .ok_or_else(|| CliError::usage("specify a destination directory for the backup"))?;
    let to = std::path::absolute(to).map_err(CliError::input(to.display()))?;
    let broker = BrokerTarget::of_dir(args.dir.clone());
    let to = percent_encode(&to.display().to_string());
    call(&broker, "POST", "/api/strobe/v1/backup", &format!("to={to}"))
}

/// Restores a backup. Returns the text to print, which says what to do next.
pub(crate) fn restore(args: &RestoreArgs) -> Result<String, CliError> {
    let RestoreArgs { from, dir, address, alone, replace, keys, download } = args;
    let mode = match (replace, alone) {
        (true, _) => RestoreMode::Replacement,
        (_, true) => RestoreMode::Alone,
        _ => RestoreMode::Held(address.as_deref()),
    };
    let is_archive = download.is_archive(from);
    let restored = if is_archive {
        download
            .run(from, dir, keys)
            .map_err(|why| CliError::library(why.to_string()))?
            .restore(dir, mode)
    } else {
        keys.unlock(from)?;
        backup::restore_as(from, dir, mode)
    };
    let manifest = restored.map_err(CliError::library)?;

    let next_step = match &manifest.cluster {
        Some(membership) if *replace => format!(
            "Start the broker with this --dir and its listen address ({}). It waits for a majority of the restored \
             brokers, and forms the cluster with them.",
            membership.address
        ),
        Some(_) if *alone => {
            "Start the broker with this --dir, then run `strobe cluster join` on it. Nothing \
             expires until it has joined."
                .to_owned()
        }
        None if *alone => {
            "Start the broker with this --dir, then run `strobe cluster join` on it.".to_owned()
        }
        None => "Start the broker with this --dir.".to_owned(),
        Some(membership) => format!(
            "Start the broker with this --dir and its listen address ({}). It is now a new single-broker \
             cluster with all the replicated state. Unless this is a rehearsal, stop any remaining brokers of the old cluster first. \
             Other brokers can join with empty state directories, or from their own backups restored with \
             --alone.",
            address.as_ref().unwrap_or(&membership.address)
        ),
    };

    // A restored broker does not write to the old one's Redis by itself. The URL is kept for the operator.
    let former = dir.join(backup::FORMER_SHARED);
    let redis = if former.exists() {
        format!(
            " The old broker's Redis is not used; if this broker replaces the old one, attach it with \
             `strobe cluster share URL` (the URL is in {}).",
            former.display()
        )
    } else {
        String::new()
    };
    let history = if download.on_demand { " It needs --archive to read its history." } else { "" };
    let uploads = if is_archive && !replace {
        " It uploads nothing until you run `strobe archive resume`."
    } else {
        ""
    };
    let alerts = match replace {
        true => "",
        false => " If it sent notifications, they are paused until you run `strobe alerts resume`.",
    };
    let gaps = backup::describe_gaps(dir).map(|text| text + " ").unwrap_or_default();
    Ok(format!(
        "Restored {} ({}). {gaps}{next_step}{history}{uploads}{redis}{alerts}",
        dir.display(),
        describe(&manifest)
    ))
}

fn describe(manifest: &backup::BackupManifest) -> String {
    let membership = manifest.cluster.as_ref();
    let whose = membership.map_or_else(
        || "standalone broker".to_owned(),
        |membership| format!("broker {} of cluster {}", membership.broker, membership.cluster),
    );
    format!("{whose}, as of {}", moment(manifest.made_ms))
}
