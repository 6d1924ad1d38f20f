//! A TLS connection to a server whose certificate is checked against `broker.redis_ca`.
//!
//! The `redis` crate takes no verifier, and its own refuses a self-signed certificate that is marked as an authority.

use redis::{Client, ConnectionAddr, ErrorKind, Parser, RedisResult, TlsCertificates, Value};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use std::error::Error;
use std::io::{self, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::server_trust::{ServerTrust, rustls};

/// A connection that is logged in, and whose every wait is bounded.
pub(super) struct TlsConnection {
    stream: StreamOwned<ClientConnection, TcpStream>,
    parser: Parser,
}

impl TlsConnection {
    /// Connects to the address of `client`, with its login and its database.
    pub(super) fn open(
        client: &Client,
        certificates: &TlsCertificates,
        timeout: Duration,
    ) -> RedisResult<Self> {
        let info = client.get_connection_info();
        let ConnectionAddr::TcpTls { host, port, .. } = info.addr() else {
            return Err((ErrorKind::InvalidClientConfig, "not a TLS address").into());
        };
        let session = start_session(host, certificates).map_err(|why| {
            (ErrorKind::InvalidClientConfig, "cannot set up TLS", why.to_string())
        })?;
        let stream = StreamOwned::new(session, connect(host, *port, timeout)?);
        let mut connection = Self { stream, parser: Parser::new() };

        let settings = info.redis_settings();
        if let Some(password) = settings.password() {
            connection.send(
                &redis::cmd("AUTH").arg(settings.username()).arg(password).get_packed_command(),
            )?;
            if let Value::ServerError(why) = connection.receive()? {
                let why = why.to_string();
                return Err((ErrorKind::AuthenticationFailed, "authentication failed", why).into());
            }
        }
        if settings.db() != 0 {
            connection.send(&redis::cmd("SELECT").arg(settings.db()).get_packed_command())?;
            connection.receive()?.extract_error()?;
        }
        Ok(connection)
    }

    pub(super) fn send(&mut self, packed: &[u8]) -> RedisResult<()> {
        let sent = self.stream.write_all(packed).and_then(|()| self.stream.flush());
        Ok(sent.inspect_err(|_| self.close())?)
    }

    pub(super) fn receive(&mut self) -> RedisResult<Value> {
        // An answer that comes after its timeout must not be taken for that of the next command.
        self.parser.parse_value(&mut self.stream).inspect_err(|_| self.close())
    }

    fn close(&self) {
        // It fails only if the connection has ended already.
        drop(self.stream.sock.shutdown(Shutdown::Both));
    }
}

fn start_session(
    host: &str,
    certificates: &TlsCertificates,
) -> Result<ClientConnection, Box<dyn Error>> {
    let parse = |pem: &[u8]| CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
    let roots = parse(certificates.root_cert.as_deref().unwrap_or_default())?;
    let builder = ServerTrust::trusting(roots).into_client_builder();
    let config: ClientConfig = match &certificates.client_tls {
        Some(own) => {
            let key = PrivateKeyDer::from_pem_slice(&own.client_key)?;
            builder.with_client_auth_cert(parse(&own.client_cert)?, key)?
        }
        None => builder.with_no_client_auth(),
    };
    Ok(ClientConnection::new(Arc::new(config), ServerName::try_from(host.to_owned())?)?)
}

/// Connects to the first address of `host` that accepts.
fn connect(host: &str, port: u16, timeout: Duration) -> io::Result<TcpStream> {
    let mut outcome = Err(io::Error::other(format!("{host} has no address")));
    for address in (host, port).to_socket_addrs()? {
        outcome = outcome.or_else(|_| TcpStream::connect_timeout(&address, timeout));
    }

    let socket = outcome?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(timeout))?;
    socket.set_write_timeout(Some(timeout))?;
    Ok(socket)
}
