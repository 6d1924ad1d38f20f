//! The secret from which a cluster forms without commands. It is a directory, as Kubernetes mounts one.
//!
//! ```text
//! authority.pem    the fleet's certificate authority; a broker that has its key may join
//! agent-token      a reusable token; optional
//! admin-password   of the first administrator; optional
//! ```

use crate::system::clock::wall_s;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::io::{self, Error};
use std::path::Path;
use strobe_wire::pki::{CertificateAuthority, EnrolmentToken, PkiError, write_private};
use strobe_wire::secret_source::SecretSource;

/// What all brokers of a cluster get in advance, so that they can form it unattended.
pub struct ClusterSecret {
    pub authority: CertificateAuthority,
    pub agent_token: Option<EnrolmentToken>,
    pub admin_password: Option<String>,
}

/// Writes the files of a secret that `dir` lacks, and returns their names.
///
/// # Errors
/// The directory cannot be written, or has a damaged secret.
pub fn create_cluster_secret(dir: &Path) -> io::Result<Vec<&'static str>> {
    let lacks = |name: &&str| !dir.join(name).exists();
    let missing = Vec::from_iter([AUTHORITY, TOKEN, PASSWORD].into_iter().filter(lacks));
    if lacks(&AUTHORITY) {
        CertificateAuthority::create(wall_s()).and_then(|it| it.save(dir)).map_err(Error::other)?;
    }

    let token = reusable_token(&ClusterSecret::read(dir)?.authority).map_err(Error::other)?;
    let mut random = [0; 18];
    getrandom::fill(&mut random).map_err(|why| Error::other(why.to_string()))?;
    for (name, text) in [(TOKEN, token.to_string()), (PASSWORD, URL_SAFE_NO_PAD.encode(random))] {
        if lacks(&name) {
            write_private(dir, name, (text + "\n").as_bytes()).map_err(Error::other)?;
        }
    }
    Ok(missing)
}

impl ClusterSecret {
    /// Reads the secret's files in `dir`.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let fail =
            |name: &str, why: &str| Error::other(format!("{} {why}", dir.join(name).display()));
        let authority = CertificateAuthority::load(dir).map_err(Error::other)?;
        let authority = authority
            .ok_or_else(|| fail(AUTHORITY, "is missing; `strobe cluster secret DIR` creates it"))?;
        let text = |name: &str| {
            dir.join(name)
                .exists()
                .then(|| SecretSource::parse(name).relative_to(dir).read())
                .transpose()
                .map_err(Error::other)
        };

        let fits = |it: &EnrolmentToken| {
            it.fingerprint == authority.fingerprint() && is_reusable(&it.secret)
        };
        let parse = |text: String| {
            text.parse()
                .ok()
                .filter(fits)
                .ok_or_else(|| fail(TOKEN, "is not a reusable token of this authority"))
        };
        Ok(Self {
            agent_token: text(TOKEN)?.map(parse).transpose()?,
            admin_password: text(PASSWORD)?,
            authority,
        })
    }
}

/// Creates a token with which any number of agents may enrol.
pub fn reusable_token(authority: &CertificateAuthority) -> Result<EnrolmentToken, PkiError> {
    EnrolmentToken::create(authority.fingerprint()).map(mark_reusable)
}

/// Whoever has the authority's key can pose as a member anyway.
pub fn join_token(authority: &CertificateAuthority) -> EnrolmentToken {
    mark_reusable(EnrolmentToken {
        fingerprint: authority.fingerprint(),
        secret: authority.derive("cluster join"),
    })
}

/// Returns whether a token's secret is marked as reusable.
pub fn is_reusable(secret: &[u8]) -> bool {
    secret.starts_with(REUSABLE_MARK)
}

/// Tokens keep their form, so older agents take them. 192 random bits remain.
fn mark_reusable(mut token: EnrolmentToken) -> EnrolmentToken {
    token.secret[..REUSABLE_MARK.len()].copy_from_slice(REUSABLE_MARK);
    token
}

const REUSABLE_MARK: &[u8] = b"reusable";
const AUTHORITY: &str = "authority.pem";
const TOKEN: &str = "agent-token";
const PASSWORD: &str = "admin-password";
