//! The minimal HTTP client of health checks: it reads only the status of a response.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Instant;

/// Sends `request` and returns the status code of the response, without reading the rest.
///
/// Timeouts are set on `socket`, which is the stream itself or the TCP connection below its TLS.
pub(crate) fn request_status(
    stream: &mut (impl Read + Write),
    socket: &TcpStream,
    request: &str,
    until: Instant,
    clock: fn() -> Instant,
) -> Result<u16, String> {
    let time_left = || {
        let time_left = until.saturating_duration_since(clock());
        if time_left.is_zero() {
            Err("timed out waiting for a response".to_owned())
        } else {
            Ok(time_left)
        }
    };

    // On Unix, a socket timeout is reported as `WouldBlock`, whose own message would mislead.
    let io = |why: io::Error| match why.kind() {
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => {
            "timed out waiting for a response".to_owned()
        }
        _ => why.to_string(),
    };

    // Writing may run a TLS handshake, which reads, so both timeouts are needed already.
    socket.set_read_timeout(Some(time_left()?)).map_err(io)?;
    socket.set_write_timeout(Some(time_left()?)).map_err(io)?;
    stream.write_all(request.as_bytes()).map_err(io)?;

    let mut line = Vec::new();
    let mut chunk = [0; 128];
    while !line.contains(&b'\n') && line.len() < STATUS_BYTES_MAX {
        // Each read gets only the time that is left, so a trickling server cannot extend the deadline.
        socket.set_read_timeout(Some(time_left()?)).map_err(io)?;
        match stream.read(&mut chunk).map_err(io)? {
            0 => break,
            read => line.extend_from_slice(chunk.get(..read).unwrap_or_default()),
        }
    }

    let text = String::from_utf8_lossy(&line);
    let mut words = text.lines().next().unwrap_or_default().split(' ');
    let is_http = words.next().is_some_and(|word| word.starts_with("HTTP/1."));
    let status = words.next().filter(|_| is_http).and_then(|word| word.parse().ok());
    status.ok_or_else(|| "the response is not HTTP".to_owned())
}

const STATUS_BYTES_MAX: usize = 1024;
