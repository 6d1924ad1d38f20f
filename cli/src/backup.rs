//! `strobe backup` and `strobe restore`.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::encryption::KeyFileArgs;
use std::path::PathBuf;
use strobe_broker::api::moment;
use strobe_broker::backup;

/// Where to, or what to check.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct BackupArgs {
    /// A folder that is empty or not there yet; on the state directory's disk it takes no space at first.
    #[arg(value_name = "FOLDER", required = true)]
    to: Option<PathBuf>,
    /// State directory of the running broker (or `strobe up`).
    #[arg(long, value_name = "PATH", env = "STROBE_DIR")]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    act: Option<BackupCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum BackupCommand {
    /// Read every byte of a backup; says what is in it, or what is wrong.
    Check {
        /// The backup.
        #[arg(value_name = "FOLDER")]
        from: PathBuf,
        #[command(flatten)]
        keys: KeyFileArgs,
    },
}

/// From where, and where to.
#[derive(Debug, clap::Args)]
pub(crate) struct RestoreArgs {
    /// The backup.
    #[arg(value_name = "FOLDER")]
    from: PathBuf,
    /// The state directory to be: empty, or not there yet.
    #[arg(long, value_name = "PATH")]
    dir: PathBuf,
    /// Where others will reach this broker, HOST:PORT, if it was in a cluster [default: where they did].
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "alone")]
    address: Option<String>,
    /// Without its cluster: to join the one that was restored from another broker's backup, with its part of the history.
    #[arg(long)]
    alone: bool,
    #[command(flatten)]
    keys: KeyFileArgs,
}

/// Makes or checks a backup. Returns the text to print.
pub(crate) fn run(args: &BackupArgs) -> Result<String, String> {
    if let Some(BackupCommand::Check { from, keys }) = &args.act {
        keys.unlock(from)?;
        let manifest = backup::check(from).map_err(|why| why.to_string())?;
        return Ok(format!("{} files, all intact: {}", manifest.files.len(), describe(&manifest)));
    }

    // The broker writes the backup, and its working directory is not ours.
    let to = args.to.as_ref().ok_or("name a folder for it")?;
    let to = std::path::absolute(to).map_err(|why| format!("{}: {why}", to.display()))?;
    let broker = BrokerTarget::of_dir(args.dir.clone());
    let to = percent_encode(&to.display().to_string());
    call(&broker, "POST", "/api/strobe/v1/backup", &format!("to={to}"))
}

/// Restores a backup. Returns the text to print, which says what to do next.
pub(crate) fn restore(args: &RestoreArgs) -> Result<String, String> {
    let RestoreArgs { from, dir, address, alone, keys } = args;
    keys.unlock(from)?;
    let restored = match alone {
        true => backup::restore_alone(from, dir),
        false => backup::restore(from, dir, address.as_deref()),
    };
    let manifest = restored.map_err(|why| why.to_string())?;

    let next_step = match &manifest.cluster {
        _ if *alone => "Start it with this --dir, then `strobe cluster join` at it.".to_owned(),
        None => "Start it with this --dir.".to_owned(),
        Some(membership) => format!(
            "Start it with this --dir and where it listened ({}). It is a cluster of its own now, with all that was \
             agreed on: stop what is left of the old one first. Others join it with empty directories, or from backups \
             of their own that were restored with --alone.",
            address.as_ref().unwrap_or(&membership.address)
        ),
    };

    // A restored broker does not write to the old one's Redis by itself. The URL is kept for the operator.
    let former = dir.join(backup::FORMER_SHARED);
    let redis = if former.exists() {
        format!(
            " The Redis of the old broker is left alone; if this one is to go on in its place, `strobe cluster share \
             URL` gives it to it (the URL is in {}).",
            former.display()
        )
    } else {
        String::new()
    };
    let alerts =
        "If it has an alertmanager.yml, it sends no notifications until `strobe alerts resume`.";
    Ok(format!(
        "{} is restored, {}. {next_step}{redis} {alerts}",
        dir.display(),
        describe(&manifest)
    ))
}

fn describe(manifest: &backup::BackupManifest) -> String {
    let membership = manifest.cluster.as_ref();
    let whose = membership.map_or_else(
        || "a broker by itself".to_owned(),
        |membership| format!("broker {} of cluster {}", membership.broker, membership.cluster),
    );
    format!("{whose}, as it was at {}", moment(manifest.made_ms))
}
