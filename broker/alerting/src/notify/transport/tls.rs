//! A `tls_config`, in the form that the mail library wants.

use crate::notify::attempt::{SendAttempt, deferred};
use lettre::transport::smtp::client::{
    self as mail, CertificateStore, SmtpConnection, TlsParameters,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::fmt::Display;
use std::time::Duration;
use strobe_broker_base::http::client::tls_config::{
    self, ClientIdentity, identity, verifier, with_advice,
};
use strobe_broker_base::system::clock::wall_s;
use strobe_rules::notification::DeliveryOutcome;
use strobe_wire::server_trust::ServerTrust;

/// How a mail server is met.
///
/// lettre takes no verifier of ours. So it checks only that the server has the key of its certificate, and
/// [`Self::verify`] has to check the certificate before a login or a mail is sent.
pub(super) struct MailTls {
    pub(super) parameters: TlsParameters,
    verifier: ServerTrust,
}

pub(super) fn for_mail(attempt: &SendAttempt<'_>, host: &str) -> Result<MailTls, DeliveryOutcome> {
    let config = attempt.settings.section("tls_config");
    let name = config.json("server_name").as_str().unwrap_or(host);
    let mut builder = TlsParameters::builder(name.to_owned())
        .certificate_store(CertificateStore::None)
        .dangerous_accept_invalid_certs(true)
        .dangerous_accept_invalid_hostnames(true);

    if let Some(ClientIdentity { chain, key_pem, .. }) =
        identity(attempt, config).map_err(deferred)?
    {
        // Despite its name, `from_pem` of lettre 0.11.23 hands the certificate to rustls as DER.
        builder = builder.identify_with(
            mail::Identity::from_pem(&chain[0], key_pem.as_bytes()).map_err(unusable)?,
        );
    }
    let parameters = builder.build_rustls().map_err(unusable)?;
    Ok(MailTls { parameters, verifier: verifier(attempt, config).map_err(deferred)? })
}

impl MailTls {
    /// Checks the certificate that the server has shown on `connection`.
    pub(super) fn verify(&self, connection: &SmtpConnection) -> Result<(), DeliveryOutcome> {
        let chain = connection.certificate_chain().map_err(|why| deferred(why.to_string()))?;
        let chain: Vec<_> = chain.into_iter().map(CertificateDer::from).collect();
        let (certificate, intermediates) =
            chain.split_first().ok_or_else(|| deferred("the server has no certificate"))?;

        let name = ServerName::try_from(self.parameters.domain()).map_err(unusable)?;
        let now = UnixTime::since_unix_epoch(Duration::from_secs(wall_s()));
        let verified = self.verifier.verify(certificate, intermediates, &name, now);
        verified.map_err(|why| deferred(with_advice(&why)))
    }
}

fn unusable(reason: impl Display) -> DeliveryOutcome {
    deferred(tls_config::unusable(reason))
}
