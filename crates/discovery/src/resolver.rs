//! Asks the system's name servers for SRV records, which `getaddrinfo` cannot look up.

use crate::dns::{DnsError, SrvRecord, encode_question, read_srv};
use simple_dns::TYPE;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::path::Path;
use std::time::Duration;

/// Name servers, in the order in which they are asked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SrvResolver {
    servers: Vec<SocketAddr>,
}

/// Why an SRV lookup failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot resolve {name}: {why}")]
pub struct ResolveError {
    name: String,
    why: String,
}

impl SrvResolver {
    /// Creates a resolver that asks these servers.
    #[must_use]
    pub fn new(servers: Vec<SocketAddr>) -> Self {
        Self { servers }
    }

    /// Reads the servers from a resolv.conf(5) file. Without any, a server on this machine is used.
    #[must_use]
    pub fn of_file(path: &Path) -> Self {
        Self::of_text(&std::fs::read_to_string(path).unwrap_or_default())
    }

    pub(crate) fn of_text(text: &str) -> Self {
        let server = |line: &str| {
            let mut words = line.split_whitespace();
            let named = words.next() == Some("nameserver");
            let address: IpAddr = words.next().filter(|_| named)?.parse().ok()?;
            Some(SocketAddr::new(address, PORT))
        };

        let mut servers: Vec<SocketAddr> =
            text.lines().filter_map(server).take(SERVERS_MAX).collect();
        if servers.is_empty() {
            servers.push((Ipv4Addr::LOCALHOST, PORT).into());
        }
        Self { servers }
    }

    /// Looks up the SRV records of `name`. A silent server delays this by 4 s at most.
    ///
    /// # Errors
    /// No server could answer, or the first that could gave a negative answer.
    pub fn srv(&self, name: &str) -> Result<Vec<SrvRecord>, ResolveError> {
        self.query(name, TYPE::SRV, read_srv)
    }

    pub(crate) fn query<T>(
        &self,
        name: &str,
        kind: TYPE,
        read: fn(&[u8], u16, &str) -> Result<T, DnsError>,
    ) -> Result<T, ResolveError> {
        let fail = |why: String| ResolveError { name: name.to_owned(), why };
        let mut last_failure = "no name server is configured".to_owned();

        // Every server is asked once before any is asked again, so a dead first one costs a single timeout.
        for _ in 0..TRIES {
            for server in &self.servers {
                match ask(*server, name, kind, read) {
                    Ok(services) => return Ok(services),
                    Err(LookupFailure::TryNext(why)) => last_failure = format!("{server}: {why}"),
                    Err(LookupFailure::Final(why)) => {
                        return Err(fail(format!("{server} says: {why}")));
                    }
                }
            }
        }
        Err(fail(last_failure))
    }
}

enum LookupFailure {
    /// This server gave no usable answer: ask the next one.
    TryNext(io::Error),
    /// The failure is definite: no other server is asked.
    Final(DnsError),
}

fn ask<T>(
    server: SocketAddr,
    name: &str,
    kind: TYPE,
    read: fn(&[u8], u16, &str) -> Result<T, DnsError>,
) -> Result<T, LookupFailure> {
    // A random id makes a response harder to forge.
    let mut id = [0; 2];
    getrandom::fill(&mut id)
        .map_err(|why| LookupFailure::TryNext(io::Error::other(why.to_string())))?;
    let id = u16::from_le_bytes(id);
    let question = encode_question(id, name, kind).map_err(LookupFailure::Final)?;

    let answer = exchange_udp(server, &question).map_err(LookupFailure::TryNext)?;
    let mut result = read(&answer, id, name);
    if matches!(result, Err(DnsError::Truncated)) {
        let answer = exchange_tcp(server, &question, TIMEOUT).map_err(LookupFailure::TryNext)?;
        result = read(&answer, id, name);
    }

    // An answer that is cut off, malformed or a failure of the server says nothing about the name.
    match result {
        Err(why @ DnsError::Truncated) => Err(LookupFailure::TryNext(io::Error::other(why))),
        Err(DnsError::Malformed(why)) => Err(LookupFailure::TryNext(io::Error::other(why))),
        Err(DnsError::Unable(why)) => Err(LookupFailure::TryNext(io::Error::other(why))),
        result => result.map_err(LookupFailure::Final),
    }
}

fn exchange_udp(server: SocketAddr, question: &[u8]) -> io::Result<Vec<u8>> {
    let any: SocketAddr = match server {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (std::net::Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let socket = UdpSocket::bind(any)?;

    // A connected socket receives only from that server.
    socket.connect(server)?;
    socket.set_read_timeout(Some(TIMEOUT))?;

    socket.send(question)?;
    let mut answer = vec![0; 4096];
    let length = socket.recv(&mut answer)?;
    answer.truncate(length);
    Ok(answer)
}

/// Over TCP, each message is preceded by two bytes of length (RFC 1035, 4.2.2).
pub(crate) fn exchange_tcp(
    server: SocketAddr,
    question: &[u8],
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect_timeout(&server, timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;

    let length = u16::try_from(question.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), question].concat())?;

    let mut length = [0; 2];
    stream.read_exact(&mut length)?;
    let mut answer = vec![0; usize::from(u16::from_be_bytes(length))];
    stream.read_exact(&mut answer)?;
    Ok(answer)
}

const PORT: u16 = 53;
/// The same limit as glibc's.
const SERVERS_MAX: usize = 3;
const TRIES: usize = 2;
const TIMEOUT: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;
    use simple_dns::rdata::{RData, SRV};
    use simple_dns::{CLASS, Name, Packet, PacketFlag, RCODE, ResourceRecord};
    use std::net::TcpListener;
    use std::thread::JoinHandle;

    #[test]
    fn servers_stand_in_resolv_conf() {
        let text =
            "# mine\nnameserver 10.0.0.2\nsearch x\nnameserver fd00::1\nnameserver nonsense\n";
        let servers = SrvResolver::of_text(text).servers;
        let at = |text: &str| text.parse::<SocketAddr>().unwrap();
        assert_eq!(servers, [at("10.0.0.2:53"), at("[fd00::1]:53")]);
        assert_eq!(SrvResolver::of_text("").servers, [at("127.0.0.1:53")]);
    }

    /// A server that answers one question by UDP, cut off, and then whole by TCP.
    fn server(rcode: RCODE) -> (SocketAddr, JoinHandle<()>) {
        server_with_tcp_code(rcode, RCODE::NoError)
    }

    fn server_with_tcp_code(rcode: RCODE, tcp_rcode: RCODE) -> (SocketAddr, JoinHandle<()>) {
        let (udp, tcp) = loop {
            let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
            if let Ok(tcp) = TcpListener::bind(udp.local_addr().unwrap()) {
                break (udp, tcp);
            }
        };
        let address = udp.local_addr().unwrap();
        let run = move || {
            let mut question = [0; 512];
            let (length, from) = udp.recv_from(&mut question).unwrap();
            let asked = Packet::parse(&question[..length]).unwrap();
            let mut reply = Packet::new_reply(asked.id());
            *reply.rcode_mut() = rcode;
            if rcode == RCODE::NoError {
                reply.set_flags(PacketFlag::TRUNCATION);
            }
            udp.send_to(&reply.build_bytes_vec().unwrap(), from).unwrap();
            if rcode != RCODE::NoError {
                return;
            }
            *reply.rcode_mut() = tcp_rcode;
            reply.remove_flags(PacketFlag::TRUNCATION);
            let name = asked.questions[0].qname.clone();
            for host in ["b.example.com", "a.example.com"] {
                let target = Name::new_unchecked(host);
                let srv = SRV { priority: 1, weight: 1, port: 9, target };
                let record = ResourceRecord::new(name.clone(), CLASS::IN, 1, RData::SRV(srv));
                reply.answers.push(record);
            }
            let (mut stream, _) = tcp.accept().unwrap();
            let bytes = reply.build_bytes_vec().unwrap();
            let length = u16::try_from(bytes.len()).unwrap().to_be_bytes();
            stream.write_all(&[&length, bytes.as_slice()].concat()).unwrap();
        };
        (address, std::thread::spawn(run))
    }

    #[test]
    fn a_silent_server_is_passed_over_and_a_long_answer_comes_by_tcp() {
        // Nobody is there: the kernel says so at once.
        let nobody = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let (address, running) = server(RCODE::NoError);
        let services = SrvResolver::new(vec![nobody, address]).srv("_x._tcp.example.com").unwrap();
        let names: Vec<&str> = services.iter().map(|service| service.target.as_str()).collect();
        assert_eq!(names, ["a.example.com", "b.example.com"]);
        running.join().unwrap();
    }

    /// As glibc does: a server that is broken, or serves others, says nothing about the name.
    #[test]
    fn a_server_that_cannot_say_is_passed_over() {
        for unable in [RCODE::ServerFailure, RCODE::Refused] {
            let ((first, broken), (second, running)) = (server(unable), server(RCODE::NoError));
            let found = SrvResolver::new(vec![first, second]).srv("_x._tcp.example.com").unwrap();
            assert_eq!(found.len(), 2, "{unable:?}");
            broken.join().unwrap();
            running.join().unwrap();
        }
    }

    #[test]
    fn a_no_is_an_answer() {
        let (address, running) = server(RCODE::NameError);
        let why =
            SrvResolver::new(vec![address]).srv("_x._tcp.example.com").unwrap_err().to_string();
        assert!(why.contains("says: _x._tcp.example.com: no such name"), "{why}");
        running.join().unwrap();
        let none = SrvResolver::new(Vec::new()).srv("x").unwrap_err().to_string();
        assert!(none.contains("no name server is configured"), "{none}");
    }

    /// A failure on the retry over TCP must not end the lookup.
    #[test]
    fn a_server_that_cannot_say_by_tcp_is_passed_over() {
        for unable in [RCODE::ServerFailure, RCODE::Refused] {
            let (first, broken) = server_with_tcp_code(RCODE::NoError, unable);
            let (second, running) = server(RCODE::NoError);
            let found = SrvResolver::new(vec![first, second]).srv("_x._tcp.example.com").unwrap();
            assert_eq!(found.len(), 2, "{unable:?}");
            broken.join().unwrap();
            running.join().unwrap();
        }
    }
}
