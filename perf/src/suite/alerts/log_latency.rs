//! From a line in a file to the webhook, with a keyword rule and a route that set no timer.
//!
//! A real `strobe-agent` follows the file. Each error has a number, which gives it an alert and a message of its own.

use super::figures::{STROBE, SystemFigures, side_by_side};
use super::programs::{AlertingFiles, ChildProgram, items, now_ms, sleep_ms};
use super::receiver::{WebhookMessage, WebhookReceiver};
use crate::suite::{BenchPaths, Measurement};
use crate::wait::wait_until;
use serde_json::json;
use std::fs::File;
use std::io::{self, Error, Write};
use std::process::Command;

pub(super) fn measure(bench: &BenchPaths, errors: usize) -> io::Result<Measurement> {
    let scratch = bench.scratch("log-latency").map_err(Error::other)?;
    let receiver = WebhookReceiver::start(0)?;
    let route = json!({ "group_by": ["..."] });
    let files = AlertingFiles::new(scratch.join(STROBE), route, &receiver.url())?;
    let keyword = json!({ "logs": r#"{service_name="shop"} |= "panic" | logfmt"#, "by": "number" });
    files.write_rules(&[
        json!({ "name": "logs", "rules": [{ "alert": "Panic", "keyword": keyword }] }),
    ])?;
    let site = files.strobe(bench, 1)?;

    let path = scratch.join("shop.log");
    let mut file = File::create(&path)?;
    let mut command = Command::new(bench.program("strobe-agent").map_err(Error::other)?);
    command.arg("--dir").arg(scratch.join("agent")).arg("--logs").arg(&path);
    command.args(["--broker", &site.brokers[0].address.to_string()]);
    command.args(["--token", &site.brokers[0].token().map_err(Error::other)?]);
    let _agent = ChildProgram::start(command, &scratch.join("agent.out"))?;

    // The error comes last, where the agent has to wait for the rest of a multi-line record.
    let mut plant = |number: usize| {
        let others = "level=info msg=served path=/cart status=200\n".repeat(OTHER_LINES);
        file.write_all(format!("{others}level=error msg=panic number={number}\n").as_bytes())
    };

    // One error that does not count shows that everything is connected.
    plant(errors)?;
    wait_until("the first error is notified", || !receiver.messages().is_empty())?;
    let mut planted_ms = Vec::new();
    for number in 0..errors {
        sleep_ms(ERROR_EVERY_MS);
        planted_ms.push(now_ms());
        plant(number)?;
    }

    // What is still missing after this is counted.
    drop(wait_until("all are notified", || errors < receiver.messages().len()));
    let messages = receiver.messages();
    let delay_ms = |(number, planted_ms): (usize, &i64)| {
        let message = messages.iter().find(|message| quotes(message, number))?;
        Some((message.at_ms - planted_ms) as f64)
    };
    let delays: Vec<f64> = planted_ms.iter().enumerate().filter_map(delay_ms).collect();

    let mut figures = SystemFigures::new(STROBE);
    figures.count("errors", "error lines", errors);
    figures.count("missing", "lines that no webhook quoted", errors - delays.len());
    figures.spread("line_ms", "line written → webhook, ms", delays);
    Ok(side_by_side("alerts-log-latency", &[figures], &["missing"]))
}

fn quotes(message: &WebhookMessage, number: usize) -> bool {
    let mut lines = items(&message.body["alerts"]).iter().map(|it| &it["annotations"]["log_lines"]);
    lines.any(|text| text.as_str().is_some_and(|it| it.ends_with(&format!(" number={number}"))))
}

/// It shares no factor with the rule's interval, so errors fall evenly between two evaluations.
const ERROR_EVERY_MS: i64 = 613;
/// With each error, which makes about 1,000 lines a second.
const OTHER_LINES: usize = 600;
