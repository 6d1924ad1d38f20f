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
#[command(group = ArgGroup::new("subject").required(true).args(["watch", "container", "service"]))]
#[command(group = ArgGroup::new("limit").args(["above", "below"]).conflicts_with_all(["container", "service"]))]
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
    /// Only on this host. May be repeated. Defaults to all, or to those on which the container or service runs now.
    #[arg(long, value_parser = crate::typed_values::parse_name_list)]
    host: Vec<String>,
    /// Not on this host. May be repeated.
    #[arg(long, value_name = "HOST", value_parser = crate::typed_values::parse_name_list)]
    except: Vec<String>,
    /// Only series that match, such as site=berlin or 'mountpoint!=/boot'. May be repeated.
    #[arg(long = "where", value_name = "MATCHER", conflicts_with_all = ["container", "service"])]
    matchers: Vec<String>,
    /// How long the condition must hold. Defaults to 5m, or 1m for a container or service.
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
    let kind = if args.container.is_some() { "container" } else { "service" };
    let name = args.container.as_deref().or(args.service.as_deref()).unwrap_or_default();

    let mut hosts = listed_names(&args.host);
    if hosts.is_empty() {
        let active = |unit: &str| {
            format!(r#"node_systemd_unit_state{{name={}, state="active"}} == 1"#, json!(unit))
        };
        let running = match args.container {
            Some(_) => format!("container_last_seen{{name={}}}", json!(name)),
            None => format!("{} or {}", active(name), active(&format!("{name}.service"))),
        };
        hosts = hosts_with(&args.to, &running)?;
    }
    hosts.retain(|host| !listed_names(&args.except).contains(host));
    if hosts.is_empty() {
        let collector = if args.container.is_some() { "container" } else { "systemd" };
        return Err(CliError::usage(format!(
            "no host reports a running {kind} {name:?}; check its name and that agents have --collector.{collector}, or give --host"
        )));
    }

    // Braces would begin an action of the template.
    let shown = name.replace(['{', '}'], "");
    Ok(json!({
        "stopped": { kind: name, "hosts": hosts },
        "for": args.duration.as_deref().unwrap_or("1m"),
        "annotations": { "summary": format!("The {kind} {shown} is not running on {{{{ $labels.instance }}}}") },
    }))
}

const PLACE: &str = "{{ with $labels.instance }} on {{ . }}{{ end }}{{ with or $labels.mountpoint $labels.device }} ({{ . }}){{ end }}";
