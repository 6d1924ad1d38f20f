//! Reading logs: Loki's API, rights, tails, clusters, and `strobe logs`. Lines are pushed over HTTP.

mod cluster;
mod command;
mod loki_api;
mod rights;
mod statistics;
mod web_socket;

use crate::access::client::{ClientStream, HttpClient, encode_form, now_ms, until_available};
use crate::access::support::{StrobeSetup, TestStrobe};
use serde_json::{Value, json};
use std::process::Command;
use strobe_tests::{Process, binary, wait};
use tungstenite::client::IntoClientRequest;
use tungstenite::http::HeaderName;
use tungstenite::{HandshakeError, Message, WebSocket};

/// A client of `/loki/api/v1/tail`.
struct TailSocket(WebSocket<Box<dyn ClientStream>>);

/// `strobe logs -f`, which prints to a file.
struct Follower {
    process: Process,
    log: std::path::PathBuf,
}

/// Starts `strobe up` without sign-in.
fn start_open(name: &str, env: &[(&str, &str)]) -> TestStrobe {
    let env = &[env, &[("STROBE_SIGN_IN", "never")]].concat();
    TestStrobe::start_with(name, &StrobeSetup { env, ..StrobeSetup::default() })
}

fn seconds_ago_ns(seconds: i64) -> i64 {
    (now_ms() / 1000 - seconds) * SECOND_NS
}

/// Pushes lines that all have the same timestamp.
fn push(http: &HttpClient, stream: &Value, time_ns: i64, lines: &[impl AsRef<str>]) {
    let values = lines.iter().map(|line| json!([time_ns.to_string(), line.as_ref()]));
    let body = json!({ "streams": [{ "stream": stream, "values": values.collect::<Value>() }] });
    until_available(|| http.post_json("/loki/api/v1/push", &body));
}

fn push_here(http: &HttpClient, stream: &Value, time_ns: i64, lines: &[impl AsRef<str>]) {
    until_available(|| http.store_here(stream, time_ns / 1_000_000, lines));
}

fn push_now(http: &HttpClient, service: &str, lines: &[impl AsRef<str>]) {
    push(http, &json!({ "service_name": service }), now_ms() * 1_000_000, lines);
}

fn loki_url(route: &str, params: &[(&str, &str)]) -> String {
    format!("/loki/api/v1/{route}?{}", encode_form(params))
}

/// Returns the texts in a list of streams.
fn texts(streams: &Value) -> Vec<String> {
    let values = streams.as_array().unwrap().iter().flat_map(|it| it["values"].as_array().unwrap());
    values.map(|value| value[1].as_str().unwrap().to_owned()).collect()
}

fn logs_command(strobe: &TestStrobe, args: &[&str]) -> Command {
    let mut command = Command::new(binary("strobe"));
    command.args(["logs", "--dir", &strobe.dir()]).args(args);
    command
}

impl TailSocket {
    /// Returns the status if the handshake is refused.
    fn open(http: &HttpClient, params: &[(&str, &str)]) -> Result<Self, u16> {
        let url = format!("ws://{}{}", http.address, loki_url("tail", params));
        let mut request = url.into_client_request().unwrap();
        for (name, value) in http.headers.iter().filter_map(|line| line.split_once(": ")) {
            request
                .headers_mut()
                .insert(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
        }
        match tungstenite::client(request, http.connect().unwrap()) {
            Ok((socket, _)) => Ok(Self(socket)),
            Err(HandshakeError::Failure(tungstenite::Error::Http(response))) => {
                Err(response.status().as_u16())
            }
            Err(why) => panic!("{why}"),
        }
    }

    /// Returns the next message, or the code with which the socket was closed.
    fn message(&mut self) -> Result<Value, u16> {
        loop {
            match self.0.read().unwrap() {
                Message::Text(text) => return Ok(serde_json::from_str(&text).unwrap()),
                Message::Close(frame) => return Err(frame.unwrap().code.into()),
                _ => {}
            }
        }
    }

    /// Reads messages until they have had at least `count` lines.
    fn lines(&mut self, count: usize) -> Vec<String> {
        let mut lines = Vec::new();
        while lines.len() < count {
            lines.extend(texts(&self.message().unwrap()["streams"]));
        }
        lines
    }
}

impl Follower {
    fn start(strobe: &TestStrobe, command: &mut Command) -> Self {
        let log = strobe.folder.path().join("follow.log");
        Self { process: Process::start_logged(command.args(["-f", "--raw"]), &log), log }
    }

    /// Waits until it has printed `text`, and returns all that it has printed.
    fn wait_for(&self, text: &str) -> String {
        let printed = || std::fs::read_to_string(&self.log).unwrap();
        wait(text, || printed().contains(text));
        printed()
    }
}

const ALL: &str = r#"{service_name=~".+"}"#;
const SECOND_NS: i64 = 1_000_000_000;
