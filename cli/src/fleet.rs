//! The fleet's `strobe config` commands and `strobe host`. All of them ask a running
//! broker.

use crate::ask::{self, LocalBroker, percent_encode};
use crate::client::parse_answer;
use crate::config_edit;
use crate::error::CliError;
use crate::output::{self, table};
use crate::settings::check_fleet;
use clap::Subcommand;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use strobe_broker::answers::{
    BrokerRollout, ListedVersion, PublishedVersion, RolloutStatus, RunningSetting,
};
use strobe_log_pipeline::PipelineSet;
use strobe_wire::fleet_config::FleetConfig;
use strobe_wire::utc::moment;
use strobe_wire::{foreign, text_file};

#[derive(Debug, Subcommand)]
pub(crate) enum FleetConfigCommand {
    /// Print a version of the fleet configuration.
    Show {
        #[command(flatten)]
        to: LocalBroker,
        /// Version number [default: the active version].
        number: Option<u64>,
    },
    /// Preview what a configuration would change, on which hosts, and at what cost, without applying it.
    Try {
        #[command(flatten)]
        to: LocalBroker,
        /// The configuration file (TOML).
        file: PathBuf,
    },
    /// Apply a configuration as a new version: first to one canary host or broker, then to all.
    Apply {
        #[command(flatten)]
        to: LocalBroker,
        /// The configuration file (TOML).
        file: PathBuf,
        /// Reason for the change, shown in the history.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// The version that this change is based on; the change is rejected if another version is now active.
        #[arg(long, value_name = "NUMBER")]
        base: Option<u64>,
        #[command(flatten)]
        rollout: RolloutArgs,
    },
    /// Set one key in a new version, and keep all others.
    Set {
        #[command(flatten)]
        change: KeyChangeArgs,
        /// Its value: a text, or a TOML list such as '["a", "b"]'.
        value: String,
    },
    /// Remove one key in a new version, so that each host or broker uses its own value.
    Unset {
        #[command(flatten)]
        change: KeyChangeArgs,
    },
    /// List versions with their author, time, reason and outcome.
    History {
        #[command(flatten)]
        to: LocalBroker,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Show the differences between two versions [default: the active and the previous version].
    Diff {
        #[command(flatten)]
        to: LocalBroker,
        /// The old version.
        a: Option<u64>,
        /// The new version.
        b: Option<u64>,
    },
    /// Roll back to an earlier version, everywhere at once.
    Rollback {
        #[command(flatten)]
        to: LocalBroker,
        /// Version to roll back to [default: the previous version].
        number: Option<u64>,
        /// Reason for the rollback.
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Show the running broker's effective settings and their sources (default, file or fleet). For a host, run
    /// `strobe-agent doctor` there.
    Running {
        #[command(flatten)]
        to: LocalBroker,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Show which version is active or on trial, and which hosts or brokers are not running it.
    Status {
        #[command(flatten)]
        to: LocalBroker,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
}

/// How a new version is put in force.
#[derive(Debug, clap::Args)]
pub(crate) struct RolloutArgs {
    /// The canary: a host (instance or ID) or broker:NUMBER [default: one that is affected].
    #[arg(long, value_name = "WHO", conflicts_with = "now")]
    canary: Option<String>,
    /// Apply everywhere immediately, without a canary. A shortened retention then deletes at once, not after a day.
    #[arg(long)]
    now: bool,
    /// Do not wait for the canary trial to finish.
    #[arg(long)]
    no_wait: bool,
}

/// A change of one key.
#[derive(Debug, clap::Args)]
pub(crate) struct KeyChangeArgs {
    #[command(flatten)]
    to: LocalBroker,
    /// The key, such as broker.retention or 'host."web-1".agent.interval'.
    key: String,
    /// Reason for the change, shown in the history [default: the command].
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    rollout: RolloutArgs,
}

/// A question to a host.
#[derive(Debug, clap::Args)]
pub(crate) struct HostArgs {
    #[command(subcommand)]
    what: HostCommand,
}

#[derive(Debug, Subcommand)]
enum HostCommand {
    /// Top processes by CPU and memory.
    Top(HostTarget),
    /// Listening and connected sockets.
    Ss(HostTarget),
    /// Mounts and their disk usage.
    Mounts(HostTarget),
    /// The output of `strobe-agent doctor`.
    Doctor(HostTarget),
}

#[derive(Debug, clap::Args)]
struct HostTarget {
    #[command(flatten)]
    to: LocalBroker,
    /// The host's instance, or its ID as shown by `strobe hosts`.
    host: String,
}

/// `strobe host`.
pub(crate) fn host(args: &HostArgs) -> Result<String, CliError> {
    let (what, target) = match &args.what {
        HostCommand::Top(target) => ("top", target),
        HostCommand::Ss(target) => ("ss", target),
        HostCommand::Mounts(target) => ("mounts", target),
        HostCommand::Doctor(target) => ("doctor", target),
    };
    ask::ask_host(&target.to, what, &target.host)
}

/// `strobe config` of a fleet.
pub(crate) fn config(command: &FleetConfigCommand) -> Result<ExitCode, CliError> {
    let number =
        |name: &str, of: &Option<u64>| of.map_or(String::new(), |n| format!("{name}={n}&"));

    output::print(&match command {
        FleetConfigCommand::Show { to, number: of } => call(to, "show", &number("number", of))?,
        FleetConfigCommand::Diff { to, a, b } => {
            call(to, "diff", &(number("a", a) + &number("b", b)))?
        }
        FleetConfigCommand::Try { to, file } => {
            let text = read_checked(file)?;
            to.call_with_body("POST", &path("try"), "", &text)?
        }
        FleetConfigCommand::History { to, json: true } => call(to, "history", "")?,
        FleetConfigCommand::History { to, json: false } => format_history(&versions(to, "")?),
        FleetConfigCommand::Running { to, json: true } => call(to, "running", "")?,
        FleetConfigCommand::Running { to, json: false } => {
            format_running(&parse_answer::<Vec<_>>(&call(to, "running", "")?)?)
        }
        FleetConfigCommand::Status { to, json: true } => call(to, "status", "")?,
        FleetConfigCommand::Status { to, json: false } => {
            format_status(&parse_answer(&call(to, "status", "")?)?)
        }
        FleetConfigCommand::Rollback { to, number: of, reason } => {
            let reason = reason
                .as_deref()
                .map_or(String::new(), |r| format!("reason={}", percent_encode(r)));
            // A rollback is urgent, and goes ahead without a preview.
            if let Ok(Some(preview)) = retention_preview(to, *of) {
                output::print(&preview);
            }
            let response = to.call("POST", &path("rollback"), &(number("number", of) + &reason))?;
            let made = parse_answer::<PublishedVersion>(&response)?.number;
            format!("Version {made} is active.")
        }
        FleetConfigCommand::Apply { to, file, reason, base, rollout } => {
            return apply(to, &read_checked(file)?, reason, *base, rollout);
        }
        FleetConfigCommand::Set { change, value } => return change_key(change, Some(value)),
        FleetConfigCommand::Unset { change } => return change_key(change, None),
    });
    Ok(ExitCode::SUCCESS)
}

/// Returns what going back to a version would do, if it has another retention. The default is the one before the active one.
fn retention_preview(to: &LocalBroker, number: Option<u64>) -> Result<Option<String>, CliError> {
    let replaced = versions(to, "")?.into_iter().filter(|version| version.stage == "replaced");
    let previous = replaced.map(|version| version.number).max();
    let text = call(to, "show", &format!("number={}", number.or(previous).unwrap_or(0)))?;

    let retentions = |text: &str| {
        let mut values = FleetConfig::read(text).unwrap_or_default().of_brokers();
        values.retain(|(key, _)| key.contains("retention"));
        values
    };
    if retentions(&text) == retentions(&call(to, "show", "")?) {
        return Ok(None);
    }
    to.call_with_body("POST", &path("try"), "", &text).map(Some)
}

fn versions(to: &LocalBroker, query: &str) -> Result<Vec<ListedVersion>, CliError> {
    parse_answer(&call(to, "history", query)?)
}

/// Sets or removes a key of the active version.
fn change_key(change: &KeyChangeArgs, value: Option<&str>) -> Result<ExitCode, CliError> {
    let KeyChangeArgs { to, key, reason, rollout } = change;

    // The new version names this one as its base, so it cannot undo a change that is made meanwhile.
    let active = versions(to, "agreed=1")?.into_iter().find(|version| version.stage == "in force");
    let base = active.map_or(0, |version| version.number);
    let before = call(to, "show", &format!("number={base}"))?;

    let (text, verb) = match value {
        Some(value) => (config_edit::set(&before, key, value)?, "set"),
        None => (config_edit::unset(&before, key)?, "unset"),
    };
    check_text(&text)?;
    if text.trim_end() == before.trim_end() && !rollout.now {
        output::print(&format!("Version {base} has this value already."));
        return Ok(ExitCode::SUCCESS);
    }
    let reason = reason.clone().unwrap_or_else(|| format!("{verb} {key}"));
    apply(to, &text, &reason, Some(base), rollout)
}

fn apply(
    to: &LocalBroker,
    text: &str,
    reason: &str,
    base: Option<u64>,
    RolloutArgs { canary, now, no_wait }: &RolloutArgs,
) -> Result<ExitCode, CliError> {
    // A dry run comes first, so that the operator sees what is about to change.
    output::print(&to.call_with_body(
        "POST",
        &path("try"),
        if *now { "now=1" } else { "" },
        text,
    )?);

    let mut query = format!("reason={}", percent_encode(reason));
    if let Some(base) = base {
        query += &format!("&base={base}");
    }
    if let Some(canary) = canary {
        query += &format!("&canary={}", percent_encode(canary));
    }
    if *now {
        query += "&now=1";
    }

    let PublishedVersion { number, canary } =
        parse_answer(&to.call_with_body("POST", &path("apply"), &query, text)?)?;
    let Some(canary) = canary else {
        // Without a canary there is no trial to wait for.
        output::print(&format!("Version {number} is active."));
        return Ok(ExitCode::SUCCESS);
    };

    output::print(&format!("Version {number} is on trial on {}.", foreign::line(&canary)));
    if *no_wait {
        return Ok(ExitCode::SUCCESS);
    }
    wait_for_trial(to, number)
}

/// Polls the broker until the trial of version `number` has ended, and prints the outcome.
#[expect(clippy::disallowed_methods, reason = "a command that waits for a person")]
fn wait_for_trial(to: &LocalBroker, number: u64) -> Result<ExitCode, CliError> {
    let mut failures = 0;
    loop {
        std::thread::sleep(POLL_INTERVAL);
        let all = match versions(to, "") {
            Ok(all) => all,
            // The trial survives a restart of the broker, so keep asking for a while.
            Err(_) if failures < FAILURES_MAX => {
                failures += 1;
                continue;
            }
            Err(why) => return Err(why),
        };

        let version = all
            .iter()
            .find(|version| version.number == number)
            .ok_or_else(|| CliError::usage(format!("version {number} no longer exists")))?;
        let told = foreign::line(&version.told);
        match &*version.stage {
            "on trial" => {}
            "taken back" => {
                output::complain(&format!("version {number} was rolled back: {told}"));
                return Ok(ExitCode::FAILURE);
            }
            _ => {
                output::print(&format!("Version {number} is active: {told}."));
                return Ok(ExitCode::SUCCESS);
            }
        }
    }
}

fn read_checked(file: &Path) -> Result<String, CliError> {
    let text = text_file::read(file).map_err(CliError::input(file.display()))?;
    check_text(&text).map_err(CliError::input(file.display()))?;
    Ok(text)
}

/// Checks with the agent's own code: the broker does not know the names of collectors.
fn check_text(text: &str) -> Result<(), CliError> {
    let document = FleetConfig::read(text).map_err(CliError::library)?;
    check_fleet(&document)?;
    if !document.pipelines().is_empty() {
        PipelineSet::parse(text).map_err(CliError::library)?;
    }
    Ok(())
}

fn format_history(all: &[ListedVersion]) -> String {
    let rows: Vec<Vec<String>> = all.iter().map(version_row).collect();

    if rows.is_empty() {
        return "No versions yet: every host uses its local configuration.".to_owned();
    }
    table(&["VERSION", "CREATED", "BY", "LINES", "REASON", "STATE"], &rows)
}

fn version_row(version: &ListedVersion) -> Vec<String> {
    // The API's `told` is the outcome of the version's trial, in words.
    let ListedVersion { stage, told, added, removed, .. } = version;
    vec![
        version.number.to_string(),
        moment(version.at_ms),
        version.author.clone(),
        format!("+{added} -{removed}"),
        version.reason.clone(),
        if told.is_empty() { stage.to_string() } else { format!("{stage}: {told}") },
    ]
}

fn format_running(all: &[RunningSetting]) -> String {
    let row = |setting: &RunningSetting| {
        vec![setting.key.to_string(), setting.value.clone(), setting.from.clone()]
    };
    let rows: Vec<_> = all.iter().map(row).collect();
    table(&["KEY", "VALUE", "FROM"], &rows)
}

fn format_status(status: &RolloutStatus) -> String {
    let mut out = match status.in_force {
        0 => "No version is active: every host uses its local configuration.\n".to_owned(),
        version => format!("Version {version} is active.\n"),
    };
    if let Some(PublishedVersion { number, canary }) = &status.trial {
        let canary = foreign::line(canary.as_deref().unwrap_or_default());
        out += &format!("Version {number} is on trial on {canary}.\n");
    }
    if let Some(last) = status.last.as_ref().filter(|last| last.stage == "taken back") {
        out += &format!("Version {} was rolled back: {}\n", last.number, foreign::line(&last.told));
    }

    let mut rows = Vec::new();
    for BrokerRollout { id, version, locked, why, .. } in &status.brokers {
        rows.push(vec![format!("broker:{id}"), version.to_string(), locked.clone(), why.clone()]);
    }
    for host in &status.hosts {
        let runs = crate::host_table::configuration(host.configuration.as_ref());
        let running = host.configuration.clone().map(|status| status.running).unwrap_or_default();
        rows.push(vec![host.instance.clone(), runs, running.locked, running.why]);
    }
    out + &table(&["WHO", "RUNS", "LOCKED", "WHY NOT"], &rows)
}

fn call(to: &LocalBroker, what: &str, query: &str) -> Result<String, CliError> {
    to.call("GET", &path(what), query)
}

fn path(what: &str) -> String {
    format!("/api/strobe/v1/config/{what}")
}

const POLL_INTERVAL: Duration = Duration::from_millis(300);
const FAILURES_MAX: u32 = 200;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_a_table() {
        let all = serde_json::json!([{
                    "number": 2, "at_ms": 0, "author": "ann (uid 0)", "reason": "why", "stage": "taken back",
                    "told": "it fell", "added": 1, "removed": 0, "canary": "", "diff": "",
        }]);
        let text = format_history(&serde_json::from_value::<Vec<_>>(all).unwrap());
        assert!(text.contains("taken back: it fell") && text.contains("+1 -0"), "{text}");
    }

    #[test]
    fn names_of_collectors_are_known_before_a_host_is_asked() {
        let document =
            FleetConfig::read("[label.\"a=b\".agent]\ncollectors.enable = [\"netclas\"]").unwrap();
        let why = check_fleet(&document).unwrap_err();
        assert!(
            why.to_string().contains("hosts with a=b") && why.to_string().contains("netclass"),
            "{why}"
        );
        let document = FleetConfig::read("[broker]\nretention = \"2d\"").unwrap();
        assert_eq!(check_fleet(&document).map_err(|why| why.to_string()), Ok(()));
    }
}
