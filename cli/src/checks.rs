//! `strobe checks`: lists and changes the checks of sites, machines and jobs.

use crate::ask::{BrokerTarget, LocalBroker, call, percent_encode};
use crate::error::CliError;
use crate::output::table;
use clap::Subcommand;
use strobe_wire::utc;

#[derive(Debug, clap::Args)]
pub(crate) struct ChecksArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(subcommand)]
    command: Option<ChecksCommand>,
}

#[derive(Debug, Subcommand)]
enum ChecksCommand {
    /// Add a check, or replace its options.
    Add {
        #[command(flatten)]
        check: CheckArgs,
        #[command(flatten)]
        options: Box<CheckOptions>,
    },
    /// Remove a check; its samples are kept for the normal retention period.
    Remove(CheckArgs),
    /// Stop a check, and resolve its alert.
    Pause(CheckArgs),
    /// Start a paused check again.
    Resume(CheckArgs),
    /// Replace the secret URL of a job.
    NewUrl(CheckArgs),
}

#[derive(Debug, clap::Args)]
struct CheckArgs {
    #[command(flatten)]
    to: LocalBroker,
    /// A URL, or the name of a site or job; or, with --host, https:PORT/PATH, tls:PORT, icmp, tcp:PORT, http:PORT/PATH, dns:PORT/NAME, quic:PORT or
    /// script:NAME.
    check: String,
    /// The machine, DNS name or IP address to check; for a URL or a job, the name to list it under.
    #[arg(long)]
    host: Option<String>,
}

#[derive(Debug, clap::Args)]
struct CheckOptions {
    /// Statuses that count as success, such as 200-299,401; by default 2xx.
    #[arg(long)]
    status: Option<String>,
    /// Text that the body must contain.
    #[arg(long)]
    text: Option<String>,
    /// How many redirects to follow: 0 to 10, the default.
    #[arg(long)]
    redirects: Option<String>,
    /// Timeout, up to 60s; by default broker.check_timeout.
    #[arg(long)]
    timeout: Option<String>,
    /// Interval, 1s to 1d; by default broker.check_interval.
    #[arg(long)]
    interval: Option<String>,
    /// Trust the certificate with this fingerprint; `strobe checks` shows that of a refused one.
    #[arg(long, value_name = "SHA256")]
    pin: Option<String>,
    /// A label for routing and label rights, such as team=shop; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = crate::typed_values::parse_labels)]
    label: Vec<String>,
    /// Check a job that should run this often, such as 1d; prints the URL that it reports to.
    #[arg(long, conflicts_with = "cron")]
    every: Option<String>,
    /// Check a job that should run at these times, such as '30 2 * * *', or as in systemd's OnCalendar, 'Mon..Fri 02:30'.
    #[arg(long)]
    cron: Option<String>,
    /// The time zone of --cron, such as Europe/Berlin; by default UTC.
    #[arg(long, requires = "cron")]
    zone: Option<String>,
    /// How late a job may end; by default 1h.
    #[arg(long)]
    grace: Option<String>,
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(args: &ChecksArgs) -> Result<String, CliError> {
    match &args.command {
        None => list(args),
        Some(_) if args.json => Err(CliError::usage("--json is only for the list")),
        Some(ChecksCommand::Remove(check)) => post(&args.to, "remove", check, &[]),
        Some(ChecksCommand::Pause(check)) => post(&args.to, "pause", check, &[]),
        Some(ChecksCommand::Resume(check)) => post(&args.to, "resume", check, &[]),
        Some(ChecksCommand::NewUrl(check)) => post(&args.to, "new-url", check, &[]),
        Some(ChecksCommand::Add { check, options }) => {
            let labels = (!options.label.is_empty()).then(|| options.label.join(","));
            let options = [
                ("status", options.status.as_ref()),
                ("text", options.text.as_ref()),
                ("redirects", options.redirects.as_ref()),
                ("timeout", options.timeout.as_ref()),
                ("interval", options.interval.as_ref()),
                ("labels", labels.as_ref()),
                ("pin", options.pin.as_ref()),
                ("every", options.every.as_ref()),
                ("cron", options.cron.as_ref()),
                ("zone", options.zone.as_ref()),
                ("grace", options.grace.as_ref()),
            ];
            post(&args.to, "add", check, &options)
        }
    }
}

fn post(
    outer: &BrokerTarget,
    verb: &str,
    args: &CheckArgs,
    options: &[(&str, Option<&String>)],
) -> Result<String, CliError> {
    let address = [("check", Some(&args.check)), ("host", args.host.as_ref())];
    let fields = address.iter().chain(options);
    let form =
        fields.filter_map(|(name, value)| Some(format!("{name}={}", percent_encode((*value)?))));
    args.to.after(outer).call(
        "POST",
        &format!("{PATH}/{verb}"),
        &form.collect::<Vec<_>>().join("&"),
    )
}

/// The part of a listed check that the table shows.
#[derive(serde::Deserialize)]
struct CheckRow {
    instance: String,
    check: String,
    state: String,
    reason: Option<String>,
    duration_s: Option<f64>,
    certificate_expires_s: Option<i64>,
    offered_pin: Option<String>,
}

fn list(args: &ChecksArgs) -> Result<String, CliError> {
    let body = call(&args.to, "GET", PATH, "")?;
    if args.json {
        return Ok(body);
    }
    let checks: Vec<CheckRow> = crate::client::parse_answer(&body)?;
    if checks.is_empty() {
        return Ok("No checks. Add one with `strobe checks add URL`.".to_owned());
    }

    let head = ["HOST", "CHECK", "STATE", "TIME", "EXPIRES", "REASON"];
    let offers = checks.iter().filter_map(|check| {
        let CheckRow { check, instance, offered_pin, .. } = check;
let pin = offered_pin.as_ref()?;
Some(format!("\nTo trust the certificate of {check} of {instance}, add the check again with --pin {pin}"))
    });
    Ok(table(&head, &checks.iter().map(row).collect::<Vec<_>>()) + &String::from_iter(offers))
}

fn row(check: &CheckRow) -> Vec<String> {
    let time = check.duration_s.map(|seconds| format!("{:.0} ms", seconds * 1000.0));
    let expiry = check.certificate_expires_s.map(|end_s| {
        utc::moment(end_s.saturating_mul(1000)).split(' ').next().unwrap_or_default().to_owned()
    });
    let [time, expiry] = [time, expiry].map(Option::unwrap_or_default);
    let reason = check.reason.clone().unwrap_or_default();
    vec![check.instance.clone(), check.check.clone(), check.state.clone(), time, expiry, reason]
}

const PATH: &str = "/api/strobe/v1/checks";
