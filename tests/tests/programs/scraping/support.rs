//! A folder with a `prometheus.yml`, and the programs around it.

use crate::access::client::{HttpClient, encode_form, until_available};
use crate::access::support::TestStrobe;
use serde_json::Value;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use strobe_tests::{Folder, Process, reserve_address, wait};

pub(super) struct ScrapeSite {
    programs: Vec<Process>,
    pub(super) folder: Folder,
    pub(super) file: String,
}

impl ScrapeSite {
    pub(super) fn new(name: &str) -> Self {
        let folder = Folder::new(&format!("scrape-{name}"));
        Self { programs: Vec::new(), file: format!("{}/prometheus.yml", folder.text()), folder }
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        std::fs::write(self.folder.path().join(name), text).expect("the folder is writable");
    }

    /// Takes each job as the inside of a YAML map.
    pub(super) fn write_jobs(&self, jobs: &[String]) {
        self.write(
            "prometheus.yml",
            &format!(
                "global: {{scrape_interval: 1s}}\nscrape_configs:\n- {{{}}}",
                jobs.join("}\n- {")
            ),
        );
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().expect("a program"));
        command.args(words).current_dir(self.folder.path());
        command
    }

    pub(super) fn start(&mut self, line: &str, address: &str) {
        let log = self.folder.path().join("programs.log");
        let mut program = Process::start_logged(&mut self.command(line), &log);
        wait(line, || {
            assert!(program.is_running(), "{:?}", std::fs::read_to_string(&log));
            TcpStream::connect(address).is_ok()
        });
        self.programs.push(program);
    }

    /// Starts a program of the Prometheus project.
    pub(super) fn serve(&mut self, line: &str) -> HttpClient {
        let address = reserve_address();
        self.start(&format!("{line} --web.listen-address={address}"), &address);
        HttpClient::new(&address)
    }

    pub(super) fn strobe(&self, name: &str) -> (TestStrobe, HttpClient) {
        let strobe = TestStrobe::start(name, &["--prometheus-config", &self.file]);
        let client = operator(&strobe);
        (strobe, client)
    }
}

pub(super) fn operator(strobe: &TestStrobe) -> HttpClient {
    strobe.with_key(&strobe.create_key("all", "operator", ""))
}

pub(super) fn job(name: &str, address: &str, options: &str) -> String {
    format!("job_name: {name}, static_configs: [{{targets: ['{address}']}}], {options}")
}

/// Starts a server that calls `answer` with the head of each request, in lower case. Returns its address.
pub(super) fn mock(
    answer: impl Fn(&str, &TcpStream) -> io::Result<()> + Send + Sync + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let answer = Arc::new(answer);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let answer = Arc::clone(&answer);
            std::thread::spawn(move || {
                let mut reader = BufReader::new(&stream);
                let mut head = String::new();
                while reader.read_line(&mut head)? > 2 {}
                head.make_ascii_lowercase();
                let len = head
                    .lines()
                    .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
                reader.read_exact(&mut vec![0; len.unwrap_or(0)])?;
                answer(&head, &stream)
            });
        }
    });
    address
}

/// `head` is the status, and any headers.
pub(super) fn respond(mut stream: &TcpStream, head: &str, body: &str) -> io::Result<()> {
    stream.write_all(
        format!(
            "HTTP/1.1 {head}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
        .as_bytes(),
    )
}

pub(super) fn page(body: &'static str) -> String {
    mock(move |_, stream| respond(stream, "200 OK", body))
}

pub(super) fn query(client: &HttpClient, expression: &str) -> Vec<Value> {
    let answer = until_available(|| client.get(&query_path(expression))).json();
    answer["data"]["result"].as_array().expect("a result").clone()
}

#[expect(clippy::print_stdout, reason = "a failure then shows what was awaited")]
pub(super) fn await_series(client: &HttpClient, expression: &str, count: usize) {
    println!("waiting for {count} of {expression}");
    client.wait_for(&query_path(expression), |it| {
        it["data"]["result"].as_array().is_some_and(|all| all.len() == count)
    });
}

#[expect(clippy::print_stdout, reason = "a failure then shows what was awaited")]
pub(super) fn await_text(client: &HttpClient, path: &str, text: &str) {
    println!("waiting for {text:?} in {path}");
    client.wait_for(path, |it| it.to_string().contains(text));
}

fn query_path(expression: &str) -> String {
    format!("/api/v1/query?{}", encode_form(&[("query", expression)]))
}
