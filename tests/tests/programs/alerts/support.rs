//! A running Strobe with rules and routes, in one process, apart or as a cluster, and a client for its HTTP port.

use serde_json::{Value, json};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::{SystemTime, UNIX_EPOCH};
use strobe_store::RemoteSeries;
pub(crate) use strobe_tests::reserve_address;
use strobe_tests::{Folder, Process, poll_until, run, wait};
use strobe_wire::schema::Labels;

/// What a Strobe is started with. It has no agent, and no default rules unless `args` turns them on.
#[derive(Clone, Copy, Default)]
pub(crate) struct AlertingSetup<'a> {
    /// The text of `rules.yml`; empty for none.
    pub(crate) rules: &'a str,
    /// The text of `alertmanager.yml`; empty for none.
    pub(crate) routing: &'a str,
    pub(crate) args: &'a [&'a str],
}

/// One broker with its dashboard. They end when it is dropped.
pub(crate) struct TestStrobe {
    pub(crate) http: HttpClient,
    pub(crate) broker: Process,
    viz: Option<Process>,
    pub(crate) command_line: Vec<String>,
    pub(crate) quic: String,
    /// Holds `rules.yml`, `alertmanager.yml` and the state directory.
    pub(crate) folder: Folder,
}

/// Speaks to Strobe, Prometheus or Alertmanager at `127.0.0.1:PORT`.
#[derive(Clone)]
pub(crate) struct HttpClient(pub(crate) String);

#[derive(Debug, Default)]
pub(crate) struct HttpAnswer {
    /// 0 if there was no answer.
    pub(crate) status: u16,
    pub(crate) text: String,
}

impl TestStrobe {
    /// Starts `strobe up`, and waits until it does the alerting.
    pub(crate) fn start(name: &str, setup: AlertingSetup<'_>) -> Self {
        let http = reserve_address();
        let strobe =
            Self::launch(name, setup, &["strobe", "up", "--no-agent", "--listen", &http], &http);
        strobe.wait_until_alerting();
        strobe
    }

    /// Starts `strobe-broker` and `strobe-viz`.
    pub(crate) fn start_apart(name: &str, setup: AlertingSetup<'_>) -> Self {
        let mut strobe = Self::launch(name, setup, &["strobe-broker"], &reserve_address());
        let token = strobe.command(&["token", "create"]).expect("a token");
        let dir = format!("{}/viz", strobe.folder.text());
        let args = [
            "--broker",
            &strobe.quic,
            "--token",
            &token,
            "--dir",
            &dir,
            "--listen",
            &strobe.http.0,
        ];
        strobe.viz = Some(Process::start("strobe-viz", &args));
        strobe.wait_until_alerting();
        strobe
    }

    /// Starts three voters, whose ids are their indexes plus one. Only the first is given the files.
    pub(crate) fn start_cluster(name: &str, setup: AlertingSetup<'_>) -> [Self; 3] {
        let bare = AlertingSetup { args: setup.args, ..AlertingSetup::default() };
        let all = [1, 2, 3]
            .map(|id| Self::start(&format!("{name}-{id}"), if id == 1 { setup } else { bare }));
        let [first, others @ ..] = &all;

        first.command(&["cluster", "init", "--address", &first.quic]).expect("a cluster of one");
        for other in others {
            // An election may come between the token and its use.
            wait("the broker joins", || {
                let join = |token: String| {
                    other.command(&[
                        "cluster",
                        "join",
                        &first.quic,
                        "--token",
                        &token,
                        "--address",
                        &other.quic,
                    ])
                };
                first.command(&["cluster", "token"]).and_then(join).is_ok()
            });
        }

        for strobe in &all {
            wait("all three vote", || {
                strobe.http.get("/api/strobe/v1/cluster").text.matches("\"voter\"").count() == 3
            });
            strobe.wait_until_alerting();
        }
        all
    }

    /// Starts the broker again, after it was killed or terminated.
    pub(crate) fn restart(&mut self) {
        self.broker = start_broker(&self.command_line);
    }

    /// Runs `strobe ARGS --dir DIR`. Returns what it printed, or its error.
    pub(crate) fn command(&self, args: &[&str]) -> Result<String, String> {
        let dir = format!("{}/state", self.folder.text());
        let (is_done, printed, error) = run("strobe", &[args, &["--dir", &dir]].concat());
        if is_done { Ok(printed.trim_end().to_owned()) } else { Err(printed + &error) }
    }

    pub(crate) fn wait_until_alerting(&self) {
        self.http.json("/api/v2/alerts");
    }

    fn launch(name: &str, setup: AlertingSetup<'_>, program: &[&str], http: &str) -> Self {
        let (folder, quic) = (Folder::new(&format!("alerts-{name}")), reserve_address());
        let dir = format!("{}/state", folder.text());
        let words = [program, &["--dir", &dir, "--broker-listen", &quic], setup.args].concat();
        let mut command_line: Vec<String> = words.into_iter().map(str::to_owned).collect();

        let files = [
            ("--rules", "rules.yml", setup.rules),
            ("--alertmanager-config", "alertmanager.yml", setup.routing),
        ];
        for (flag, file, text) in files.into_iter().filter(|(_, _, text)| !text.is_empty()) {
            let path = format!("{}/{file}", folder.text());
            std::fs::write(&path, text).expect("the folder is writable");
            command_line.extend([flag.to_owned(), path]);
        }

        let broker = start_broker(&command_line);
        Self { http: HttpClient(http.to_owned()), broker, viz: None, command_line, quic, folder }
    }
}

impl HttpClient {
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.0)
    }

    pub(crate) fn get(&self, path: &str) -> HttpAnswer {
        self.send(&format!("GET {path}"), &[], b"")
    }

    pub(crate) fn post_form(&self, path: &str, form: &str) -> HttpAnswer {
        self.send(
            &format!("POST {path}"),
            &["Content-Type: application/x-www-form-urlencoded"],
            form.as_bytes(),
        )
    }

    pub(crate) fn post_json(&self, path: &str, body: &Value) -> HttpAnswer {
        self.send(
            &format!("POST {path}"),
            &["Content-Type: application/json"],
            body.to_string().as_bytes(),
        )
    }

    /// Returns the JSON at `path`, once it can be had.
    pub(crate) fn json(&self, path: &str) -> Value {
        until_available(|| self.get(path)).json()
    }

    /// Waits until the JSON at `path` is as wanted, and returns it.
    pub(crate) fn wait_for(&self, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        poll_until(|| match self.json(path) {
            found if is_wanted(&found) => Ok(found),
            found => Err(format!("{path} still answers {found}")),
        })
    }

    /// Posts alerts with these labels, which fire until the test ends.
    pub(crate) fn fire(&self, labels: &[Value]) {
        let alerts = labels
            .iter()
            .map(|labels| json!({ "labels": labels, "endsAt": "2100-01-01T00:00:00Z" }));
        let alerts = alerts.collect();
        until_available(|| self.post_json("/api/v2/alerts", &alerts));
    }

    /// Stores one sample of the present time for each label set, by remote-write.
    pub(crate) fn write(&self, series: &[Labels], value: f64) {
        let samples = vec![(now_ms(), value)];
        let series: Vec<_> = series
            .iter()
            .map(|labels| RemoteSeries { labels: labels.clone(), samples: samples.clone() })
            .collect();
        let headers = ["Content-Type: application/x-protobuf", "Content-Encoding: snappy"];
        until_available(|| {
            self.send("POST /api/v1/write", &headers, &strobe_broker::remote_write::encode(&series))
        });
    }

    /// Sends `request`, such as `DELETE /path`. Go's servers answer HTTP/1.0 without chunks.
    pub(crate) fn send(&self, request: &str, headers: &[&str], body: &[u8]) -> HttpAnswer {
        let first =
            format!("{request} HTTP/1.0\r\nHost: {}\r\nContent-Length: {}", self.0, body.len());
        let head = [&[first.as_str()], headers, &["", ""]].concat().join("\r\n");
        let answer = self.exchange(&[head.as_bytes(), body].concat()).unwrap_or_default();

        let (head, text) = answer.split_once("\r\n\r\n").unwrap_or_default();
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
        HttpAnswer { status, text: text.to_owned() }
    }

    fn exchange(&self, request: &[u8]) -> io::Result<String> {
        let mut stream = TcpStream::connect(&self.0)?;
        stream.set_read_timeout(Some(strobe_tests::WAIT_LIMIT))?;
        stream.write_all(request)?;

        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    }
}

impl HttpAnswer {
    /// Returns the body of an answer that must be a success.
    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text);
        serde_json::from_str(&self.text).unwrap_or_else(|why| panic!("{why}: {:.300}", self.text))
    }
}

/// Repeats a request for as long as the server is starting or has no leader. It must then succeed.
pub(crate) fn until_available(request: impl Fn() -> HttpAnswer) -> HttpAnswer {
    poll_until(|| {
        let answer = request();
        match answer.status {
            200..300 => Ok(answer),
            0 | 502..=504 => Err(format!("{answer:?}")),
            _ => panic!("{answer:?}"),
        }
    })
}

/// Returns an `alertmanager.yml` that sends each alert name at once to `URL/ops`, the channel `ops/webhook/0`.
pub(crate) fn routing_to(url: &str) -> String {
    format!(
        "route: {{receiver: ops, group_by: [alertname], group_wait: 0s, group_interval: 200ms}}\n\
         receivers:\n- name: ops\n  webhook_configs:\n  - url: {url}/ops\n"
    )
}

#[expect(clippy::disallowed_methods, reason = "real programs run by the real clock")]
pub(crate) fn now_ms() -> i64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    i64::try_from(elapsed.as_millis()).expect("it fits")
}

fn start_broker(command_line: &[String]) -> Process {
    let args: Vec<&str> = command_line[1..].iter().map(String::as_str).collect();
    // Default rules would tell of the machine that runs the test.
    let mut broker =
        Process::start_with(&command_line[0], &[("STROBE_DEFAULT_RULES", "false")], &args);
    broker.line();
    broker
}
