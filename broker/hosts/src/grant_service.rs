//! Creates, lists and revokes reusable tokens, and keeps the registry's copy of them current.

use std::sync::{Arc, Mutex};
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::cluster::secret::reusable_token;
use strobe_broker_base::http::error::{ServiceError, UNCONFIRMED};
use strobe_broker_base::storage::grants::GrantTable;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::tokens::TokenHash;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::EncodedCommand;
use strobe_cluster::kinds::grants::{self, GrantChange, ReusableToken};
use strobe_cluster::{CommandRefusal, ProposalOutcome};
use strobe_wire::pki::EnrolmentToken;

/// Keeps reusable tokens and the decisions about hosts, and the registry's view of them.
#[derive(Debug)]
pub struct GrantService {
    pub(super) registry: HostRegistry,
    pub(super) plane: Arc<PlaneHandle>,
    pub(super) gate: Arc<FeatureGate>,
    /// Held for a whole refresh, so that an older table never replaces a newer one.
    pub(super) refreshing: Mutex<()>,
}

impl GrantService {
    pub(super) fn create(&self, draft: ReusableToken) -> Result<EnrolmentToken, ServiceError> {
        let token = reusable_token(&self.plane.authority()).map_err(ServiceError::unavailable)?;
        self.register(&token, draft).map(|()| token)
    }

    /// Changes nothing if the token is known, even as revoked.
    pub fn register(
        &self,
        token: &EnrolmentToken,
        draft: ReusableToken,
    ) -> Result<(), ServiceError> {
        let hash = TokenHash::of(&token.secret).0.to_vec();
        let is_registered =
            || self.current().map(|table| table.tokens.iter().any(|known| known.hash == hash));
        if is_registered()? {
            return Ok(());
        }

        // All seeds register the same token at their first start, and another may have been quicker.
        let issue = GrantChange::Issue(ReusableToken {
            hash: hash.clone(),
            created_ms: wall_ms(),
            ..draft
        });
        if let Err(why) = self.change(issue.command(None))
            && !is_registered()?
        {
            return Err(why);
        }
        self.refresh().map(drop)
    }

    pub(super) fn revoke(&self, id: &str) -> Result<(), ServiceError> {
        let table = self.current()?;
        let token = table.tokens.iter().find(|it| token_id(&it.hash) == id);
        let token = token.ok_or_else(|| {
            ServiceError::not_found("no such reusable token; see `strobe token list`")
        })?;
        self.change(GrantChange::Revoke(token.hash.clone()).command(None))
    }

    pub(super) fn change(&self, command: EncodedCommand) -> Result<(), ServiceError> {
        match self.gate.propose(command)? {
            ProposalOutcome::Applied(_) => Ok(()),
            ProposalOutcome::Refused(CommandRefusal::TooMuch) => Err(ServiceError::refused(
                "the limits are 1,000 reusable tokens, 100,000 hosts with one, and 500 bytes of labels for each",
            )),
            ProposalOutcome::Refused(CommandRefusal::Spent) => Err(ServiceError::refused(
                "the token is used up, revoked or expired; see `strobe token list`",
            )),
            ProposalOutcome::Refused(why) => {
                Err(ServiceError::refused(format!("the token was rejected: {why}")))
            }
            ProposalOutcome::Unknown => Err(ServiceError::unavailable(UNCONFIRMED)),
        }
    }

    /// Returns the table once a quorum has confirmed it.
    pub(super) fn current(&self) -> Result<Arc<GrantTable>, ServiceError> {
        self.plane.confirmed_read(|_| ())?;
        self.refresh()
    }

    pub(super) fn refresh(&self) -> Result<Arc<GrantTable>, ServiceError> {
        let _refreshing = lock(&self.refreshing);
        let known = self.registry.grants();
        let table = self.plane.read(move |state| match grants::mark(state) {
            mark if mark == known.mark => known,
            mark => Arc::new(GrantTable {
                mark,
                tokens: grants::tokens(state),
                hosts: grants::grants(state),
            }),
        })?;
        self.registry.set_grants(Arc::clone(&table));
        Ok(table)
    }

    /// Keeps ephemeral hosts from piling up. A grant has to outlast the host's certificate, and its grace period.
    pub(super) fn forget_retired(&self, certificate_life_s: u64) -> Result<(), ServiceError> {
        let table = self.registry.grants();
        let retired_before = |ms: i64| {
            let hosts = table
                .hosts
                .iter()
                .filter(|it| it.1.retirement.as_ref().is_some_and(|it| it.at_ms < ms));
            Vec::from_iter(hosts.map(|it| *it.0))
        };
        self.registry
            .forget(retired_before(wall_ms() - DAY_MS))
            .map_err(ServiceError::unavailable)?;

        let before_ms = wall_ms() - 2000 * certificate_life_s.cast_signed() - 7 * DAY_MS;
        if retired_before(before_ms).is_empty() {
            Ok(())
        } else {
            self.change(GrantChange::Forget(before_ms).command(None))
        }
    }
}

/// Returns the name under which a token is listed.
pub(super) fn token_id(hash: &[u8]) -> String {
    format!("{:016x}", hash.first_chunk().copied().map_or(0, u64::from_be_bytes))
}

const DAY_MS: i64 = 86_400_000;
