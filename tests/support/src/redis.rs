//! Real Redis servers and Sentinels on loopback.

use crate::{Process, TestDir, wait};
use nix::sys::signal::Signal;
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};

/// A `redis-server` that saves nothing, and ends when this is dropped.
#[derive(Debug)]
pub struct RedisProcess {
    process: Process,
    port: u16,
    _dir: TestDir,
}

impl RedisProcess {
    /// Starts a server with further arguments, and waits until it listens.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start(port: u16, more: &[&str]) -> Self {
        let port_text = port.to_string();
        let args = [&["--port", &port_text, "--bind", "127.0.0.1", "--save", ""], more].concat();
        Self::start_in(TestDir::new("redis"), port, &args)
    }

    /// Starts a Sentinel that watches the server at the port `primary` as `main`, with a quorum of 2.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn sentinel(primary: u16, down_after_ms: u64) -> Self {
        let dir = TestDir::new("sentinel");
        let port = free_port();
        let config = format!(
            "port {port}\nbind 127.0.0.1\nsentinel monitor main 127.0.0.1 {primary} 2\n\
             sentinel down-after-milliseconds main {down_after_ms}\n\
             sentinel failover-timeout main 3000\n"
        );
        std::fs::write(dir.join("sentinel.conf"), config).expect("the directory is writable");
        Self::start_in(dir, port, &["sentinel.conf", "--sentinel"])
    }

    /// Returns the port at which it listens.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the URL of its first database.
    #[must_use]
    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}/0", self.port)
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// A replica keeps what it is sent in its directory, and another server would start with that.
    fn start_in(dir: TestDir, port: u16, args: &[&str]) -> Self {
        let mut command = Command::new("redis-server");
        let process = Process::spawn(command.args(args).current_dir(&dir).stdout(Stdio::null()));

        let what = format!("redis-server listens at port {port}");
        wait(&what, || TcpStream::connect(("127.0.0.1", port)).is_ok());
        Self { process, port, _dir: dir }
    }
}

/// Returns a TCP port of loopback that is free at this moment.
///
/// # Panics
/// If there is none.
#[must_use]
pub fn free_port() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
    listener.local_addr().expect("it is bound").port()
}
