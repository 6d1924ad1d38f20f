//! The minimal HTTP client of health checks: it reads only the status of a response.

use crate::check_error::CheckError;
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
) -> Result<u16, CheckError> {
    let time_left = || {
        let time_left = until.saturating_duration_since(clock());
        if time_left.is_zero() { Err(CheckError::TimedOut) } else { Ok(time_left) }
    };

    // On Unix, a socket timeout is reported as `WouldBlock`, whose own message would mislead.
    let io = |why: io::Error| match why.kind() {
        io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => CheckError::TimedOut,
        _ => why.into(),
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

    // The status line is parsed first, and nothing after it matters.
    let mut response = httparse::Response::new(&mut []);
    _ = response.parse(&line);
    response.code.ok_or(CheckError::NotHttp)
}

const STATUS_BYTES_MAX: usize = 1024;
