//! `strobe silence`: lists, adds and ends silences.

use crate::ask::BrokerTarget;
use crate::client::{
    BrokerRequest, ListingArgs, alert_count, author, has_operator, partial_table, time_cell,
    warn_of_host_label,
};
use crate::error::CliError;
use strobe_broker::answers::{ListedSilence, SavedSilence, SilenceList};

/// `strobe silence`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct SilenceArgs {
    #[command(flatten)]
    list: SilenceListArgs,
    #[command(subcommand)]
    command: Option<SilenceCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum SilenceCommand {
    /// List silences (default).
    List(SilenceListArgs),
    /// Mute notifications for matching alerts for a period.
    Add(NewSilenceArgs),
    /// Print the commands that recreate the recurring silences.
    Export(BrokerTarget),
    /// Expire a silence now.
    Expire {
        #[command(flatten)]
        to: BrokerTarget,
        /// Silence ID, as shown by `strobe silence`.
        id: String,
    },
}

#[derive(Debug, clap::Args)]
struct SilenceListArgs {
    #[command(flatten)]
    listing: ListingArgs,
    /// Include expired silences.
    #[arg(long)]
    all: bool,
    /// Maximum number of silences to list.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    limit: usize,
}

#[derive(Debug, clap::Args)]
struct NewSilenceArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// An alert's name, a host's name, labels, or several, such as HostLost 'instance=~"web.*"'. With --repeat, none means all alerts.
    #[arg(value_name = "MATCHER", required_unless_present = "repeat")]
    matchers: Vec<String>,
    /// Reason for the silence.
    #[arg(long, short, visible_alias = "reason", value_name = "TEXT")]
    comment: String,
    /// Duration of the silence.
    #[arg(long = "for", value_name = "DURATION", default_value = "1h")]
    duration: String,
    /// Start time, such as 2030-01-31T22:00:00+01:00. Defaults to now.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    from: Option<i64>,
    /// Mute at these times every week, such as 'sun 22:00-06:00', 'mon-fri 01:00-02:00' or 'daily 22:00-06:00'.
    #[arg(long, value_name = "DAYS TIMES", conflicts_with_all = ["duration", "from"])]
    repeat: Option<String>,
    /// Time zone of --repeat, such as Europe/Berlin. Defaults to this machine's.
    #[arg(long, requires = "repeat")]
    zone: Option<String>,
    /// Creator of the silence. Defaults to your user name.
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
}

/// Runs the command. Returns the text to print.
pub(crate) fn run(args: &SilenceArgs) -> Result<String, CliError> {
    match &args.command {
        None => list(&args.list),
        Some(SilenceCommand::List(args)) => list(args),
        Some(SilenceCommand::Add(args)) => add(args),
        Some(SilenceCommand::Export(to)) => export(to),
        Some(SilenceCommand::Expire { to, id }) => {
            BrokerRequest::to("silences/expire").with("id", [id]).send(to)?;
            Ok("Silence expired.".to_owned())
        }
    }
}

fn list(args: &SilenceListArgs) -> Result<String, CliError> {
    let states: &[&str] = if args.all { &[] } else { &["active", "pending"] };
    let request = BrokerRequest::to("silences").with("state", states).with("limit", [args.limit]);

    request.list(&args.listing, |answer: &SilenceList| {
        let head = ["ID", "STATE", "MATCHERS", "FROM", "UNTIL", "ALERTS", "BY", "COMMENT"];
        let rows: Vec<_> = answer.silences.iter().map(silence_row).collect();
        match answer.total == 0 {
            true => "No silences.".to_owned(),
            false => partial_table(&head, &rows, answer.total),
        }
    })
}

fn add(args: &NewSilenceArgs) -> Result<String, CliError> {
    args.matchers.iter().for_each(|word| crate::typed_values::warn_of_mistyped(word));
    let zone =
        args.repeat.as_ref().map(|_| args.zone.clone().map_or_else(own_zone, Ok)).transpose()?;
    let SavedSilence { silence, exporter_matchers, warning } = BrokerRequest::to("silences")
        // A muted heartbeat would set off the dead man's switch.
        .with("filter", args.matchers.is_empty().then_some("alertname!=Heartbeat"))
        .with("repeat", &args.repeat)
        .with("zone", zone)
        .with_matchers(&args.matchers)
        .with("word", args.matchers.iter().filter(|word| !has_operator(word)))
        .with("with_exporters", [true])
        .with("by", author(args.by.as_deref()))
        .with("comment", [&args.comment])
        .with("duration", args.repeat.is_none().then_some(&args.duration))
        .with("starts_ms", args.from)
        .post(&args.to)?;

    super::print_warning(warning.as_deref());
    if silence.alerts == 0 {
        warn_of_host_label(&args.matchers);
    }
    if let Some(matchers) = exporter_matchers {
        crate::output::complain(&format!(
            "warning: this does not mute the host's local exporters; for those, add a silence with {}",
            Vec::from_iter(matchers.iter().map(quoted)).join(" ")
        ));
    }

    // The count shows at once that a matcher is mistyped, or wider than was meant.
    Ok(format!(
        "Silence {} lasts from {} until {}{}. It currently mutes {}.",
        silence.id,
        time_cell(silence.starts_ms),
        time_cell(silence.ends_ms),
        schedule_text(&silence),
        alert_count(silence.alerts),
    ))
}

fn export(to: &BrokerTarget) -> Result<String, CliError> {
    let mut commands = Vec::new();
    let mut offset = 0;
    loop {
        let SilenceList { silences, .. } = BrokerRequest::to("silences")
            .with("state", ["active", "pending"])
            .with("offset", [offset])
            .get(to)?;
        if silences.is_empty() {
            return Ok(commands.join("\n"));
        }
        offset += silences.len();

        for silence in silences.iter().filter(|silence| silence.repeat.is_some()) {
            let options = [
                ("repeat", silence.repeat.as_deref()),
                ("zone", silence.zone.as_deref()),
                ("comment", Some(&silence.comment)),
                ("by", Some(&silence.by)),
            ];
            let options = options
                .map(|(key, value)| format!("--{key}={}", quoted(value.unwrap_or_default())));
            let matchers = Vec::from_iter(silence.matchers.iter().map(quoted));
            commands.push(format!(
                "strobe silence add {} {}",
                options.join(" "),
                matchers.join(" ")
            ));
        }
    }
}

fn quoted(text: impl AsRef<str>) -> String {
    format!("'{}'", strobe_wire::foreign::line(text.as_ref()).replace('\'', r"'\''"))
}

fn own_zone() -> Result<String, CliError> {
    let name = jiff::tz::TimeZone::system().iana_name().map(str::to_owned);
    name.ok_or_else(|| {
        CliError::usage(
            "this machine's time zone has no name; give one with --zone, such as Europe/Berlin",
        )
    })
}

fn schedule_text(silence: &ListedSilence) -> String {
    let zone = silence.zone.as_deref().unwrap_or_default();
    silence.repeat.as_ref().map(|times| format!(", and repeats {times} {zone}")).unwrap_or_default()
}

fn silence_row(silence: &ListedSilence) -> Vec<String> {
    let exporters = if silence.covers_exporters { " (and local exporters)" } else { "" };
    vec![
        silence.id.clone(),
        silence.state.to_string(),
        silence.matchers.join(" ") + exporters,
        time_cell(silence.starts_ms),
        time_cell(silence.ends_ms) + &schedule_text(silence),
        silence.alerts.to_string(),
        silence.by.clone(),
        silence.comment.clone(),
    ]
}

fn parse_time(text: &str) -> Result<i64, CliError> {
    strobe_broker::api::moment_ms(text).ok_or_else(|| {
        CliError::usage("expected a date, time and UTC offset, such as 2030-01-31T22:00:00+01:00")
    })
}
