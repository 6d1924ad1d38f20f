//! `strobe store space`: which metrics and which services' logs take the disk.

use crate::ask::{BrokerTarget, call};
use crate::error::CliError;
use crate::output::{complain, table};
use serde::Deserialize;
use strobe_wire::foreign;

#[derive(Debug, clap::Args)]
pub(crate) struct SpaceArgs {
    /// How many metrics and services to list.
    #[arg(long, value_name = "NUMBER", default_value_t = 10)]
    limit: usize,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    to: BrokerTarget,
}

#[derive(Deserialize)]
struct StoredSpace {
    metrics: SpaceList,
    log_services: SpaceList,
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct SpaceList {
    total_bytes: f64,
    largest: Vec<NamedSpace>,
}

#[derive(Deserialize)]
struct NamedSpace {
    name: String,
    bytes: f64,
}

/// Returns the text to print.
pub(crate) fn run(args: &SpaceArgs) -> Result<String, CliError> {
    let text =
        call(&args.to, "GET", "/api/strobe/v1/store/space", &format!("limit={}", args.limit))?;
    if args.json {
        return Ok(text);
    }
    let space: StoredSpace = serde_json::from_str(&text).map_err(CliError::MalformedAnswer)?;
    space.warnings.iter().for_each(|it| complain(&format!("warning: {}", foreign::line(it))));
    Ok(format!(
        "{}\n\n{}\n\nThese are estimates, without the newest data, which is not sealed yet.",
        space.metrics.table("METRIC").trim_end(),
        space.log_services.table("LOG SERVICE").trim_end()
    ))
}

impl SpaceList {
    fn table(&self, title: &str) -> String {
        let row = |name: &str, bytes: f64| {
            let share = 100.0 * bytes / self.total_bytes.max(1.0);
            vec![name.to_owned(), size(bytes), format!("{share:.1} %")]
        };
        let named = self
            .largest
            .iter()
            .map(|it| row(if it.name.is_empty() { "(others)" } else { &it.name }, it.bytes));
        table(
            &[title, "SIZE", "SHARE"],
            &Vec::from_iter(named.chain([row("(all)", self.total_bytes)])),
        )
    }
}

fn size(bytes: f64) -> String {
    let units =
        [("TiB", 40), ("GiB", 30), ("MiB", 20)].map(|(name, power)| (name, 2_f64.powi(power)));
    let (name, unit) =
        units.into_iter().find(|(_, unit)| *unit <= bytes).unwrap_or(("KiB", 1024.0));
    format!("{:.1} {name}", bytes / unit)
}
