//! A Prometheus of our own: started, spoken to over HTTP/1.0, ended by its process id.

use serde_json::Value;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use strobe_test_support::{Process, WAIT_LIMIT, free_port, wait};

#[derive(Debug)]
pub(crate) struct Prometheus {
    process: Process,
    address: String,
}

impl Prometheus {
    pub(crate) fn start(dir: &Path) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        std::fs::write(dir.join("prometheus.yml"), "global: {}\n").expect("a temporary file");
        let process = Process::spawn(
            Command::new("prometheus")
                .arg(format!("--config.file={}", dir.join("prometheus.yml").display()))
                .arg(format!("--storage.tsdb.path={}", dir.join("theirs").display()))
                .arg(format!("--web.listen-address={address}"))
                .arg("--web.enable-remote-write-receiver")
                .arg("--log.level=error")
                .stdin(Stdio::null())
                .stdout(Stdio::null()),
        );
        let mut started = Self { process, address };
        started.wait();
        started
    }

    pub(crate) fn write(&self, body: &[u8]) -> (u16, String) {
        let head = format!(
            "POST /api/v1/write HTTP/1.0\r\nContent-Encoding: snappy\r\nContent-Type: \
             application/x-protobuf\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        self.exchange(&[head.as_bytes(), body].concat()).expect("Prometheus runs")
    }

    pub(crate) fn ask(&self, path: &str, query: &str) -> (u16, Value) {
        let request = format!("GET {path}?{query} HTTP/1.0\r\n\r\n");
        let (status, body) = self.exchange(request.as_bytes()).expect("Prometheus runs");
        let body = serde_json::from_str(&body).unwrap_or(Value::String(body));
        (status, body)
    }

    fn exchange(&self, request: &[u8]) -> std::io::Result<(u16, String)> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(WAIT_LIMIT))?;
        stream.write_all(request)?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
        let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or(0);
        Ok((status, body.to_owned()))
    }

    fn wait(&mut self) {
        wait("prometheus is ready", || {
            assert!(self.process.is_running(), "prometheus has ended at once");
            matches!(self.exchange(b"GET /-/ready HTTP/1.0\r\n\r\n"), Ok((200, _)))
        });
    }
}
