//! `strobe targets`: the state of scrape targets, and what relabeling did to them.

use crate::ask::{BrokerTarget, call, percent_encode};
use crate::client::word;
use crate::error::CliError;
use crate::output::{print, table};
use serde_json::Value;
use strobe_broker::answers::{ListedTarget, TargetList, TargetState};
use strobe_rules::labels::LabelSet;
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
    if args.json {
        print(&text);
        return Ok(());
    }

    let list: TargetList = serde_json::from_str(&text)?;
    match list.targets.as_slice() {
        [] if !list.is_configured && list.pools.is_empty() => {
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
    if list.is_truncated {
        print("More targets match; raise --limit.");
    }
    list.problems.iter().for_each(|problem| print(&format!("Problem: {}", line(problem))));
    Ok(())
}

fn row(target: &ListedTarget) -> Vec<String> {
    let if_scraped = |text: String| if target.scraped_ms.is_some() { text } else { String::new() };
    let instance = target.labels.value("instance");
    let endpoint = if target.url.is_empty() {
        target.discovered_labels.value("__address__")
    } else {
        &target.url
    };
    vec![
        word(&target.state),
        target.pool.clone(),
        target
            .agent
            .as_ref()
            .map_or_else(|| instance.to_owned(), |host| format!("{instance} from {host}")),
        endpoint.to_owned(),
        if_scraped(format!("{:.1} ms", target.duration_s * 1000.0)),
        if_scraped(target.samples.to_string()),
        target.error.as_ref().or(target.warning.as_ref()).cloned().unwrap_or_default(),
    ]
}

fn explain(target: &ListedTarget) -> Vec<String> {
    let mut before = &target.discovered_labels;
    let mut lines = vec![row(target)[..4].join("  "), "  discovered".to_owned()];
    lines.extend(differing(' ', before, &LabelSet::default()));
    for step in &target.steps {
        let after = &step.labels;
        lines.push(format!("  line {}: {}", step.line, step.rule));
        lines.extend([differing('-', before, after), differing('+', after, before)].concat());
        lines.extend(
            (before == after)
                .then(|| format!("      {}", if step.is_kept { "no change" } else { "dropped" })),
        );
        before = after;
    }
    if !matches!(target.state, TargetState::Dropped) {
        lines.push("  target labels".to_owned());
        lines.extend(differing(' ', &target.labels, &LabelSet::default()));
    }
    lines.extend(target.error.as_ref().map(|why| format!("  error: {why}")));
    lines.push(String::new());
    lines
}

/// Returns a line for each label that `other` does not have with the same value.
fn differing(sign: char, labels: &LabelSet, other: &LabelSet) -> Vec<String> {
    let pairs = labels.0.iter().filter(|(name, value)| other.0.get(*name) != Some(value));
    pairs
        .map(|(name, value)| format!("    {sign} {name}={}", Value::from(value.as_str())))
        .collect()
}
