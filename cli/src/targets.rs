//! `strobe targets`: the state of scrape targets, and what relabeling did to them.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::{cell, items};
use crate::error::CliError;
use crate::output::{print, table};
use serde_json::Value;
use strobe_wire::foreign::line;

#[derive(Debug, clap::Args)]
pub(crate) struct TargetsArgs {
    /// List only targets with this text in their URL or a label value.
    search: Option<String>,
    /// List only the targets of this job.
    #[arg(long, value_name = "NAME")]
    job: Option<String>,
    /// List only targets in this state.
    #[arg(long, value_parser = ["up", "down", "unknown", "dropped"])]
    state: Option<String>,
    /// Show the discovered labels, and what each relabeling step changes.
    #[arg(long)]
    steps: bool,
    /// The maximum number of targets to list.
    #[arg(long, default_value_t = 1000)]
    limit: u32,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    to: BrokerTarget,
}

pub(crate) fn run(args: &TargetsArgs) -> Result<(), CliError> {
    let filters = [("search", &args.search), ("pool", &args.job), ("state", &args.state)];
    let filters: String = filters
        .into_iter()
        .filter_map(|(name, value)| Some(format!("&{name}={}", percent_encode(value.as_ref()?))))
        .collect();
    let text = call(
        &args.to,
        "GET",
        "/api/strobe/v1/targets",
        &format!("steps={}&limit={}{filters}", args.steps, args.limit),
    )?;
    let list: Value = serde_json::from_str(&text).map_err(CliError::MalformedAnswer)?;
    if args.json {
        print(&text);
        return Ok(());
    }

    match items(&list["targets"]) {
        [] if list["is_configured"] == false && list["pools"] == serde_json::json!({}) => {
            print(
                "No targets. Start Strobe with --prometheus-config prometheus.yml, or an agent with --scrape.NAME URL.",
            );
        }
        [] => print("No targets match."),
        all if args.steps => all.iter().flat_map(explain).for_each(|text| print(&line(&text))),
        all => print(
            table(
                &["STATE", "JOB", "INSTANCE", "ENDPOINT", "DURATION", "SAMPLES", "ERROR"],
                &Vec::from_iter(all.iter().map(row)),
            )
            .trim_end(),
        ),
    }
    if list["is_truncated"] == true {
        print("More targets match; raise --limit.");
    }
    items(&list["problems"])
        .iter()
        .for_each(|problem| print(&format!("Problem: {}", line(&cell(problem)))));
    Ok(())
}

fn row(target: &Value) -> Vec<String> {
    let if_scraped =
        |text: String| if target["scraped_ms"].is_null() { String::new() } else { text };
    vec![
        cell(&target["state"]),
        cell(&target["pool"]),
        match target["agent"].as_str() {
            Some(host) => format!("{} from {host}", cell(&target["labels"]["instance"])),
            None => cell(&target["labels"]["instance"]),
        },
        cell(if target["url"] == "" {
            &target["discovered_labels"]["__address__"]
        } else {
            &target["url"]
        }),
        if_scraped(format!("{:.1} ms", target["duration_s"].as_f64().unwrap_or(0.0) * 1000.0)),
        if_scraped(cell(&target["samples"])),
        cell(if target["error"].is_null() { &target["warning"] } else { &target["error"] }),
    ]
}

fn explain(target: &Value) -> Vec<String> {
    let mut before = &target["discovered_labels"];
    let mut lines = vec![row(target)[..4].join("  "), "  discovered".to_owned()];
    lines.extend(differing(' ', before, &Value::Null));
    for step in items(&target["steps"]) {
        let after = &step["labels"];
        lines.push(format!("  line {}: {}", step["line"], cell(&step["rule"])));
        lines.extend([differing('-', before, after), differing('+', after, before)].concat());
        lines.extend((before == after).then(|| {
            format!("      {}", if step["is_kept"] == true { "no change" } else { "dropped" })
        }));
        before = after;
    }
    if target["state"] != "dropped" {
        lines.push("  target labels".to_owned());
        lines.extend(differing(' ', &target["labels"], &Value::Null));
    }
    lines.extend(target["error"].as_str().map(|why| format!("  error: {why}")));
    lines.push(String::new());
    lines
}

/// Returns a line for each label that `other` does not have with the same value.
fn differing(sign: char, labels: &Value, other: &Value) -> Vec<String> {
    let pairs =
        labels.as_object().into_iter().flatten().filter(|(name, value)| other[name] != **value);
    pairs.map(|(name, value)| format!("    {sign} {name}={value}")).collect()
}
