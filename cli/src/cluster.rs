//! `strobe cluster …`: forms a cluster of brokers, changes it and reports on it.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::parse_answer;
use crate::error::CliError;
use crate::output::{print, table};
use clap::Subcommand;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use strobe_broker::answers::{ClusterProgress, ClusterStatus, ListedFinding, MemberStatus};
use strobe_wire::foreign;
use strobe_wire::settings::duration_ms;

/// What to do, and with which broker.
#[derive(Debug, clap::Args)]
pub(crate) struct ClusterArgs {
    /// State directory of the running broker (or `strobe up`).
    #[arg(long, value_name = "PATH", env = "STROBE_DIR", global = true)]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    act: ClusterCommand,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    /// Turn this running broker into a single-broker cluster, and print how to join it.
    Init {
        /// Address at which other brokers and agents reach this broker [default: its listen address].
        #[arg(long, value_name = "HOST:PORT")]
        address: Option<String>,
        #[command(flatten)]
        share: ShareArgs,
    },
    /// Create the secret with which brokers form a cluster from their settings. It needs no broker.
    Secret {
        /// The directory to write it to. Files that are there are kept.
        #[arg(value_name = "DIRECTORY")]
        to: PathBuf,
    },
    /// Attach a shared Redis to all brokers, without a restart.
    Share {
        /// redis://HOST:PORT, redis+sentinel://HOST:PORT,…/NAME or redis+cluster://HOST:PORT,…
        #[arg(value_name = "URL")]
        store: String,
        /// Also copy existing local data to Redis, in the background.
        #[arg(long)]
        import: bool,
    },
    /// Reclaim the shared Redis from a restored broker that wrote to it; stop that broker first.
    Reclaim,
    /// Join this running broker to an existing cluster.
    Join {
        /// Address of any broker in the cluster.
        #[arg(value_name = "HOST:PORT")]
        seed: String,
        /// Single-use token from `strobe cluster init` or `strobe cluster token` on that cluster.
        #[arg(long, env = "STROBE_JOIN_TOKEN", hide_env_values = true)]
        token: String,
        /// Address at which other brokers and agents reach this broker [default: its listen address].
        #[arg(long, value_name = "HOST:PORT")]
        address: Option<String>,
        /// Join even if hosts are enrolled with this broker; they must then enrol again.
        #[arg(long)]
        force: bool,
        /// Join even if the cluster's deletions or retention remove data of this broker.
        #[arg(long)]
        allow_loss: bool,
        #[command(flatten)]
        share: ShareArgs,
    },
    /// Print the command, including a token, that joins another broker to the cluster.
    Add {
        /// Token lifetime, up to 7d.
        #[arg(long, value_name = "DURATION", default_value = "1h")]
        lifetime: String,
    },
    /// Create a join token for another broker. Anyone who has it can obtain the fleet's certificate authority.
    Token {
        /// Token lifetime, up to 7d.
        #[arg(long, value_name = "DURATION", default_value = "1h")]
        lifetime: String,
    },
    /// Show the brokers, the leader, and the number of shards each broker owns.
    Status {
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Diagnose problems and suggest fixes; exit code 1 if there is a serious one.
    Doctor,
    /// Transfer leadership to another broker; run this on the leader.
    TransferLeader {
        /// Broker ID, as shown by `strobe cluster status`.
        broker: u64,
    },
    /// Move a shard to another broker without a gap in the data; it stays there as long as shards are balanced.
    Move {
        /// Shard number (0 to 255), or a host (instance or ID) to move its shard.
        shard: String,
        /// ID of the destination broker.
        broker: u64,
    },
    /// Move a broker's shards and stored data to the other brokers, then remove it without data loss.
    Drain {
        /// Broker ID, as shown by `strobe cluster status`.
        broker: u64,
    },
    /// Show or set on how many brokers the data is kept.
    Copies {
        /// The number of copies. Without it, show each broker's copy and the disk space it takes.
        #[arg(value_parser = clap::value_parser!(u32).range(1..=2))]
        count: Option<u32>,
        /// Stop warning in queries about data that was lost with removed brokers.
        #[arg(long)]
        forget_losses: bool,
    },
    /// Remove a permanently lost broker, and recover its data from its copy.
    Remove {
        /// Broker ID, as shown by `strobe cluster status`.
        broker: u64,
        /// Remove the broker even if it is up, or its copy is incomplete.
        #[arg(long)]
        force: bool,
    },
}

/// The Redis that all brokers share.
#[derive(Debug, clap::Args)]
struct ShareArgs {
    /// Write to this Redis from now on: redis://HOST:PORT, redis+sentinel://… or redis+cluster://…
    #[arg(long, value_name = "URL")]
    store: Option<String>,
    /// Also copy existing local data to Redis, in the background.
    #[arg(long, requires = "store")]
    import: bool,
}

impl ShareArgs {
    fn query(&self) -> String {
        let import = if self.import { "&import=1" } else { "" };
        let store = self.store.as_ref().map(|url| format!("&store={}", percent_encode(url)));
        format!("{}{import}", store.unwrap_or_default())
    }
}

/// Runs the command and prints its result.
pub(crate) fn run(args: &ClusterArgs) -> Result<ExitCode, CliError> {
    let to = BrokerTarget::of_dir(args.dir.clone());
    let post = |what: &str, query: &str| {
        call(&to, "POST", &format!("/api/strobe/v1/cluster/{what}"), query)
    };
    let option = |name: &str, value: &Option<String>| {
        value.as_ref().map_or(String::new(), |value| format!("&{name}={}", percent_encode(value)))
    };
    let force = |force: bool| if force { "&force=1" } else { "" };

    let text = match &args.act {
        ClusterCommand::Init { address, share } => {
            post("init", &format!("{}{}", option("address", address), share.query()))
        }
        ClusterCommand::Share { store, import } => {
            let share = ShareArgs { store: Some(store.clone()), import: *import };
            post("share", &share.query())
        }
        ClusterCommand::Copies { count: None, forget_losses: false } => {
            call(&to, "GET", "/api/strobe/v1/cluster/copies", "")
        }
        ClusterCommand::Copies { count, forget_losses } => {
            let forget = if *forget_losses { "&forget_losses=1" } else { "" };
            post("set-copies", &(option("count", &count.map(|it| it.to_string())) + forget))
        }
        ClusterCommand::Secret { to } => create_secret(to),
        ClusterCommand::Reclaim => post("reclaim", ""),
        ClusterCommand::Join { seed, token, address, force: forced, allow_loss, share } => {
            let (seed, token) = (percent_encode(seed), percent_encode(token));
            let (address, force, share) =
                (option("address", address), force(*forced), share.query());
            let loss = if *allow_loss { "&allow_loss=true" } else { "" };
            post("join", &format!("seed={seed}&token={token}{address}{force}{loss}{share}"))
        }
        ClusterCommand::Add { lifetime } => post("add", &lifetime_query(lifetime)?),
        ClusterCommand::Token { lifetime } => post("token", &lifetime_query(lifetime)?),
        ClusterCommand::Status { json } => {
            let body = call(&to, "GET", "/api/strobe/v1/cluster/status", "")?;
            if *json {
                Ok(body)
            } else {
                let findings = call(&to, "GET", "/api/strobe/v1/cluster/doctor", "")?;
                Ok(format_status(&parse_answer(&body)?)
                    + &silent_members(&parse_answer::<Vec<_>>(&findings)?))
            }
        }
        // The only command whose exit code depends on what a successful response says.
        ClusterCommand::Doctor => {
            return doctor(&call(&to, "GET", "/api/strobe/v1/cluster/doctor", "")?);
        }
        ClusterCommand::TransferLeader { broker } => {
            post("transfer-leader", &format!("broker={broker}"))
        }
        ClusterCommand::Move { shard, broker } => {
            post("move", &format!("shard={}&broker={broker}", percent_encode(shard)))
        }
        ClusterCommand::Drain { broker } => post("drain", &format!("broker={broker}")),
        ClusterCommand::Remove { broker, force: forced } => {
            post("remove", &format!("broker={broker}{}", force(*forced)))
        }
    }?;

    print(&text);
    Ok(ExitCode::SUCCESS)
}

fn create_secret(dir: &Path) -> Result<String, CliError> {
    Ok(match strobe_broker::create_cluster_secret(dir).map_err(CliError::library)?.as_slice() {
        [] => format!("{} has a secret already; nothing was changed.", dir.display()),
        names => format!(
            "Created {} in {}.\nGive brokers the directory (--cluster-secret), and agents only agent-token (--token-file).",
            names.join(", "),
            dir.display()
        ),
    })
}

fn lifetime_query(lifetime: &str) -> Result<String, CliError> {
    let ms = duration_ms(lifetime).map_err(CliError::input("--lifetime"))?;
    Ok(format!("lifetime_ms={ms}"))
}

fn format_status(ClusterStatus { progress, members }: &ClusterStatus) -> String {
    let rows: Vec<Vec<String>> = members.iter().map(member_row).collect();

    // A broker that has left or knows no leader still answers, from its own state, which may be stale.
    let asked = progress.broker;
    let caveat = match progress.leader {
        _ if progress.left => {
            format!(
                "Broker {asked}, which answered, is no longer a member; this status is out of date:\n"
            )
        }
        None => format!("No known leader; this is the last state known to broker {asked}:\n"),
        Some(_) => String::new(),
    };

    let table = table(&["BROKER", "ADDRESS", "STAGE", "STATE", "SHARDS", ""], &rows);
    let ClusterProgress { cluster, term, committed, .. } = progress;
    format!("cluster {cluster}, term {term}, commit index {committed}\n{caveat}{table}")
}

/// Returns a line for each member that the leader hears from, but that does not answer this broker's queries.
fn silent_members(findings: &[ListedFinding]) -> String {
    let silent = findings.iter().filter(|finding| finding.code == "broker-mute");
    silent.map(|finding| format!("\nWarning: {}.", finding.why)).collect()
}

fn member_row(member: &MemberStatus) -> Vec<String> {
    let notes = [(member.leader, "leader"), (member.me, "this broker")];
    let notes: Vec<&str> = notes.iter().filter(|(on, _)| *on).map(|(_, word)| *word).collect();

    vec![
        member.id.to_string(),
        member.address.clone(),
        member.stage.to_string(),
        if member.down { "down" } else { "up" }.to_owned(),
        member.shards.to_string(),
        notes.join(", "),
    ]
}

/// Prints the findings of `strobe cluster doctor`.
fn doctor(body: &str) -> Result<ExitCode, CliError> {
    let found: Vec<ListedFinding> = parse_answer(body)?;
    if found.is_empty() {
        print("No problems found.");
        return Ok(ExitCode::SUCCESS);
    }

    let line = |ListedFinding { kind, why, runbook, .. }: &ListedFinding| {
        format!("{kind}: {} ({runbook})", foreign::line(why))
    };
    let lines = found.iter().map(line);
    print(&lines.collect::<Vec<_>>().join("\n"));

    // Milder findings are printed, but do not fail the command.
    let is_bad = found.iter().any(|finding| finding.kind == "bad");
    Ok(if is_bad { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
