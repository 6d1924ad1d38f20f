//! `strobe hosts`: lists the known machines, and adds, removes, finds and revokes them.

use crate::ask::{self, BrokerTarget, LocalBroker, call, percent_encode};
use crate::client::BrokerRequest;
use crate::error::CliError;
use crate::host_table::{HOSTS_HEAD, host_rows};
use crate::output::{print, table};
use crate::rules::set_always_on;
use clap::Subcommand;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use strobe_broker::answers::{BrokerOverview, ListedMachine, MemberOverview};
use strobe_discovery::scan::{ScanPlan, scan};
use strobe_wire::foreign;

/// `strobe hosts`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct HostsArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Show only machines in this group.
    #[arg(long)]
    group: Option<String>,
    /// Show only machines with this tag; if repeated, with all the tags.
    #[arg(long = "tag")]
    tags: Vec<String>,
    #[command(subcommand)]
    act: Option<HostsCommand>,
}

#[derive(Debug, Subcommand)]
enum HostsCommand {
    /// Add a machine, or replace all its details; `set` changes single ones.
    Add {
        #[command(flatten)]
        to: LocalBroker,
        /// Machine name; for a host with an agent, its instance.
        host: String,
        /// Network address, if it differs from the name.
        #[arg(long)]
        address: Option<String>,
        /// The machine's group.
        #[arg(long)]
        group: Option<String>,
        /// A tag to filter by.
        #[arg(long = "tag", value_delimiter = ',')]
        tags: Vec<String>,
        /// Comma-separated health checks: tcp:PORT, http:PORT/PATH, https:PORT/PATH, tls:PORT, icmp, dns:PORT/NAME,
        /// quic:PORT or script:NAME.
        #[arg(long = "check", value_delimiter = ',')]
        checks: Vec<String>,
    },
    /// Change some details of a machine, and keep all others; an empty value removes one.
    Set(DetailArgs),
    /// Remove a machine, or a host whose agent is permanently gone; its samples are kept for the normal retention
    /// period.
    Remove {
        #[command(flatten)]
        to: LocalBroker,
        /// Machine name, or the ID of a host with an agent.
        host: String,
    },
    /// Retire a machine: it is no longer checked or reported as lost.
    Retire {
        #[command(flatten)]
        to: LocalBroker,
        /// Machine name, or the ID of a host with an agent.
        host: String,
        /// Return the machine to service.
        #[arg(long)]
        undo: bool,
    },
    /// Mark a PC or a laptop as not always on: it raises no alert when it is off.
    NotAlwaysOn {
        #[command(flatten)]
        to: BrokerTarget,
        /// The host's instance.
        host: String,
        /// Expect the host to be always on again.
        #[arg(long)]
        undo: bool,
    },
    /// Run the broker's configured discovery now.
    Find {
        #[command(flatten)]
        to: LocalBroker,
    },
    /// Scan address ranges once from this machine; only prints the plan unless --yes is given.
    Scan {
        /// Ranges such as 10.0.0.0/24, at most a /16 in total. Scan only networks that you own.
        #[arg(required = true)]
        ranges: Vec<String>,
        /// Comma-separated TCP ports to probe, up to 8.
        #[arg(long = "port", default_value = "22", value_delimiter = ',')]
        ports: Vec<u16>,
        /// Connections per second, up to 1000.
        #[arg(long, default_value_t = 50)]
        rate: u32,
        /// Connection timeout, up to 5s.
        #[arg(long, default_value = "1s")]
        timeout: String,
        /// Run the scan.
        #[arg(long)]
        yes: bool,
    },
    /// Revoke all of a host's certificates, immediately and permanently; it can enrol again with a new token.
    Revoke {
        #[command(flatten)]
        to: LocalBroker,
        /// The host's instance, or its ID as shown by `strobe hosts`; 32 zeros selects all dashboards.
        host: String,
    },
}

#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("details").required(true).multiple(true))]
struct DetailArgs {
    #[command(flatten)]
    to: LocalBroker,
    /// Machine name, or the ID of a host with an agent.
    host: String,
    /// Network address.
    #[arg(long, group = "details")]
    address: Option<String>,
    /// The machine's group.
    #[arg(long, group = "details")]
    group: Option<String>,
    /// A tag to add.
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',', group = "details")]
    tags: Vec<String>,
    /// A tag to remove.
    #[arg(long = "untag", value_name = "TAG", value_delimiter = ',', group = "details")]
    removed_tags: Vec<String>,
    /// A note for the host's page.
    #[arg(long, value_name = "TEXT", group = "details")]
    note: Option<String>,
    /// A link for the host's page.
    #[arg(long, value_name = "URL", group = "details")]
    link: Option<String>,
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(hosts: &HostsArgs) -> Result<String, CliError> {
    let post = |to: &LocalBroker, what: &str, form: &[(&str, &str)]| {
        let pair = |(name, value): &(&str, &str)| format!("{name}={}", percent_encode(value));
        let form: Vec<String> = form.iter().map(pair).collect();
        to.call("POST", &format!("/api/strobe/v1/hosts/{what}"), &form.join("&"))
    };

    match &hosts.act {
        None => list(hosts),
        Some(HostsCommand::Add { to, host, address, group, tags, checks }) => {
            let mut form = vec![("host", host.as_str())];
            form.extend(address.iter().map(|address| ("address", address.as_str())));
            form.extend(group.iter().map(|group| ("group", group.as_str())));
            form.extend(tags.iter().map(|tag| ("tag", tag.as_str())));
            form.extend(checks.iter().map(|check| ("check", check.as_str())));
            post(to, "add", &form)
        }
        Some(HostsCommand::Set(args)) => {
            let mut form = vec![("host", args.host.as_str())];
            let texts = [
                ("address", &args.address),
                ("group", &args.group),
                ("note", &args.note),
                ("link", &args.link),
            ];
            form.extend(
                texts.into_iter().filter_map(|(name, text)| Some((name, text.as_deref()?))),
            );
            form.extend(args.tags.iter().map(|tag| ("add_tag", tag.as_str())));
            form.extend(args.removed_tags.iter().map(|tag| ("remove_tag", tag.as_str())));
            post(&args.to, "set", &form)
        }
        Some(HostsCommand::Remove { to, host }) => post(to, "remove", &[("host", host)]),
        Some(HostsCommand::Retire { to, host, undo: false }) => {
            post(to, "retire", &[("host", host)])
        }
        Some(HostsCommand::Retire { to, host, undo: true }) => {
            post(to, "retire", &[("host", host), ("undo", "1")])
        }
        Some(HostsCommand::NotAlwaysOn { to, host, undo }) => set_always_on(to, host, *undo),
        Some(HostsCommand::Find { to }) => post(to, "find", &[]),
        Some(HostsCommand::Scan { ranges, ports, rate, timeout, yes }) => {
            // A scan runs in this process and needs no broker.
            let wait = strobe_wire::settings::duration_ms(timeout);
            let wait = Duration::from_millis(wait.map_err(CliError::input("--timeout"))?);
            let parsed: Result<_, CliError> =
                ranges.iter().map(|range| range.parse().map_err(CliError::library)).collect();
            let plan = ScanPlan::new(parsed?, ports.clone(), *rate, wait);
            scan_here(&plan.map_err(CliError::library)?, *yes)
        }
        Some(HostsCommand::Revoke { to, host }) => ask::revoke_host(to, host),
    }
}

fn list(hosts: &HostsArgs) -> Result<String, CliError> {
    let body = call(&hosts.to, "GET", "/api/strobe/v1/hosts", "")?;
    let mut all: Vec<ListedMachine> = serde_json::from_str(&body)?;
    all.retain(|host| matches_filter(host, hosts));
    if hosts.json {
        return Ok(serde_json::json!(all).to_string());
    }

    let listing = match (all.is_empty(), &hosts.group, hosts.tags.is_empty()) {
        (true, None, true) => "No hosts have sent data yet, and no machines are known.".to_owned(),
        (true, ..) => "No matching hosts.".to_owned(),
        _ => table(&HOSTS_HEAD, &host_rows(&all)),
    };

    let warnings = match BrokerRequest::to("cluster").get(&hosts.to) {
        Ok(BrokerOverview::Cluster(cluster)) => silent_broker_warnings(&cluster.members),
        // The list is of use without them, as to somebody with a label scope.
        Ok(BrokerOverview::Single(_)) | Err(_) => Vec::new(),
    };
    Ok([vec![listing], warnings].concat().join("\n"))
}

/// Warns of each broker that does not answer: hosts that only it has heard of are missing from the list.
fn silent_broker_warnings(members: &[MemberOverview]) -> Vec<String> {
    let silent = members.iter().filter(|member| member.vitals.is_none());
    let warning = |member: &MemberOverview| {
        let (id, address) = (member.status.id, foreign::line(&member.status.address));
        format!(
            "Broker {id} ({address}) is not responding: its hosts are shown as last reported, and some \
             may be missing."
        )
    };
    silent.map(warning).collect()
}

fn matches_filter(host: &ListedMachine, hosts: &HostsArgs) -> bool {
    let group = host.target.as_ref().map_or("", |target| &target.group);
    let has = |tag: &String| host.target.as_ref().is_some_and(|target| target.tags.contains(tag));
    hosts.group.as_deref().is_none_or(|wanted| wanted == group) && hosts.tags.iter().all(has)
}

fn scan_here(plan: &ScanPlan, yes: bool) -> Result<String, CliError> {
    if !yes {
        return Ok(format!(
            "{plan}. Nothing was sent; add --yes to run the scan. Scan only networks that you own."
        ));
    }

    // A scan is paced and may take long, so open ports are printed as they are found.
    print(&format!("{plan}"));
    let scanned =
        scan(plan, clock, &AtomicBool::new(false), |ip, port| print(&format!("{ip}\t{port}")));
    let done = scanned.map_err(CliError::input("the scan stopped early"))?;

    Ok(format!(
        "{} open, {} refused, {} no reply, {} not tried",
        done.open,
        done.refused,
        done.tried - done.open - done.refused,
        done.failed
    ))
}

#[expect(clippy::disallowed_methods, reason = "the command is where time comes from")]
fn clock() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Program {
        #[command(flatten)]
        hosts: HostsArgs,
    }

    fn said(line: &str) -> Result<String, CliError> {
        let words = ["hosts"].into_iter().chain(line.split(' '));
        run(&Program::try_parse_from(words)
            .map_err(|why| why.to_string())
            .map_err(CliError::library)?
            .hosts)
    }

    #[test]
    fn a_scan_is_told_before_it_is_done() {
        let told = said("scan 127.0.0.0/30 --port 1,2").unwrap();
        assert!(told.starts_with("127.0.0.0/30 on TCP port 1, 2: 4 connections"), "{told}");
        assert!(told.contains("Nothing was sent"), "{told}");
        assert!(
            said("scan 10.0.0.0/8").unwrap_err().to_string().contains("more than 65,536 addresses")
        );
        assert!(
            said("scan 10.0.0.0/24 --rate 5000").unwrap_err().to_string().contains("1 to 1,000")
        );
        let done = said("scan 127.0.0.1 --port 1 --yes").unwrap();
        assert!(done.ends_with("0 no reply, 0 not tried"), "{done}");
    }

    #[test]
    fn a_silent_broker_is_told() {
        let member = |id: u64, address: &str, vitals| {
            serde_json::json!({
                "id": id, "address": address, "stage": "voter", "down": false, "shards": 0, "leader": false, "me": false,
                "vitals": vitals, "hosts": { "fresh": 0, "late": 0, "lost": 0, "names": [] },
            })
        };
        let members =
            [member(1, "a:1", Some(serde_json::json!({ "sessions": 3 }))), member(2, "b:1", None)];
        let told =
            silent_broker_warnings(&members.map(|member| serde_json::from_value(member).unwrap()));
        assert!(
            told.len() == 1 && told[0].starts_with("Broker 2 (b:1) is not responding"),
            "{told:?}"
        );
    }

    #[test]
    fn hosts_are_told_by_group_and_tags() {
        let host = serde_json::json!({
            "instance": "a", "state": "known", "source": "", "address": "", "note": "", "link": "",
            "group": "web", "tags": ["eu", "new"],
        });
        let host = serde_json::from_value(host).unwrap();
        let asked = |line: &str| {
            let words = ["hosts"].into_iter().chain(line.split(' '));
            Program::try_parse_from(words).unwrap().hosts
        };
        assert!(matches_filter(&host, &asked("--group web --tag eu --tag new")));
        assert!(
            !matches_filter(&host, &asked("--tag us"))
                && !matches_filter(&host, &asked("--group db"))
        );
    }
}
