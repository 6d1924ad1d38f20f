//! Runs a program of the user's own. It gets the message in its environment and on standard input, and no shell
//! ever sees a label.

use crate::notify::attempt::{SendAttempt, deferred, unanswered};
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use strobe_rules::message_template::{MarkupKind, TemplateField, TextLimit};
use strobe_rules::notification::DeliveryOutcome;

pub(super) fn send(attempt: &SendAttempt<'_>) -> Result<String, DeliveryOutcome> {
    let cannot_run =
        |why| deferred(format!("cannot run {}: {why}", attempt.settings.text("command")));

    // The writing end stays open here, so waiting on the pipe is a pause even if the program closes it.
    let (reader, writer) = io::pipe().map_err(cannot_run)?;
    let mut child = start(attempt, &writer).map_err(cannot_run)?;

    let mut output = Vec::new();
    let status = loop {
        match child.try_wait() {
            Ok(Some(status)) => break status,
            Ok(None) if !attempt.time_left().is_zero() => {
                read_output(&reader, &mut output, POLL_INTERVAL_MS);
            }
            _ => {
                // The whole group goes, or a script would leave its hanging curl behind.
                let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
                let _ = child.kill().and_then(|()| child.wait());
                return Err(unanswered(format!(
                    "{}; the program was killed",
                    attempt.timeout_text()
                )));
            }
        }
    };
    // The program may have written more between the last read and its exit.
    read_output(&reader, &mut output, 0);

    let answer = format!("{status} {}", String::from_utf8_lossy(&output));
    if status.success() { Ok(answer) } else { Err(deferred(answer)) }
}

fn start(attempt: &SendAttempt<'_>, output: &PipeWriter) -> io::Result<Child> {
    // The broker's own environment holds its secrets.
    let mut command = match attempt.settings.text("command") {
        path if path.contains('/') => Command::new(attempt.request.channels.path_of(path)),
        name => Command::new(name),
    };
    command.env_clear().envs(environment(attempt));

    let args = attempt.settings.texts("args");
    // An argument may be a token, which the program could repeat in its output.
    args.iter().filter(|arg| !arg.contains(' ')).for_each(|arg| attempt.hide(arg));

    // A file in memory, unlike a pipe, does not block if the program never reads it, and needs no disk.
    let input = File::from(memfd_create("notification", MFdFlags::MFD_CLOEXEC)?);
    // Writing at an offset leaves the file's position at the start, where the program reads.
    input.write_all_at(format!("{}\n", attempt.message.webhook_json(usize::MAX)).as_bytes(), 0)?;
    command.args(args).stdin(input).stdout(output.try_clone()?).stderr(output.try_clone()?);
    // With a group of its own, the program can be killed together with its children.
    strobe_wire::program::spawn(command.process_group(0))
}

fn environment(attempt: &SendAttempt<'_>) -> BTreeMap<String, String> {
    let mut variables = BTreeMap::from([("PATH".to_owned(), PATH.to_owned())]);
    for field in attempt.settings.section("env").templates() {
        // A fixed value may be a password.
        if !field.text.contains("{{") {
            attempt.hide(field.text);
        }
        variables.insert(field.key.to_owned(), attempt.free_text(field));
    }

    let input = &attempt.message.input;
    let text = |text| {
        attempt.message.field(
            TemplateField { key: "", text, default: "" },
            MarkupKind::Plain,
            VALUE_LIMIT,
        )
    };
    let fixed = [
        ("STROBE_ALERT_ID", input.notification.id.clone()),
        ("STROBE_ALERT_STATUS", text("{{ .Status }}")),
        ("STROBE_ALERT_TITLE", text("{{ .DefaultTitle }}")),
        ("STROBE_ALERT_TEXT", text("{{ .DefaultText }}")),
        ("STROBE_ALERT_MAY_BE_REPEAT", input.notification.may_be_repeat.to_string()),
    ];
    variables.extend(fixed.map(|(name, value)| (name.to_owned(), value)));

    // The prefix keeps a label from setting a variable such as LD_PRELOAD.
    for (prefix, labels) in
        [("LABEL", input.common_labels()), ("ANNOTATION", input.common_annotations())]
    {
        for (name, value) in labels.0 {
            // A shell cannot refer to a variable with other characters in its name.
            let name = name.replace(|next: char| !next.is_ascii_alphanumeric(), "_");
            variables.insert(format!("STROBE_ALERT_{prefix}_{name}"), value);
        }
    }
    // A zero byte or an oversized value would keep the program from starting.
    variables
        .into_iter()
        .map(|(name, value)| (name, VALUE_LIMIT.cut(&value.replace('\0', " "))))
        .collect()
}

/// Keeps the beginning of the output. The rest is read and dropped, so that the program does not block.
fn read_output(mut reader: &PipeReader, output: &mut Vec<u8>, wait_ms: u16) {
    if poll(&mut [PollFd::new(reader.as_fd(), PollFlags::POLLIN)], wait_ms) == Ok(1) {
        let mut buffer = [0; OUTPUT_BYTES_MAX];
        let count = reader.read(&mut buffer).unwrap_or(0);
        output.extend_from_slice(&buffer[..count.min(OUTPUT_BYTES_MAX - output.len())]);
    }
}

const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// Linux refuses to start a program with a variable of 128 KiB.
const VALUE_LIMIT: TextLimit = TextLimit::Bytes(64 << 10);
const OUTPUT_BYTES_MAX: usize = 8192;
const POLL_INTERVAL_MS: u16 = 10;
