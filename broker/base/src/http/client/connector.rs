//! Opens the connection under a request, layer by layer, within the request's timeout.
//!
//! One thread sets and reads `is_connected`, so its ordering carries nothing.

use super::head_filter::HeadFilterTransport;
use super::proxy::{ProxyProtocol, ProxyServer, bare_host, is_https, port_of};
use super::race::RacedTransport;
use super::tracing::{TlsFacts, TracedConnection};
use super::tunnel;
use super::unix_socket::UnixTransport;
use crate::system::clock::{elapsed_ms, monotonic};
use crate::system::threads::lock;
use rustls::client::Resumption;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;
use std::{fmt, mem};
use strobe_wire::server_trust::ServerTrust;
use ureq::config::{Config, ConfigBuilder};
use ureq::http::Uri;
use ureq::typestate::AgentScope;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, TcpConnector, Transport,
    TransportAdapter,
};
use ureq::{Agent, Error};

/// How one server is reached.
#[derive(Debug)]
pub struct HttpRoute {
    proxy: Option<ProxyServer>,
    /// Not needed where neither the server nor the proxy speaks TLS.
    tls: Option<TlsSettings>,
    /// Set once the request can be sent. Until then it has certainly not arrived.
    pub is_connected: Arc<AtomicBool>,
    traced: Option<TracedConnection>,
    /// Takes the place of the server's address.
    socket: Option<PathBuf>,
}

/// Whom the client trusts, and how it identifies itself.
#[derive(Clone, Debug)]
pub struct TlsSettings {
    config: Arc<ClientConfig>,
    /// The name in the server's certificate, if that is not the host of the URL.
    pub server_name: Option<String>,
}

/// Resolves the proxy's name in place of the server's, which this machine may not know.
#[derive(Debug)]
struct FirstHopResolver {
    proxy: Option<Uri>,
    /// ureq resolves before every request, on a new thread, even if it has a connection.
    last: Mutex<Option<ResolvedServer>>,
    is_remembering: bool,
    /// The server's addresses, if the caller has resolved them.
    given: Vec<SocketAddr>,
}

#[derive(Debug)]
struct ResolvedServer {
    uri: Uri,
    addresses: ResolvedSocketAddrs,
    at: Instant,
}

/// One connection that is being opened.
struct PendingConnection<'a> {
    details: &'a ConnectionDetails<'a>,
    started_at: Instant,
}

struct TlsTransport {
    stream: StreamOwned<ClientConnection, TransportAdapter>,
    buffers: LazyBuffers,
}

/// Turns the one request on a connection into the absolute form that a proxy expects (RFC 9112, section 3.2.2).
/// ureq writes only the path.
struct ForwardingTransport {
    proxy: Box<dyn Transport>,
    /// `http://HOST:PORT`, until it has been sent.
    origin: String,
    /// The line of `Proxy-Authorization`, or nothing.
    login_line: String,
}

impl HttpRoute {
    /// Creates a route over TCP, with or without a proxy and TLS.
    pub fn new(proxy: Option<ProxyServer>, tls: Option<TlsSettings>) -> Self {
        Self { proxy, tls, is_connected: Arc::default(), traced: None, socket: None }
    }

    /// Creates a route to a Unix socket.
    pub fn of_socket(path: PathBuf) -> Self {
        Self { socket: Some(path), ..Self::new(None, None) }
    }

    /// Has the route record its connection in `traced`.
    pub fn traced(self, traced: TracedConnection) -> Self {
        // A resumed session would show the certificate of an earlier handshake, and not verify it again.
        let tls = self.tls.map(|tls| {
            let mut config = ClientConfig::clone(&tls.config);
            config.resumption = Resumption::disabled();
            config.dangerous().set_certificate_verifier(Arc::clone(&traced.verifier));
            TlsSettings { config: Arc::new(config), ..tls }
        });
        Self { tls, traced: Some(traced), ..self }
    }

    /// Returns whether a request to `target` needs [`TlsSettings`].
    pub fn needs_tls(proxy: Option<&ProxyServer>, target: &Uri) -> bool {
        is_https(target) || proxy.is_some_and(|proxy| proxy.protocol == ProxyProtocol::Https)
    }

    /// Returns a client that follows no redirect, since one could take secrets to another host.
    pub fn into_agent(self, options: ConfigBuilder<AgentScope>) -> Agent {
        self.into_pooling_agent(options.max_idle_connections(0))
    }

    /// The same, but it keeps its connections open between requests.
    pub fn into_pooling_agent(self, options: ConfigBuilder<AgentScope>) -> Agent {
        // ureq would read the proxy variables by rules of its own.
        let options = options
            .proxy(None)
            .user_agent(concat!("Strobe/", env!("CARGO_PKG_VERSION")))
            .http_status_as_error(false)
            .max_redirects(0);
        let config = options.build();
        let resolver = FirstHopResolver {
            proxy: self.proxy.as_ref().map(|proxy| proxy.address.clone()),
            last: Mutex::default(),
            is_remembering: config.max_idle_connections() > 0,
            given: self.traced.as_ref().map(|traced| traced.addresses.clone()).unwrap_or_default(),
        };
        Agent::with_parts(config, self, resolver)
    }

    /// Returns a transport that leads through the proxy to the server.
    fn open_through(
        &self,
        proxy: &ProxyServer,
        pending: &PendingConnection<'_>,
    ) -> Result<Box<dyn Transport>, Error> {
        let target = pending.details.uri;
        let mut transport = pending.open_tcp()?;
        if proxy.protocol == ProxyProtocol::Https {
            let name = bare_host(&proxy.address);
            transport = Box::new(pending.start_tls(transport, self.tls()?, name)?);
        }

        // Proxies commonly allow CONNECT only to port 443, as Squid does by default.
        if proxy.protocol != ProxyProtocol::Socks5 && !is_https(target) {
            return Ok(Box::new(ForwardingTransport::new(transport, proxy, target)));
        }

        let mut stream = pending.stream_of(transport);
        match proxy.protocol {
            ProxyProtocol::Socks5 => tunnel::open_by_socks5(&mut stream, proxy, target)?,
            _ => tunnel::open_by_connect(&mut stream, proxy, target)?,
        }
        Ok(stream.into_inner())
    }

    fn tls(&self) -> Result<&TlsSettings, Error> {
        self.tls.as_ref().ok_or(Error::TlsRequired)
    }
}

impl Connector for HttpRoute {
    type Out = Box<dyn Transport>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        _: Option<()>,
    ) -> Result<Option<Self::Out>, Error> {
        if let Some(path) = &self.socket {
            return Ok(Some(Box::new(UnixTransport::open(path, details)?)));
        }
        let pending = PendingConnection { details, started_at: monotonic() };
        let mut transport = match &self.proxy {
            Some(proxy) => {
                self.open_through(proxy, &pending).map_err(|why| blame(&proxy.address, why))?
            }
            None => pending.open_tcp()?,
        };

        let connected_at = monotonic();
        if let Some(traced) = &self.traced {
            lock(&traced.trace).connect_time = Some(connected_at - pending.started_at);
        }

        if details.needs_tls() {
            let tls = self.tls()?;
            let name = tls.server_name.as_deref().unwrap_or_else(|| bare_host(details.uri));
            let secured = pending.start_tls(transport, tls, name)?;
            if let Some(traced) = &self.traced {
                let facts = TlsFacts::of(&secured.stream.conn, monotonic() - connected_at);
                lock(&traced.trace).tls = Some(facts);
            }
            transport = Box::new(secured);
        }
        match &self.traced {
            Some(traced) if traced.sends_nothing => return Ok(None),
            Some(_) => transport = Box::new(HeadFilterTransport::new(transport)),
            None => {}
        }
        self.is_connected.store(true, Ordering::Relaxed);
        Ok(Some(transport))
    }
}

impl TlsSettings {
    /// Creates the settings of a client without a certificate.
    pub fn new(verifier: ServerTrust) -> Self {
        Self {
            config: Arc::new(verifier.into_client_builder().with_no_client_auth()),
            server_name: None,
        }
    }

    /// Like [`Self::new`], with these authorities as the trusted ones.
    pub fn trusting(roots: Vec<CertificateDer<'static>>) -> Self {
        Self::new(ServerTrust::trusting(roots))
    }

    /// Like [`Self::new`], for a client with a certificate. Fails if `key` does not belong to it.
    pub(crate) fn with_identity(
        verifier: ServerTrust,
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> Result<Self, rustls::Error> {
        let config = verifier.into_client_builder().with_client_auth_cert(chain, key)?;
        Ok(Self { config: Arc::new(config), server_name: None })
    }
}

impl Resolver for FirstHopResolver {
    fn resolve(
        &self,
        target: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        if self.proxy.is_none() && !self.given.is_empty() {
            let mut addresses = self.empty();
            self.given.iter().take(ADDRESSES_MAX).for_each(|address| addresses.push(*address));
            return Ok(addresses);
        }

        let is_current =
            |last: &&ResolvedServer| last.uri == *target && elapsed_ms(last.at) < RESOLVE_EVERY_MS;
        if let Some(last) = lock(&self.last).as_ref().filter(is_current) {
            return Ok(last.addresses.clone());
        }

        let resolve = |uri: &Uri| match bare_host(uri).parse() {
            Ok(ip) => {
                let mut one = self.empty();
                one.push(SocketAddr::new(ip, port_of(uri)));
                Ok(one)
            }
            Err(_) => DefaultResolver::default().resolve(uri, config, timeout),
        };
        let addresses = match &self.proxy {
            Some(proxy) => resolve(proxy).map_err(|why| blame(proxy, why))?,
            None => resolve(target)?,
        };
        *lock(&self.last) = self.is_remembering.then(|| ResolvedServer {
            uri: target.clone(),
            addresses: addresses.clone(),
            at: monotonic(),
        });
        Ok(addresses)
    }
}

impl PendingConnection<'_> {
    fn open_tcp(&self) -> Result<Box<dyn Transport>, Error> {
        if self.details.addrs.len() > 1 {
            return Ok(Box::new(RacedTransport::open(self.details)?));
        }
        let transport = TcpConnector::default().connect(self.details, None::<()>)?;
        Ok(Box::new(transport.ok_or(Error::ConnectionFailed)?))
    }

    fn start_tls(
        &self,
        transport: Box<dyn Transport>,
        tls: &TlsSettings,
        name: &str,
    ) -> Result<TlsTransport, Error> {
        let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
        let connection =
            ClientConnection::new(Arc::clone(&tls.config), name).map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(connection, self.stream_of(transport));
        stream.conn.complete_io(&mut stream.sock)?;

        let config = self.details.config;
        let buffers = LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size());
        Ok(TlsTransport { stream, buffers })
    }

    /// Makes a transport readable and writable for the time that earlier steps have left.
    fn stream_of(&self, transport: Box<dyn Transport>) -> TransportAdapter {
        let mut timeout = self.details.timeout;
        if !timeout.after.is_not_happening() {
            timeout.after = timeout.after.saturating_sub(monotonic() - self.started_at).into();
        }
        let mut stream = TransportAdapter::new(transport, Arc::clone(&self.details.current_time));
        stream.set_timeout(timeout);
        stream
    }
}

impl Transport for TlsTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        self.stream.write_all(&self.buffers.output()[..amount])?;

        // rustls reports a failed write only at the next call.
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let len = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(len);
        Ok(len > 0)
    }

    /// ureq asks this before it keeps a connection for another request.
    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

impl ForwardingTransport {
    fn new(transport: Box<dyn Transport>, proxy: &ProxyServer, target: &Uri) -> Self {
        let port = target.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
        let login_line = proxy.authorization().map(|it| format!("proxy-authorization: {it}\r\n"));
        Self {
            proxy: transport,
            origin: format!("http://{}{port}", target.host().unwrap_or_default()),
            login_line: login_line.unwrap_or_default(),
        }
    }
}

impl Transport for ForwardingTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.proxy.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        if self.origin.is_empty() {
            return self.proxy.transmit_output(amount, timeout);
        }

        // ureq writes whole lines, so the first output begins with all of `METHOD PATH VERSION`.
        let output = self.proxy.buffers().output();
        let after = |wanted| {
            let at = output[..amount].iter().position(|byte| *byte == wanted);
            at.map(|at| at + 1).ok_or_else(|| io::Error::other("the URL is too long"))
        };
        let path_at = after(b' ')?;
        let headers_at = after(b'\n')?;
        let head = [
            &output[..path_at],
            mem::take(&mut self.origin).as_bytes(),
            &output[path_at..headers_at],
            self.login_line.as_bytes(),
            &output[headers_at..amount],
        ]
        .concat();

        for chunk in head.chunks(output.len()) {
            self.proxy.buffers().output()[..chunk.len()].copy_from_slice(chunk);
            self.proxy.transmit_output(chunk.len(), timeout)?;
        }
        Ok(())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.proxy.await_input(timeout)
    }

    fn is_open(&mut self) -> bool {
        false
    }
}

impl fmt::Debug for TlsTransport {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("TlsTransport").finish_non_exhaustive()
    }
}

impl fmt::Debug for ForwardingTransport {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("ForwardingTransport").finish_non_exhaustive()
    }
}

/// Names the proxy in an error that would otherwise be taken for the server's.
fn blame(proxy: &Uri, error: Error) -> Error {
    let place = format!("{}:{}", proxy.host().unwrap_or_default(), port_of(proxy));
    Error::Io(io::Error::other(ProxyError { place, source: error.into_io() }))
}

const RESOLVE_EVERY_MS: u64 = 60_000;
/// As many as ureq has room for.
const ADDRESSES_MAX: usize = 16;

/// A failure at the proxy, and not at the server behind it.
#[derive(Debug, thiserror::Error)]
#[error("proxy {place}: {source}")]
struct ProxyError {
    place: String,
    source: io::Error,
}
