//! An HTTP client for loopback: one connection, one request after the other.
//!
//! ureq speaks HTTP. The connection is opened here and never replaced, so no measured request pays for one.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;
use std::time::Duration;
use ureq::http::Request;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport,
};
use ureq::{Agent, Error};

/// A connection to a port of this host, kept open.
#[derive(Debug)]
pub struct HttpClient {
    agent: Agent,
}

/// Gives ureq the same open socket whenever it wants a connection.
#[derive(Debug)]
struct SocketConnector(Arc<TcpStream>);

/// Reads and writes within the socket's own timeouts.
#[derive(Debug)]
struct SocketTransport {
    socket: Arc<TcpStream>,
    buffers: LazyBuffers,
}

/// A request to a server on this machine.
#[derive(Clone, Copy, Debug)]
pub struct HttpRequest<'a> {
    /// `GET` or `POST`.
    pub method: &'a str,
    /// Path and query.
    pub path: &'a str,
    /// More header lines, each with its line ending.
    pub head: &'a str,
    /// The body, which may be empty.
    pub body: &'a [u8],
}

/// A status and a body.
#[derive(Clone, Debug)]
pub struct HttpResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The body, with any chunks joined.
    pub body: Vec<u8>,
}

impl HttpClient {
    /// Connects to a port on loopback.
    ///
    /// # Errors
    /// Nobody listens there.
    pub(crate) fn connect(port: u16) -> io::Result<Self> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(IO_TIMEOUT))?;
        stream.set_write_timeout(Some(IO_TIMEOUT))?;

        let config = Agent::config_builder()
            .proxy(None)
            .max_redirects(0)
            .http_status_as_error(false)
            .user_agent("")
            .accept("");
        let connector = SocketConnector(Arc::new(stream));
        Ok(Self { agent: Agent::with_parts(config.build(), connector, DefaultResolver::default()) })
    }

    /// Sends a request, and reads the whole response.
    ///
    /// # Errors
    /// The connection broke, or the response is not HTTP.
    pub(crate) fn ask(&mut self, request: &HttpRequest<'_>) -> io::Result<HttpResponse> {
        // The address is not used to connect. It is numeric so that ureq does not look up a name.
        let url = format!("http://127.0.0.1{}", request.path);
        let mut builder =
            Request::builder().method(request.method).uri(url).header("Host", "localhost");
        for line in request.head.lines() {
            let (name, value) = line.split_once(':').unwrap_or((line, ""));
            builder = builder.header(name, value.trim());
        }

        let request = builder.body(request.body).map_err(io::Error::other)?;
        let response = self.agent.run(request).map_err(Error::into_io)?;
        let status = response.status().as_u16();
        let mut body = Vec::new();
        response.into_body().into_reader().read_to_end(&mut body)?;
        Ok(HttpResponse { status, body })
    }

    /// Like [`Self::ask`], but returns only the body of a successful response.
    ///
    /// # Errors
    /// The request failed, or the status is not 2xx.
    pub fn must(&mut self, request: &HttpRequest<'_>) -> io::Result<Vec<u8>> {
        let answer = self.ask(request)?;
        if answer.status / 100 == 2 {
            return Ok(answer.body);
        }
        let body_text = String::from_utf8_lossy(&answer.body);
        Err(io::Error::other(format!(
            "{} {}: {}: {body_text}",
            request.method, request.path, answer.status
        )))
    }
}

impl Connector for SocketConnector {
    type Out = SocketTransport;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        _: Option<()>,
    ) -> Result<Option<Self::Out>, Error> {
        let config = details.config;
        let buffers = LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size());
        Ok(Some(SocketTransport { socket: Arc::clone(&self.0), buffers }))
    }
}

impl Transport for SocketTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, _: NextTimeout) -> Result<(), Error> {
        Ok((&*self.socket).write_all(&self.buffers.output()[..amount])?)
    }

    fn await_input(&mut self, _: NextTimeout) -> Result<bool, Error> {
        // A signal may interrupt a read that has a timeout.
        let len = loop {
            match (&*self.socket).read(self.buffers.input_append_buf()) {
                Err(why) if why.kind() == io::ErrorKind::Interrupted => {}
                result => break result?,
            }
        };
        self.buffers.input_appended(len);
        Ok(len > 0)
    }

    /// A closed connection fails the next request, and the caller decides whether to open another.
    fn is_open(&mut self) -> bool {
        true
    }
}

pub(crate) fn url_encode(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(text, ESCAPED).to_string()
}

const IO_TIMEOUT: Duration = Duration::from_secs(120);

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;

    #[test]
    fn all_requests_use_the_one_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = HttpClient::connect(listener.local_addr().unwrap().port()).unwrap();
        let (stream, _) = listener.accept().unwrap();
        drop(listener);
        let server = std::thread::spawn(move || {
            let mut lines = BufReader::new(&stream).lines().map(Result::unwrap);
            for response in [
                "HTTP/1.1 302 Found\r\nLocation: /b\r\nContent-Length: 1\r\n\r\na",
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nb\r\n1\r\nc\r\n0\r\n\r\n",
            ] {
                lines.find(String::is_empty).unwrap();
                (&stream).write_all(response.as_bytes()).unwrap();
            }
        });

        let request = HttpRequest { method: "GET", path: "/a", head: "", body: &[] };
        assert_eq!(client.ask(&request).unwrap().status, 302);
        assert_eq!(client.must(&request).unwrap(), b"bc");
        server.join().unwrap();
        assert!(client.ask(&request).is_err());
    }
}
