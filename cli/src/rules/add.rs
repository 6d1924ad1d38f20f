//! `strobe rules add`: makes the same rule file as the dashboard's form.

use super::apply::{post, print_warnings};
use super::hosts::{hosts_with, warn_of_unknown_hosts};
use crate::ask::BrokerTarget;
use crate::client::{items, parse_answer};
use crate::error::CliError;
use crate::typed_values::{listed_names, parse_alternatives, parse_threshold};
use clap::ArgGroup;
use serde_json::{Value, json};
use strobe_broker::answers::{CompiledRule, SavedRuleFile};
use strobe_rules::default_rules::default_rule_names;

#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("subject").required(true).args(["watch", "container", "service", "process", "port"]))]
#[command(group = ArgGroup::new("limit").args(["above", "below"]).conflicts_with_all(STOPPED_KINDS))]
pub(crate) struct NewRuleArgs {
    /// The name of its alerts, such as DiskAbove80.
    name: String,
    /// filesystem, inodes, memory, swap, cpu or disk-busy (%); disk-reads, disk-writes, network-in or network-out
    /// (MiB/s); load; temperature (°C); or any metric or PromQL expression.
    #[arg(long, value_name = "QUANTITY", requires = "limit")]
    watch: Option<String>,
    /// Alert above this value.
    #[arg(long, value_name = "NUMBER", value_parser = parse_threshold, allow_negative_numbers = true)]
    above: Option<f64>,
    /// Alert below this value.
    #[arg(long, value_name = "NUMBER", value_parser = parse_threshold, allow_negative_numbers = true)]
    below: Option<f64>,
    /// Alert when this container is not running.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// Alert when this systemd service is not active. Needs the collector `systemd`.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// Alert when no process of this name runs. The name is that of its systemd unit, if it has one.
    #[arg(long, value_name = "NAME")]
    process: Option<String>,
    /// Alert when nothing listens on this TCP port.
    #[arg(long, value_name = "NUMBER")]
    port: Option<u16>,
    /// Only on this host. May be repeated. Defaults to all, or to those that have the container, service, process or port now.
    #[arg(long, value_parser = crate::typed_values::parse_name_list)]
    host: Vec<String>,
    /// Not on this host. May be repeated.
    #[arg(long, value_name = "HOST", value_parser = crate::typed_values::parse_name_list)]
    except: Vec<String>,
    /// Only series that match, such as site=berlin or 'mountpoint!=/boot'. May be repeated.
    #[arg(long = "where", value_name = "MATCHER", conflicts_with_all = STOPPED_KINDS)]
    matchers: Vec<String>,
    /// How long the condition must hold. Defaults to 5m with --watch, and otherwise to 1m.
    #[arg(long = "for", value_name = "DURATION")]
    duration: Option<String>,
    /// The severity of its alerts, such as critical.
    #[arg(long, default_value = "warning")]
    severity: String,
    /// Add it even if it matches no series now, and replace an added rule of this name.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    to: BrokerTarget,
}

pub(super) fn run(args: &NewRuleArgs) -> Result<String, CliError> {
    if default_rule_names().contains(&args.name.as_str()) && !args.force {
        return Err(CliError::usage(format!(
            "{} is a default rule; change it with `strobe rules set`, or choose another name",
            args.name
        )));
    }
    let mut rule = match &args.watch {
        Some(quantity) => threshold_rule(args, quantity)?,
        None => stopped_rule(args)?,
    };
    rule["alert"] = json!(args.name);
    rule["labels"] = json!({ "severity": args.severity });

    let CompiledRule { yaml, file, warnings, .. } =
        post(&args.to, "compile", &json!({ "rule": rule }))?;
    warn_of_unknown_hosts(&args.to, listed_names(&[&args.host[..], &args.except].concat()).iter())?;
    if print_warnings(&warnings) > 0 && !args.force {
        return Err(CliError::Unconfirmed(
            "nothing was added; correct the rule, or add it anyway with --force",
        ));
    }

    post::<SavedRuleFile>(
        &args.to,
        "save",
        &json!({ "name": file, "yaml": yaml, "create": !args.force }),
    )?;
    Ok(format!(
        "Added {}. `strobe rules show {file}` prints it, and `strobe rules remove {file}` removes it.",
        args.name
    ))
}

fn threshold_rule(args: &NewRuleArgs, quantity: &str) -> Result<Value, CliError> {
    let presets: Value = parse_answer(include_str!("presets.json"))?;
    let name = if quantity == "disk" { "filesystem" } else { quantity };
    let preset = items(&presets).iter().find(|preset| preset["name"] == name);
    let metric = preset.map_or_else(|| json!(quantity), |preset| preset["expression"].clone());

    // A title such as "Memory used, %" ends with its unit.
    let title = preset.and_then(|preset| preset["title"].as_str()).unwrap_or("The value");
    let (title, unit) = title.split_once(',').unwrap_or((title, ""));
    let summary = [title, PLACE, r#" is {{ printf "%.4g" $value }}"#, unit].concat();

    let mut matchers = parse_alternatives(&args.matchers)?;
    if !args.host.is_empty() {
        let names = Vec::from_iter(
            listed_names(&args.host).iter().map(|host| regex::escape(host).replace("\\-", "-")),
        );
        matchers.push(format!("instance=~{}", json!(names.join("|"))));
    }
    matchers
        .extend(listed_names(&args.except).iter().map(|host| format!("instance!={}", json!(host))));
    let matchers = Some(matchers).filter(|all| !all.is_empty());
    Ok(json!({
        "threshold": { "metric": metric, "where": matchers, "above": args.above, "below": args.below },
        "for": args.duration.as_deref().unwrap_or("5m"),
        "annotations": { "summary": summary },
    }))
}

fn stopped_rule(args: &NewRuleArgs) -> Result<Value, CliError> {
    let port = args.port.map(|port| port.to_string());
    let names = [&args.container, &args.service, &args.process, &port];
    let mut given = STOPPED_KINDS.into_iter().zip(names);
    let given = given.find_map(|(kind, name)| Some((kind, name.as_deref()?)));
    let (kind, name) = given.expect("the group `subject` requires one");

    let mut hosts = listed_names(&args.host);
    if hosts.is_empty() {
        let active = |unit: &str| {
            format!(r#"node_systemd_unit_state{{name={}, state="active"}} == 1"#, json!(unit))
        };
        let running = match kind {
            "container" => format!("container_last_seen{{name={}}}", json!(name)),
            "process" => format!("strobe_service_processes{{service={}}}", json!(name)),
            "port" => format!("strobe_service_listener{{port={}}}", json!(name)),
            _ => format!("{} or {}", active(name), active(&format!("{name}.service"))),
        };
        hosts = hosts_with(&args.to, &running)?;
    }
    hosts.retain(|host| !listed_names(&args.except).contains(host));
    if hosts.is_empty() {
        let advice = match kind {
            "container" => "check its name and that agents have --collector.container",
            "service" => "check its name and that agents have --collector.systemd",
            "process" => "see the names with `strobe query strobe_service_processes`",
            _ => "a new port is listed within 2 minutes",
        };
        let subject = if kind == "port" { "an open" } else { "a running" };
        return Err(CliError::usage(format!(
            "no host reports {subject} {kind} {name:?}; {advice}, or give --host"
        )));
    }

    // Braces would begin an action of the template.
    let shown = name.replace(['{', '}'], "");
    let fault = if kind == "port" { "is not open" } else { "is not running" };
    Ok(json!({
        "stopped": { kind: name, "hosts": hosts },
        "for": args.duration.as_deref().unwrap_or("1m"),
        "annotations": { "summary": format!("The {kind} {shown} {fault} on {{{{ $labels.instance }}}}") },
    }))
}

const STOPPED_KINDS: [&str; 4] = ["container", "service", "process", "port"];
const PLACE: &str = "{{ with $labels.instance }} on {{ . }}{{ end }}{{ with or $labels.mountpoint $labels.device }} ({{ . }}){{ end }}";
