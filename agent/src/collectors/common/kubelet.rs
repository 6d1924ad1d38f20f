//! Checks whether the cluster's authority has signed the certificate of this node's kubelet.
//!
//! Brokers scrape cAdvisor through the kubelet, and refuse it if that fails. The agent then reports the containers
//! itself. It only shakes hands: it sends no request, and has no credentials.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::settings::{Settings, SettingsError, boolean};

/// The kubelet, and what the last check has found.
#[derive(Clone, Debug)]
pub(crate) struct KubeletCheck {
    address: SocketAddr,
    authority: PathBuf,
    /// Whether brokers take the containers' metrics from it, if they can.
    is_scraped: bool,
    /// `None` while it does not answer.
    pub(crate) is_verified: Option<bool>,
    /// Whether its last answer had a certificate that brokers refuse.
    was_refused: bool,
    check_at_ns: u64,
}

impl KubeletCheck {
    pub(crate) fn of(settings: &Settings) -> Result<Option<Self>, SettingsError> {
        let address = settings.parse("agent.kubelet", parse_address)?;
        let authority = settings.parse("agent.kubelet_ca", |path| match path {
            "" if address.is_some() => Err("agent.kubelet needs it".to_owned()),
            _ => Ok(PathBuf::from(path)),
        })?;
        let is_scraped = settings.parse("agent.kubelet_scraped", boolean)?;
        Ok(address.map(|address| Self {
            address,
            authority,
            is_scraped,
            is_verified: None,
            was_refused: false,
            check_at_ns: 0,
        }))
    }

    /// Returns whether the brokers report the containers. A kubelet that restarts changes nothing.
    pub(crate) fn supplies_containers(&self) -> bool {
        self.is_scraped && !self.was_refused
    }

    /// Checks again, if it is time. It may block for seconds.
    pub(crate) fn update(&mut self, now_ns: u64) {
        if now_ns < self.check_at_ns {
            return;
        }
        let is_first = std::mem::replace(&mut self.check_at_ns, now_ns + CHECK_EVERY_NS) == 0;

        let outcome = self.shake_hands();
        let cause = outcome.as_ref().err().and_then(|why| why.get_ref()?.downcast_ref());
        let is_refused = matches!(cause, Some(rustls::Error::InvalidCertificate(_)));
        let is_verified = (outcome.is_ok() || is_refused).then_some(!is_refused);
        if let Some(why) = outcome.err().filter(|_| is_first || is_verified != self.is_verified) {
            log::warn!("cannot verify the kubelet at {}: {why}", self.address);
        }
        self.is_verified = is_verified;
        self.was_refused = is_verified.map_or(self.was_refused, |is_verified| !is_verified);
    }

    fn shake_hands(&self) -> io::Result<()> {
        let pem = std::fs::read(&self.authority)
            .map_err(|why| io::Error::other(format!("{}: {why}", self.authority.display())))?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).flatten());

        #[expect(deprecated, reason = "the other provider, aws-lc-rs, needs CMake to build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let name = ServerName::from(self.address.ip());
        let mut tls = ClientConnection::new(Arc::new(config), name).map_err(io::Error::other)?;

        let mut stream = TcpStream::connect_timeout(&self.address, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        while tls.is_handshaking() {
            tls.complete_io(&mut stream)?;
        }

        // Without a goodbye, the kubelet would log an error each time.
        tls.send_close_notify();
        tls.write_tls(&mut stream).map(drop)
    }
}

/// An IPv6 address may lack its brackets, since a pod's manifest cannot know the node's family.
fn parse_address(text: &str) -> Result<Option<SocketAddr>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    let parse = |(host, port): (&str, &str)| {
        let ip: IpAddr = host.trim_matches(['[', ']']).parse().ok()?;
        Some(SocketAddr::new(ip, port.parse().ok()?))
    };
    text.rsplit_once(':').and_then(parse).map(Some).ok_or_else(|| "expected IP:PORT".to_owned())
}

const CHECK_EVERY_NS: u64 = 30_000_000_000;
const TIMEOUT: Duration = Duration::from_secs(2);
