//! `strobe user certificate`: makes a key here, and has the broker sign a client certificate for it.

use crate::ask::BrokerTarget;
use crate::client::{BrokerRequest, time_cell};
use crate::error::CliError;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use strobe_broker::answers::UserCertificate;
use strobe_wire::pki::{CertificateRequest, pem};

#[derive(Debug, clap::Args)]
pub(crate) struct CertificateArgs {
    /// The user that the certificate authenticates.
    name: String,
    /// New PEM file for the private key and certificate.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// Validity period [default: 90d].
    #[arg(long = "for", value_name = "TIME")]
    lifetime: Option<String>,
    #[command(flatten)]
    to: BrokerTarget,
}

/// Runs the command. Returns the text to print.
pub(super) fn run(args: &CertificateArgs) -> Result<String, CliError> {
    let request = CertificateRequest::generate().map_err(CliError::library)?;
    let UserCertificate { certificate, expires_ms } = BrokerRequest::to("users/certificate")
        .with("name", [&args.name])
        .with("request", [pem("CERTIFICATE REQUEST", &request.csr_der)])
        .with("for", &args.lifetime)
        .post(&args.to)?;

    // An existing file may hold another key, and would keep permissions that let others read this one.
    let (text, path) = (pem("PRIVATE KEY", &request.key_der) + &certificate, args.out.display());
    let file = File::options().write(true).create_new(true).mode(0o600).open(&args.out);
    file.and_then(|mut file| file.write_all(text.as_bytes())).map_err(|why| {
        CliError::action(format!("create {path}"))(why).advise("choose another with --out")
    })?;

    let end = time_cell(i64::try_from(expires_ms).ok());
    Ok(format!(
        "Wrote {path}, valid until {end}. Dashboards with viz.client_ca = \"fleet\" accept it."
    ))
}
