//! What the whole-program tests share: real processes that end with the test, free ports, a
//! plain HTTP client and fake /proc trees.
//!
//! A process started here is ended by its own pid when its [`Process`] is dropped; nothing else is
//! ever signalled, and every address is on 127.0.0.1 or in a namespace that the test made.

pub mod ledger;
pub mod namespace;
pub mod relay;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use strobe_test_support::TestDir;

pub use strobe_test_support::{Process, WAIT_LIMIT, binary, poll_until, wait};

/// A folder that is removed with the test.
#[derive(Debug)]
pub struct Folder(TestDir);

impl Folder {
    /// A fresh one.
    ///
    /// # Panics
    /// If the temporary folder is not writable.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self(TestDir::new(name))
    }

    /// Its path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Its path as text.
    ///
    /// # Panics
    /// If the temporary folder's name is not UTF-8.
    #[must_use]
    pub fn text(&self) -> &str {
        self.0.to_str().expect("a UTF-8 temporary folder")
    }
}

/// Runs `program` of this build to its end: (succeeded, stdout, stderr).
///
/// # Panics
/// If it has not been built.
#[must_use]
pub fn run(program: &str, args: &[&str]) -> (bool, String, String) {
    let (code, out, error) = run_with(program, &[], args);
    (code == 0, out, error)
}

/// Runs `program` of this build to its end with these variables: (exit code, stdout, stderr).
///
/// # Panics
/// If it has not been built, or a signal ended it.
#[must_use]
pub fn run_with(program: &str, env: &[(&str, &str)], args: &[&str]) -> (i32, String, String) {
    let path = binary(program);
    let mut command = Command::new(&path);
    command
        .args(args)
        .env_remove("STROBE_DIR")
        .env("STROBE_FIND_SERVICES", "false")
        .envs(env.iter().copied());
    let out = command.output().unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let code = out.status.code().expect("it ends by itself");
    (code, text(&out.stdout), text(&out.stderr))
}

/// `127.0.0.1:port` with a port that is free for TCP and UDP at this moment.
///
/// # Panics
/// If loopback has no free port.
#[must_use]
pub fn free_address() -> String {
    loop {
        let tcp = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = tcp.local_addr().expect("bound");
        if UdpSocket::bind(address).is_ok() {
            return address.to_string();
        }
    }
}

/// Returns a free address on loopback. Its port is below those that Linux gives to outgoing connections, so it
/// stays free while a program starts or restarts.
#[must_use]
pub fn reserve_address() -> String {
    // Relaxed: the counter only has to give each caller another number.
    static TAKEN: AtomicU32 = AtomicU32::new(0);

    // A trial bind could outlive this function, in a child that another test is just starting.
    let table = |name| std::fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default();
    let sockets = ["tcp", "tcp6", "udp", "udp6"].map(table).concat();
    loop {
        let port = 12_000
            + (std::process::id() % 100 * 200 + TAKEN.fetch_add(1, Ordering::Relaxed)) % 20_000;
        if !sockets.contains(&format!(":{port:04X} ")) {
            return format!("127.0.0.1:{port}");
        }
    }
}

/// GET `path` from `address`: (status, body).
///
/// # Errors
/// What the socket says.
pub fn http_get(address: &str, path: &str) -> std::io::Result<(u16, String)> {
    http(address, &format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n"))
}

/// POST a form to `path` at `address`: (status, body).
///
/// # Errors
/// What the socket says.
pub fn http_post(address: &str, path: &str, form: &str) -> std::io::Result<(u16, String)> {
    let length = form.len();
    let kind = "application/x-www-form-urlencoded";
    let head = format!("POST {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close");
    let about = format!("Content-Type: {kind}\r\nContent-Length: {length}");
    http(address, &format!("{head}\r\n{about}\r\n\r\n{form}"))
}

/// Sends `request` as it is to `address`: (status, body).
///
/// # Errors
/// What the socket says.
pub fn http(address: &str, request: &str) -> std::io::Result<(u16, String)> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(WAIT_LIMIT))?;
    stream.write_all(request.as_bytes())?;
    let mut text = Vec::new();
    stream.read_to_end(&mut text)?;
    let text = String::from_utf8_lossy(&text).into_owned();
    let status = text.split(' ').nth(1).and_then(|s| s.parse().ok()).unwrap_or(0);
    let body = text.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    Ok((status, body.to_owned()))
}

/// The `data.result` array of an instant query, or an empty one while the server is not there.
#[must_use]
pub fn query(address: &str, expression: &str) -> Vec<serde_json::Value> {
    let path = format!("/api/v1/query?query={}", escape(expression));
    let Ok((200, body)) = http_get(address, &path) else { return Vec::new() };
    let json: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
    json["data"]["result"].as_array().cloned().unwrap_or_default()
}

/// Lets real processes run for a while.
#[expect(clippy::disallowed_methods, reason = "real processes need real time to pass")]
pub fn pause(ms: u64) {
    std::thread::sleep(Duration::from_millis(ms));
}

/// A copy of the real /proc files the agent reads, for a host of its own.
///
/// # Panics
/// If the temporary folder is not writable.
pub fn fake_procfs(root: &Path) {
    for file in FILES {
        let Ok(bytes) = std::fs::read(Path::new("/proc").join(file)) else { continue };
        let to = root.join(file);
        std::fs::create_dir_all(to.parent().expect("a file has a folder")).expect("writable");
        std::fs::write(to, bytes).expect("writable");
    }
}

#[expect(clippy::disallowed_methods, reason = "bounds how long a test waits for a process")]
fn now() -> Instant {
    Instant::now()
}

/// For a query string.
#[must_use]
pub fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

const FILES: &[&str] = &[
    "stat",
    "meminfo",
    "loadavg",
    "diskstats",
    "vmstat",
    "uptime",
    "cpuinfo",
    "mounts",
    "1/mounts",
    "1/mountinfo",
    "self/mounts",
    "self/mountinfo",
    "net/dev",
    "net/sockstat",
    "net/sockstat6",
    "net/netstat",
    "net/snmp",
    "net/snmp6",
    "self/net/dev",
    "pressure/cpu",
    "pressure/io",
    "pressure/memory",
    "sys/fs/file-nr",
    "sys/kernel/osrelease",
    "sys/kernel/hostname",
];
