//! Runs one health check against one machine, blocking the calling thread for a bounded time.

use crate::check::HealthCheck;
use crate::check_error::CheckError;
use crate::dns::is_truncated;
use crate::dns_check::{ask_address, judge_response};
use crate::http::request_status;
use crate::resolver::exchange_tcp;
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The machine to check, and the limits of the check.
#[derive(Clone, Copy, Debug)]
pub struct ProbeTarget<'a> {
    /// The machine's name, which is passed to scripts.
    pub name: &'a str,
    /// The machine's address.
    pub address: IpAddr,
    /// The timeout of the whole check.
    pub patience: Duration,
    /// The directory of check scripts, if there is one.
    pub scripts: Option<&'a Path>,
    /// Returns the current time.
    pub clock: fn() -> Instant,
}

impl ProbeTarget<'_> {
    /// Runs `check` against the machine.
    ///
    /// # Errors
    /// Why it failed, worded as the second half of a sentence.
    pub(crate) fn try_check(&self, check: &HealthCheck) -> Result<(), CheckError> {
        let until = (self.clock)() + self.patience;
        match check {
            HealthCheck::Tcp { port } => self.connect(*port).map(drop),
            HealthCheck::Http { port, path } => self.check_http(*port, path, until).map(drop),
            HealthCheck::Dns { port, name } => self.check_dns(*port, name, until),
            HealthCheck::Quic { port } => self.check_quic(*port, until),
            HealthCheck::Script { name } => self.check_script(name),
        }
    }

    /// Runs `check` as [`Self::try_check`] does, and returns the status of an HTTP check that saw only a redirect.
    pub fn try_noting_redirect(&self, check: &HealthCheck) -> Result<Option<u16>, CheckError> {
        let HealthCheck::Http { port, path } = check else {
            return self.try_check(check).map(|()| None);
        };
        let status = self.check_http(*port, path, (self.clock)() + self.patience)?;
        Ok(matches!(status, 301..=303 | 307 | 308).then_some(status))
    }

    fn connect(&self, port: u16) -> Result<TcpStream, CheckError> {
        let to = SocketAddr::new(self.address, port);
        TcpStream::connect_timeout(&to, self.patience)
            .map_err(|source| CheckError::Connect { to, source })
    }

    fn time_left(&self, until: Instant) -> Result<Duration, CheckError> {
        let left = until.saturating_duration_since((self.clock)());
        if left.is_zero() {
            return Err(CheckError::NoResponse(self.patience));
        }
        Ok(left)
    }

    fn check_http(&self, port: u16, path: &str, until: Instant) -> Result<u16, CheckError> {
        let mut stream = self.connect(port)?;
        let socket = stream.try_clone()?;

        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: {}\r\nUser-Agent: strobe\r\nAccept: */*\r\nConnection: \
             close\r\n\r\n",
            self.http_host(port)
        );
        match request_status(&mut stream, &socket, &request, until, self.clock)? {
            status @ 200..=399 => Ok(status),
            status => Err(CheckError::Status { path: path.to_owned(), status }),
        }
    }

    /// Returns the `Host` header as a browser would send it: a server of several sites chooses by name.
    fn http_host(&self, port: u16) -> String {
        // A name may be free text. Only one that looks like a host name is safe to put in a header.
        let is_name = self.name.parse::<IpAddr>().is_err()
            && self.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        match (is_name && !self.name.is_empty(), port) {
            (true, 80) => self.name.to_owned(),
            (true, port) => format!("{}:{port}", self.name),
            (false, port) => SocketAddr::new(self.address, port).to_string(),
        }
    }

    /// Sends a long-header packet of a reserved version. RFC 9000, 6.1 asks the server to reply with
    /// Version Negotiation, for which it keeps no state.
    fn check_quic(&self, port: u16, until: Instant) -> Result<(), CheckError> {
        // The reply echoes both connection ids, so random ones tell it from stray datagrams.
        let mut ids = [0; 16];
        getrandom::fill(&mut ids).map_err(CheckError::Random)?;
        let (destination_id, source_id) = ids.split_at(8);

        // The first byte has the long-header bit and the fixed bit. Each id is preceded by its length.
        let mut packet = Vec::with_capacity(QUIC_BYTES_MIN);
        packet.push(0xc0);
        packet.extend_from_slice(&QUIC_RESERVED_VERSION);
        for id in [destination_id, source_id] {
            packet.push(8);
            packet.extend_from_slice(id);
        }
        packet.resize(QUIC_BYTES_MIN, 0);

        self.exchange(port, &packet, until, |answer| {
            is_negotiation(answer, source_id, destination_id).then_some(Ok(()))
        })
    }

    fn check_dns(&self, port: u16, name: &str, until: Instant) -> Result<(), CheckError> {
        // The response echoes the id, so a random one tells it from stray datagrams.
        let mut id = [0; 2];
        getrandom::fill(&mut id).map_err(CheckError::Random)?;
        let id = u16::from_le_bytes(id);
        let question = ask_address(id, name)?;
        let ask_over_tcp = || {
            let answer = exchange_tcp(
                SocketAddr::new(self.address, port),
                &question,
                self.time_left(until)?,
            )
            .map_err(|why| CheckError::TcpFallback(Box::new(why.into())))?;
            judge_response(&answer, id, name).ok_or(CheckError::MalformedOverTcp)?
        };
        self.exchange(port, &question, until, |answer| {
            judge_response(answer, id, name).or_else(|| is_truncated(answer, id).then(ask_over_tcp))
        })
    }

    /// Sends a datagram until `judge` has a result for one that comes back.
    fn exchange(
        &self,
        port: u16,
        packet: &[u8],
        until: Instant,
        judge: impl Fn(&[u8]) -> Option<Result<(), CheckError>>,
    ) -> Result<(), CheckError> {
        let any: SocketAddr = match self.address {
            IpAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
            IpAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
        };

        // A connected socket also receives ICMP errors, so a closed port fails without waiting.
        let socket = UdpSocket::bind(any)?;
        let send = || -> io::Result<()> {
            socket.connect((self.address, port))?;
            socket.send(packet).map(drop)
        };
        send()?;

        // Wait in slices of the timeout, to leave time for sending again.
        let mut answer = [0; 4096];
        loop {
            let left = self.time_left(until)?.min(self.patience / TRIES);
            socket.set_read_timeout(Some(left))?;
            match socket.recv(&mut answer) {
                Ok(length) => {
                    let answer = answer.get(..length).unwrap_or_default();
                    if let Some(result) = judge(answer) {
                        return result;
                    }
                }
                // The packet or its reply may have been lost.
                Err(why) if why.kind() == io::ErrorKind::WouldBlock => {
                    drop(socket.send(packet));
                }
                Err(why) => return Err(why.into()),
            }
        }
    }

    /// Runs a script with the machine's name and address as its arguments.
    fn check_script(&self, name: &str) -> Result<(), CheckError> {
        let dir = self.scripts.ok_or(CheckError::NoScriptDirectory)?;
        let address = self.address.to_string();
        run(&dir.join(name), &[self.name, &address], self.patience, self.clock)
            .map_err(|why| CheckError::Script { name: name.to_owned(), cause: Box::new(why) })
    }
}

/// Runs a program without input or output and with only `PATH` in its environment. After `timeout` it is
/// killed, with everything it started.
///
/// # Errors
/// It did not exit with 0. The reason is worded as the second half of a sentence.
pub fn run(
    program: &Path,
    args: &[&str],
    timeout: Duration,
    clock: fn() -> Instant,
) -> Result<(), CheckError> {
    let until = clock() + timeout;

    // In a process group of its own, the program can be killed together with its children.
    let mut command = Command::new(program);
    command
        .args(args)
        .env_clear()
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0);

    let mut child = strobe_wire::program::spawn(&mut command).map_err(CheckError::Spawn)?;

    // `waitid` has no timeout, so the child is polled.
    let ended = loop {
        match peek_exit(&child) {
            Ok(None) => {}
            Ok(Some(exit)) => break Ok(exit),
            Err(why) => break Err(why),
        }
        let left = until.saturating_duration_since(clock());
        if left.is_zero() {
            break Err(CheckError::ScriptTimedOut);
        }
        pause(left.min(POLL_INTERVAL));
    };

    // Kill what the program left behind before reaping it: once it is reaped, the id of its group may be
    // given to another process.
    kill_and_reap(&mut child);
    match ended? {
        ChildExit::Code(0) => Ok(()),
        ChildExit::Code(code) => Err(CheckError::ExitCode(code)),
        ChildExit::Signal => Err(CheckError::Killed),
    }
}

/// How a child process ended.
enum ChildExit {
    Code(i32),
    Signal,
}

/// Returns how a child has ended, or `None` while it runs. Does not reap it.
fn peek_exit(child: &Child) -> Result<Option<ChildExit>, CheckError> {
    let pid = i32::try_from(child.id()).map_err(io::Error::other)?;
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    match waitid(Id::Pid(Pid::from_raw(pid)), flags) {
        Ok(WaitStatus::Exited(_, code)) => Ok(Some(ChildExit::Code(code))),
        Ok(WaitStatus::Signaled(..)) => Ok(Some(ChildExit::Signal)),
        Ok(_) => Ok(None),
        Err(errno) => Err(io::Error::from(errno).into()),
    }
}

/// Sleeps by polling no descriptors. Waking early is harmless: the caller checks again.
fn pause(wait: Duration) {
    let ms = u16::try_from(wait.as_millis()).unwrap_or(u16::MAX);
    if let Err(why) = nix::poll::poll(&mut [], ms) {
        log::debug!("cannot wait: {why}");
    }
}

fn kill_and_reap(child: &mut Child) {
    if let Ok(group) = i32::try_from(child.id()) {
        // This fails if the group is already gone, which is the goal anyway.
        let gone = killpg(Pid::from_raw(group), Signal::SIGKILL).is_err();
        log::trace!("process group {group} no longer exists: {gone}");
    }
    drop(child.wait());
}

/// Recognizes Version Negotiation (RFC 9000, 17.2.1): version 0, and our two connection ids swapped.
fn is_negotiation(packet: &[u8], source_id: &[u8], destination_id: &[u8]) -> bool {
    let Some((first, rest)) = packet.split_first() else { return false };
    let wanted = [&[0, 0, 0, 0, 8], source_id, &[8], destination_id].concat();
    first & 0x80 != 0 && rest.starts_with(&wanted)
}

/// RFC 9000, 15: versions of this form are for exercising negotiation.
const QUIC_RESERVED_VERSION: [u8; 4] = [0x1a, 0x2a, 0x3a, 0x4a];
/// RFC 9000, 14.1: smaller datagrams are dropped.
const QUIC_BYTES_MIN: usize = 1200;
const TRIES: u32 = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use super::*;

    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::os::unix::fs::PermissionsExt;

    #[expect(clippy::disallowed_methods, reason = "a test of what runs in real time")]
    fn clock() -> Instant {
        Instant::now()
    }

    fn probe(scripts: Option<&Path>) -> ProbeTarget<'_> {
        let (address, timeout) = (Ipv4Addr::LOCALHOST.into(), Duration::from_millis(400));
        ProbeTarget { name: "a", address, patience: timeout, scripts, clock }
    }

    fn said(text: &str) -> Result<(), CheckError> {
        probe(None).try_check(&text.parse().unwrap())
    }

    /// Answers one connection with these bytes.
    fn answering(bytes: &'static [u8]) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = [0; 1024];
            assert!(0 < stream.read(&mut request).unwrap());
            stream.write_all(bytes).unwrap();
            // Until the other side has seen enough.
            drop(stream.read(&mut request));
        });
        port
    }

    #[test]
    fn tcp_is_open_or_not() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        assert_eq!(said(&format!("tcp:{port}")).map_err(|why| why.to_string()), Ok(()));
        drop(listener);
        assert!(said(&format!("tcp:{port}")).unwrap_err().to_string().contains("refused"));
    }

    #[test]
    fn http_is_good_up_to_399() {
        let ask = |bytes| said(&format!("http:{}/x", answering(bytes)));
        assert_eq!(ask(b"HTTP/1.1 204 No Content\r\n\r\n").map_err(|why| why.to_string()), Ok(()));
        assert_eq!(ask(b"HTTP/1.0 302 Found\r\n\r\n").map_err(|why| why.to_string()), Ok(()));
        let why = "GET /x returned status 503".to_owned();
        assert_eq!(ask(b"HTTP/1.1 503 Busy\r\n\r\n").map_err(|why| why.to_string()), Err(why));
        assert!(
            ask(b"SSH-2.0-OpenSSH_9.2\r\n")
                .unwrap_err()
                .to_string()
                .contains("the response is not HTTP")
        );
        assert!(
            ask(b"HTTP/1.1").unwrap_err().to_string().contains("timed out waiting for a response")
        );
    }

    /// A server with several sites answers by name.
    #[test]
    fn a_machine_is_asked_by_its_name() {
        let of = |name, port| ProbeTarget { name, ..probe(None) }.http_host(port);
        assert_eq!(
            (of("shop.example", 80), of("shop.example", 8080)),
            ("shop.example".into(), "shop.example:8080".into())
        );
        for no_name in ["", "10.0.0.7", "::1", "B\u{fc}ro PC 1", "a\r\nb"] {
            assert_eq!(of(no_name, 80), "127.0.0.1:80", "{no_name}");
        }
    }

    #[test]
    fn a_script_is_judged_by_how_it_ends() {
        let dir = std::env::temp_dir().join(format!("strobe-probe-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let put = |name: &str, text: &str| {
            let path = dir.join(name);
            std::fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        };
        put("good.sh", "[ \"$1 $2\" = 'a 127.0.0.1' ] && [ -z \"$HOME\" ]");
        put("bad.sh", "exit 7");
        put("slow.sh", &format!("sleep 30 & echo $! > {}/pid; wait", dir.display()));
        let probe = probe(Some(&dir));
        let run = |name: &str| probe.try_check(&HealthCheck::Script { name: name.to_owned() });
        assert_eq!(run("good.sh").map_err(|why| why.to_string()), Ok(()));
        assert_eq!(
            run("bad.sh").map_err(|why| why.to_string()),
            Err("bad.sh exited with code 7".to_owned())
        );
        assert!(run("none.sh").unwrap_err().to_string().contains("cannot be run"));
        assert!(run("slow.sh").unwrap_err().to_string().contains("timed out and was killed"));
        // What it had started is gone too, or about to be.
        let pid = std::fs::read_to_string(dir.join("pid")).unwrap();
        let stat = format!("/proc/{}/stat", pid.trim());
        let gone = (0..200).any(|_| {
            let text = std::fs::read_to_string(&stat).unwrap_or_default();
            pause(POLL_INTERVAL);
            text.is_empty() || text.contains(") Z ")
        });
        assert!(gone, "{stat}");
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn silence_is_no_quic_and_neither_is_anything_else() {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        assert!(
            said(&format!("quic:{port}"))
                .unwrap_err()
                .to_string()
                .contains("no response within 400 ms")
        );
        let (here, there) = ([1; 8], [2; 8]);
        let good = [&[0x80, 0, 0, 0, 0, 8], here.as_slice(), &[8], &there, &[0, 0, 0, 1]].concat();
        assert!(is_negotiation(&good, &here, &there));
        for length in 0..23 {
            assert!(!is_negotiation(&good[..length], &here, &there), "{length}");
        }
        assert!(!is_negotiation(&good, &there, &here));
    }
}
