//! A running Strobe that asks for sign-in: in one process, apart, or as a cluster.

use crate::access::client::{HttpAnswer, HttpClient, encode_form, full_path, repeat};
pub(crate) use crate::access::client::{now_ms, until_available};
use serde_json::Value;
use std::path::Path;
use std::process::Command;
pub(crate) use strobe_tests::reserve_address;
use strobe_tests::{Folder, Process, binary, run, wait};
use strobe_wire::message::ApiRequest;

/// What a Strobe is started with. It has no agent and no default rules, and asks for sign-in unless a flag or a
/// variable says otherwise.
#[derive(Clone, Copy, Default)]
pub(crate) struct StrobeSetup<'a> {
    pub(crate) args: &'a [&'a str],
    pub(crate) env: &'a [(&'a str, &'a str)],
    /// The text of the configuration file.
    pub(crate) config: &'a str,
    /// If given, `strobe-broker` and `strobe-viz` are started in place of `strobe up`.
    pub(crate) viz_args: Option<&'a [&'a str]>,
}

/// One broker with its dashboard. They end when it is dropped.
pub(crate) struct TestStrobe {
    /// A client without credentials.
    pub(crate) http: HttpClient,
    pub(crate) broker: Process,
    pub(crate) viz: Option<Process>,
    /// What [`Self::restart`] runs.
    pub(crate) command_line: Command,
    pub(crate) quic: String,
    /// Holds `strobe.toml`, `output.log`, and the directories `state` and `viz`.
    pub(crate) folder: Folder,
}

impl TestStrobe {
    /// Starts `strobe up`, and waits until it answers.
    pub(crate) fn start(name: &str, args: &[&str]) -> Self {
        Self::start_with(name, &StrobeSetup { args, ..StrobeSetup::default() })
    }

    pub(crate) fn start_with(name: &str, setup: &StrobeSetup<'_>) -> Self {
        Self::start_in(Folder::new(&format!("access-{name}")), setup)
    }

    /// Starts in a folder that the test may have filled.
    pub(crate) fn start_in(folder: Folder, setup: &StrobeSetup<'_>) -> Self {
        let (address, quic) = (reserve_address(), reserve_address());
        let (config, log) = (folder.path().join("strobe.toml"), folder.path().join(OUTPUT));
        std::fs::write(&config, setup.config).expect("the folder is writable");
        let command = |words: &[&str], dir: &str| {
            let mut command = Command::new(binary(words[0]));
            command.args(&words[1..]).arg("--dir").arg(folder.path().join(dir));
            command.arg("--config").arg(&config).envs(ENV).envs(setup.env.iter().copied());
            command
        };

        let mut command_line = match setup.viz_args {
            None => command(&["strobe", "up", "--no-agent", "--listen", &address], "state"),
            Some(_) => command(&["strobe-broker"], "state"),
        };
        command_line.args(["--broker-listen", &quic]).args(setup.args);
        let mut viz = command(&["strobe-viz", "--broker", &quic, "--listen", &address], "viz");

        let broker = Process::start_logged(&mut command_line, &log);
        let http = HttpClient::new(&address);
        let mut strobe = Self { http, broker, viz: None, command_line, quic, folder };
        strobe.wait_for_broker();
        if let Some(args) = setup.viz_args {
            let token = strobe.command(&["token", "create"]).expect("a token");
            strobe.viz =
                Some(Process::start_logged(viz.args(["--token", &token]).args(args), &log));
        }
        strobe.wait_for_dashboard();
        strobe
    }

    /// Starts three voters, whose ids are their indexes plus one.
    pub(crate) fn start_cluster(name: &str, args: &[&str]) -> [Self; 3] {
        Self::form_cluster([1, 2, 3].map(|id| Self::start(&format!("{name}-{id}"), args)))
    }

    /// Makes this broker the founder of a cluster with two more.
    pub(crate) fn into_cluster(self, name: &str) -> [Self; 3] {
        let [second, third] = [2, 3].map(|id| Self::start(&format!("{name}-{id}"), &[]));
        Self::form_cluster([self, second, third])
    }

    pub(crate) fn form_cluster(all: [Self; 3]) -> [Self; 3] {
        let [first, others @ ..] = &all;

        first.command(&["cluster", "init", "--address", &first.quic]).expect("a cluster of one");
        for other in others {
            // An election may come between the token and its use.
            let join = ["cluster", "join", &first.quic, "--address", &other.quic, "--token"];
            wait("the broker joins", || {
                let token = first.command(&["cluster", "token"]);
                token.and_then(|token| other.command(&[&join[..], &[&token]].concat())).is_ok()
            });
        }

        for strobe in &all {
            let all_vote = |answer: &HttpAnswer| answer.text.matches("\"voter\"").count() == 3;
            repeat(|| strobe.owner("GET", "cluster", &[]), all_vote);
        }
        all
    }

    /// Starts the broker again, after it was killed or terminated.
    pub(crate) fn restart(&mut self) {
        let log = self.folder.path().join(OUTPUT);
        self.broker = Process::start_logged(&mut self.command_line, &log);
        self.wait_for_broker();
        self.wait_for_dashboard();
    }

    /// Returns the broker's state directory.
    pub(crate) fn dir(&self) -> String {
        format!("{}/state", self.folder.text())
    }

    /// Returns all that the programs have printed and logged.
    pub(crate) fn output(&self) -> String {
        let bytes = std::fs::read(self.folder.path().join(OUTPUT)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Waits for a line of output with `text`, and returns the rest of the last such line.
    pub(crate) fn wait_for_line(&self, text: &str) -> String {
        let rest = || Some(self.output().rsplit_once(text)?.1.split_once('\n')?.0.to_owned());
        wait(text, || rest().is_some());
        rest().expect("it was just there")
    }

    /// Runs `strobe ARGS --dir DIR`. Returns what it printed, or its error.
    pub(crate) fn command(&self, args: &[&str]) -> Result<String, String> {
        let (is_done, printed, error) = run("strobe", &[args, &["--dir", &self.dir()]].concat());
        if is_done { Ok(printed.trim_end().to_owned()) } else { Err(printed + &error) }
    }

    /// Sends a request to the owner's socket.
    pub(crate) fn owner(&self, method: &str, path: &str, params: &[(&str, &str)]) -> HttpAnswer {
        let (method, path, query) = (method.to_owned(), full_path(path), encode_form(params));
        let request = ApiRequest { method, path, query, ..ApiRequest::default() };
        let limit = strobe_tests::WAIT_LIMIT;

        let (status, text) = match strobe_broker::control::ask(self.dir().as_ref(), request, limit)
        {
            Ok(answer) => (answer.status, String::from_utf8_lossy(&answer.body).into_owned()),
            Err(why) => (0, why.to_string()),
        };
        HttpAnswer { status, head: String::new(), text }
    }

    /// Returns this broker's audit entries, oldest first.
    pub(crate) fn audit(&self) -> Vec<Value> {
        let log = until_available(|| self.owner("GET", "audit", &[("last", "10000")])).text;
        log.trim().lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }

    /// Adds a user with [`PASSWORD`]. An empty `only` allows all labels.
    pub(crate) fn add_user(&self, name: &str, role: &str, only: &str) {
        let params = [("name", name), ("role", role), ("password", PASSWORD), ("only", only)];
        self.create("users/add", "users/remove", &params);
    }

    /// Creates a key, and returns its secret. An empty `only` allows all labels.
    pub(crate) fn create_key(&self, name: &str, role: &str, only: &str) -> String {
        let params = [("name", name), ("role", role), ("only", only)];
        let answer = self.create("keys/create", "keys/revoke", &params);
        answer["secret"].as_str().expect("a secret").to_owned()
    }

    /// Signs in with [`PASSWORD`], once this broker knows the user.
    pub(crate) fn sign_in(&self, name: &str) -> HttpClient {
        let field = format!("\"name\":{}", Value::from(name));
        repeat(|| self.owner("GET", "users", &[]), |users| users.text.contains(&field));

        let form = [("name", name), ("password", PASSWORD)];
        self.http.with_cookies_of(&until_available(|| self.http.post("sign-in", &form)))
    }

    /// Returns a client with this key, once this broker knows it.
    pub(crate) fn with_key(&self, key: &str) -> HttpClient {
        let client = self.http.with_key(key);
        repeat(|| client.get("whoami"), |answer| answer.status == 200);
        client
    }

    fn create(&self, path: &str, undo_path: &str, params: &[(&str, &str)]) -> Value {
        let params: Vec<_> = params.iter().copied().filter(|param| !param.1.is_empty()).collect();
        let attempt = || {
            // An election may lose the answer to a change that was made, and the name would stay taken.
            let answer = self.owner("POST", path, &params);
            if answer.status != 200 {
                self.owner("POST", undo_path, &params[..1]);
            }
            answer
        };
        repeat(attempt, |answer| matches!(answer.status, 200 | 400 | 404)).json()
    }

    fn wait_for_broker(&mut self) {
        wait("the broker answers", || {
            assert!(self.broker.is_running(), "the broker has ended");
            self.owner("GET", "/-/ready", &[]).status == 200
        });
    }

    fn wait_for_dashboard(&mut self) {
        let address = self.http.address.clone();
        self.wait_for_line(&format!("://{address}"));

        if self.http.tls.is_none() && self.output().contains(&format!("https://{address}")) {
            // A test that brings its own certificate has to say whom it trusts.
            let dir = if self.viz.is_some() { "viz" } else { "state" };
            let authority = format!("{}/{dir}/authority.crt", self.folder.text());
            if !Path::new(&authority).exists() {
                return;
            }
            self.http = self.http.trusting(&authority);
        }
        self.http.json("whoami");
    }
}

impl Drop for TestStrobe {
    fn drop(&mut self) {
        if std::thread::panicking() {
            strobe_wire::program::complain(&format!("{}:\n{}", self.folder.text(), self.output()));
        }
    }
}

/// The password of every user that [`TestStrobe::add_user`] adds.
pub(crate) const PASSWORD: &str = "a password for tests only";
const OUTPUT: &str = "output.log";
/// Default rules would tell of the machine that runs the test.
const ENV: [(&str, &str); 2] = [("STROBE_DEFAULT_RULES", "false"), ("STROBE_SIGN_IN", "always")];
