//! Asks a proxy for a connection to a server: by CONNECT (RFC 9110, section 9.3.6) or SOCKS5 (RFC 1928).
//!
//! Neither reads a byte beyond the proxy's answer, since what follows is the server's.

#![deny(clippy::indexing_slicing)]

use super::proxy::{ProxyLogin, ProxyServer, bare_host, port_of};
use std::io::{self, Read, Write};
use std::net::IpAddr;
use ureq::http::Uri;

pub(super) fn open_by_connect(
    stream: &mut (impl Read + Write),
    proxy: &ProxyServer,
    target: &Uri,
) -> io::Result<()> {
    let place = format!("{}:{}", target.host().unwrap_or_default(), port_of(target));
    let mut lines = vec![format!("CONNECT {place} HTTP/1.1"), format!("Host: {place}")];
    lines.extend(proxy.authorization().map(|login| format!("Proxy-Authorization: {login}")));

    // A line break in a value must not begin another header.
    lines.extend(proxy.connect_headers.iter().map(|line| line.replace(char::is_control, "")));
    stream.write_all((lines.join("\r\n") + "\r\n\r\n").as_bytes())?;

    let mut head = Vec::new();
    while !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
        if head.len() >= HEAD_BYTES_MAX {
            return Err(io::Error::other("the response to CONNECT is too long"));
        }
        head.extend(read_bytes::<1>(stream)?);
    }

    // The status line is parsed first, and nothing after it matters.
    let mut response = httparse::Response::new(&mut []);
    _ = response.parse(&head);
    match response.code {
        Some(200..300) => Ok(()),
        Some(code) => Err(io::Error::other(format!(
            "CONNECT returned status {code} {}",
            response.reason.unwrap_or_default()
        ))),
        None => Err(io::Error::other("the response to CONNECT is not HTTP")),
    }
}

pub(super) fn open_by_socks5(
    stream: &mut (impl Read + Write),
    proxy: &ProxyServer,
    target: &Uri,
) -> io::Result<()> {
    let methods: &[u8] = if proxy.login.is_some() { &[NO_LOGIN, PASSWORD] } else { &[NO_LOGIN] };
    stream.write_all(&[vec![SOCKS_VERSION], with_length(methods)?].concat())?;
    match (read_bytes::<2>(stream)?, &proxy.login) {
        ([SOCKS_VERSION, NO_LOGIN], _) => {}
        ([SOCKS_VERSION, PASSWORD], Some(login)) => log_in(stream, login)?,
        ([SOCKS_VERSION, _], _) => {
            return Err(io::Error::other("authentication required; put USER:PASSWORD@ in its URL"));
        }
        _ => return Err(io::Error::other("the response is not SOCKS5")),
    }

    // A name is left to the proxy, since this machine may be unable to resolve it.
    let host = bare_host(target);
    let (kind, address) = match host.parse() {
        Ok(IpAddr::V4(address)) => (IPV4, address.octets().to_vec()),
        Ok(IpAddr::V6(address)) => (IPV6, address.octets().to_vec()),
        Err(_) => (NAME, with_length(host.as_bytes())?),
    };
    let port = port_of(target).to_be_bytes().to_vec();
    stream.write_all(&[vec![SOCKS_VERSION, CONNECT, 0, kind], address, port].concat())?;

    // The reply ends with the proxy's own address and port, which are of no use here.
    let address_len = match read_bytes::<4>(stream)? {
        [SOCKS_VERSION, 0, _, IPV4] => 4,
        [SOCKS_VERSION, 0, _, IPV6] => 16,
        [SOCKS_VERSION, 0, _, NAME] => u8::from_be_bytes(read_bytes(stream)?),
        [_, code, ..] => return Err(io::Error::other(refusal_text(code))),
    };
    stream.read_exact(&mut vec![0; usize::from(address_len) + 2])
}

/// Sends a user and a password (RFC 1929).
fn log_in(stream: &mut (impl Read + Write), login: &ProxyLogin) -> io::Result<()> {
    let user = with_length(login.user.as_bytes())?;
    let password = with_length(login.password.as_bytes())?;
    stream.write_all(&[vec![LOGIN_VERSION], user, password].concat())?;
    match read_bytes::<2>(stream)? {
        [_, 0] => Ok(()),
        _ => Err(io::Error::other("the user or password was rejected")),
    }
}

fn with_length(field: &[u8]) -> io::Result<Vec<u8>> {
    let len = u8::try_from(field.len()).map_err(|_| {
        io::Error::other("SOCKS5 allows at most 255 bytes for a host, user or password")
    })?;
    Ok([[len].as_slice(), field].concat())
}

fn read_bytes<const N: usize>(stream: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    stream.read_exact(&mut bytes).map_err(|why| match why.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::other("the connection was closed"),
        _ => why,
    })?;
    Ok(bytes)
}

fn refusal_text(code: u8) -> String {
    let reason = match code {
        2 => "its rules do not allow the connection",
        3 | 4 | 6 => "it cannot reach the server",
        5 => "the server refused the connection",
        _ => "it failed to connect",
    };
    format!("{reason} (SOCKS5 reply {code})")
}

const HEAD_BYTES_MAX: usize = 64 << 10;
const SOCKS_VERSION: u8 = 5;
const LOGIN_VERSION: u8 = 1;
const NO_LOGIN: u8 = 0;
const PASSWORD: u8 = 2;
const CONNECT: u8 = 1;
const IPV4: u8 = 1;
const NAME: u8 = 3;
const IPV6: u8 = 4;
