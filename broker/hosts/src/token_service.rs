//! One-time tokens, with which hosts and dashboards enrol and brokers join.
//!
//! Only a hash of each is kept: in the agreed state in a cluster, and in the registry otherwise.

use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::cluster::join_hash;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::registry::{HostRegistry, RegistryError};
use strobe_broker_base::storage::tokens::{TokenError, TokenHash};
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::error::BrokerError;
use strobe_cluster::kinds::tokens::{self, TokenChange};
use strobe_wire::pki::{EnrolmentToken, PkiError};

/// Creates, checks and revokes tokens.
#[derive(Debug)]
pub struct TokenService {
    pub(super) registry: HostRegistry,
    pub(super) plane: Arc<PlaneHandle>,
}

impl TokenService {
    /// Creates a token for one agent or dashboard.
    pub(crate) fn create(&self, lifetime: Duration) -> Result<EnrolmentToken, ServiceError> {
        if !self.plane.is_clustered() {
            return self.create_local(lifetime).map_err(ServiceError::refused);
        }

        // The host may enrol at any broker of the cluster, so all have to know the token.
        let token = self.generate().map_err(ServiceError::unavailable)?;
        self.issue_in_cluster(TokenHash::of(&token.secret).0, lifetime)?;
        Ok(token)
    }

    /// Creates a token for one agent or dashboard that only this broker knows.
    pub fn create_local(&self, lifetime: Duration) -> Result<EnrolmentToken, BrokerError> {
        let token = self.generate()?;
        let lifetime_ms = u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX);
        self.registry.issue_token(&token.secret, lifetime_ms, wall_ms())?;
        Ok(token)
    }

    /// Creates a token with which one broker may join the cluster.
    pub fn create_for_broker(&self, lifetime: Duration) -> Result<EnrolmentToken, ServiceError> {
        let token = self.generate().map_err(ServiceError::unavailable)?;
        // It is hashed in another way than a host's token, so neither kind can be used as the other.
        self.issue_in_cluster(join_hash(&token.secret), lifetime)?;
        Ok(token)
    }

    /// Whether a host could enrol with this token now. The token is not used up.
    pub(crate) fn is_valid(&self, token: &EnrolmentToken) -> bool {
        let now_ms = wall_ms();
        let is_valid_here = self.registry.is_token_usable(&token.secret, now_ms);

        // A control plane that does not answer vouches for no token.
        let TokenHash(hash) = TokenHash::of(&token.secret);
        let agreed = self.plane.read(move |state| tokens::token(state, hash)).ok().flatten();
        is_valid_here
            || agreed.is_some_and(|token| {
                !token.revoked && token.used_ms == 0 && now_ms < token.expires_ms
            })
    }

    /// Revokes a token that nobody has used.
    pub(crate) fn revoke(&self, token: &EnrolmentToken) -> Result<(), ServiceError> {
        // A token does not show whether it is for a host or for a broker, so both hashes are tried.
        for hash in [TokenHash::of(&token.secret).0, join_hash(&token.secret)] {
            let Ok(Some(agreed)) = self.plane.read(move |state| tokens::token(state, hash)) else {
                continue;
            };
            if agreed.used_ms != 0 {
                return Err(ServiceError::refused(ALREADY_USED));
            }
            let revoked = self.plane.propose_to_cluster(TokenChange::revoke(hash, wall_ms()));
            return revoked.map(drop).map_err(|why| ServiceError { kind: "unavailable", ..why });
        }

        // Tokens made outside a cluster are in the registry, where using one up is how it is revoked.
        self.registry.redeem_token(&token.secret, wall_ms()).map_err(|why| match why {
            RegistryError::Token(TokenError::Used) => ServiceError::refused(ALREADY_USED),
            other => ServiceError::refused(other),
        })
    }

    fn generate(&self) -> Result<EnrolmentToken, PkiError> {
        EnrolmentToken::create(self.plane.authority().fingerprint())
    }

    fn issue_in_cluster(&self, hash: [u8; 32], lifetime: Duration) -> Result<(), ServiceError> {
        let lifetime_ms = i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX);
        if !(1_000..=LIFETIME_MAX_MS).contains(&lifetime_ms) {
            return Err(ServiceError::invalid(
                "the token lifetime must be between 1 second and 7 days",
            ));
        }

        // The time travels in the command, because every broker has to apply it with the same result.
        let now_ms = wall_ms();
        let change = TokenChange::issue(hash, now_ms.saturating_add(lifetime_ms), now_ms);
        self.plane.propose_to_cluster(change).map(drop)
    }
}

const LIFETIME_MAX_MS: i64 = 7 * 86_400_000;
const ALREADY_USED: &str = "the token has already been used. `strobe hosts` lists the enrolled hosts, and `strobe hosts revoke \
     HOST` revokes one";
