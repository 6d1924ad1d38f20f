//! Says who a request is from, out of this broker's copy of the accounts and sessions. A request waits for no disk,
//! no other broker and no control plane, so a broker that is cut off lets in the same people as before. A broker of a
//! cluster does catch up with what it has missed at its start, and before it refuses a key as unknown.
//!
//! `generation` counts the changes that may take rights away. It is raised with `Release` after the change, and read
//! with `Acquire` before credentials are checked: if it is the same later, the check still holds.

use super::catch_up::CatchUpGate;
use super::counts::{AuthCounts, AuthEvent};
use super::directory::{AccountDirectory, AccountKind, StoredAccounts};
use super::identify::AuthState;
use super::jwt::TokenSigner;
use super::local_links::LocalLinks;
use super::password::PasswordHasher;
use super::refused_senders::RefusedSenders;
use super::session::SessionBook;
use super::settings::{ADDRESS_RATE_KEY, AuthSettings, KEY_RATE_KEY, USER_RATE_KEY};
use super::unknown_keys::UnknownKeys;
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::http::account::AccountGrant;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::{CredentialError, SessionKey};
use strobe_broker_base::http::rate::{RateTable, client_network};
use strobe_broker_base::http::requester::Requester;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::{accounts, sign_ins};
use strobe_wire::message::RequestOrigin;
use strobe_wire::pki::CertificateAuthority;

/// Checks credentials and rates.
#[derive(Debug)]
pub struct AuthService {
    pub(super) settings: AuthSettings,
    pub counts: AuthCounts,
    pub refused_senders: RefusedSenders,
    pub catch_up: CatchUpGate,
    pub(super) hasher: PasswordHasher,
    plane: Arc<PlaneHandle>,
    unknown_keys: UnknownKeys,
    state: RwLock<AuthState>,
    /// Held for a whole refresh, so that an older state never replaces a newer one.
    marks: Mutex<AuthMarks>,
    generation: AtomicU64,
    account_rates: Mutex<RateTable>,
    /// Apart from the accounts', so that strangers who fill it slow down nobody else.
    address_rates: Mutex<RateTable>,
    started_at: Instant,
}

/// The fingerprints of what the state was made from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct AuthMarks {
    accounts: u128,
    sessions: u128,
}

/// The payload of the link that makes the first administrator.
#[derive(Serialize, Deserialize)]
struct SetupClaims {
    round: u64,
    exp: i64,
}

impl AuthService {
    /// Lets nobody in until the first [`Self::refresh`].
    pub(crate) fn new(settings: AuthSettings, plane: Arc<PlaneHandle>) -> Self {
        let state = AuthState {
            directory: Arc::default(),
            sessions: SessionBook::default(),
            session_signer: TokenSigner::new(&plane.authority().derive(SESSION), SESSION),
            local_links: LocalLinks::default(),
            proxy_role: settings.proxy_role,
        };
        Self {
            settings,
            counts: AuthCounts::default(),
            refused_senders: RefusedSenders::default(),
            catch_up: CatchUpGate::default(),
            hasher: PasswordHasher::default(),
            plane,
            unknown_keys: UnknownKeys::default(),
            state: RwLock::new(state),
            marks: Mutex::default(),
            generation: AtomicU64::new(0),
            account_rates: Mutex::default(),
            address_rates: Mutex::default(),
            started_at: monotonic(),
        }
    }

    /// Waits until credentials can be checked, if the request has any. Only just after a start is there a wait.
    pub fn wait_for_catch_up(
        &self,
        origin: &RequestOrigin,
        is_sign_in: bool,
    ) -> Result<(), ServiceError> {
        if self.catch_up.is_open() {
            return Ok(());
        }

        let texts = [&origin.authorization, &origin.cookie, &origin.proxy_user];
        let has_credentials =
            is_sign_in || origin.certificate.is_some() || texts.iter().any(|text| !text.is_empty());
        if has_credentials && !self.catch_up.wait(CATCH_UP_WAIT_MAX) {
            return Err(ServiceError::unavailable(
                "this broker has just started and is catching up with the cluster; try again",
            ));
        }
        Ok(())
    }

    /// Returns the requester with the rights that its credentials give it now.
    pub fn authenticate(&self, requester: &Requester) -> Requester {
        let generation = self.generation.load(Ordering::Acquire);
        let outcome = self.state().identify(requester.origin(), wall_ms());
        requester.checked(outcome, generation)
    }

    /// Like [`Self::authenticate`], but fails with 503 if a key is unknown here and the cluster cannot be asked.
    pub fn authenticate_with_cluster(
        &self,
        requester: &Requester,
    ) -> Result<Requester, ServiceError> {
        let is_unknown =
            |checked: &Requester| checked.problem() == Some(CredentialError::UnknownKey);
        let authorization = &requester.origin().authorization;
        let checked = self.authenticate(requester);
        if !is_unknown(&checked)
            || self.unknown_keys.is_invalid(authorization)
            || !self.plane.is_clustered()
        {
            return Ok(checked);
        }

        let attempt = || self.plane.try_to_catch_up(KEY_WAIT_MAX) && self.refresh().is_ok();
        if !self.unknown_keys.catch_up(attempt) {
            return Err(ServiceError::unavailable(
                "this broker does not know this API key, and cannot reach its cluster to ask whether it is new; \
                 try again",
            ));
        }

        let checked = self.authenticate(requester);
        if is_unknown(&checked) {
            self.unknown_keys.note_invalid(authorization);
        }
        Ok(checked)
    }

    /// Whether a requester still has the rights that [`Self::authenticate`] gave it.
    pub fn still_holds(&self, requester: &Requester) -> bool {
        if requester.account().is_some_and(|account| account.record.is_expired(wall_ms())) {
            return false;
        }

        // Nearly always nothing has changed, and a second check of the credentials is saved.
        let generation = self.generation.load(Ordering::Acquire);
        if requester.generation().is_none_or(|checked| checked == generation) {
            return true;
        }

        let now = self.authenticate(requester);
        now.role() == requester.role() && now.scope() == requester.scope()
    }

    /// Counts a request against the limit of its key, its person, or else its address.
    pub fn check_rate(&self, requester: &Requester) -> Result<(), ServiceError> {
        let (table, limit, key) = match requester.account() {
            Some(_) if requester.is_key() => {
                (&self.account_rates, self.settings.key_rate, KEY_RATE_KEY)
            }
            // A link must not slow down a browser that has no limit without it.
            Some(_) if requester.is_link() => return Ok(()),
            Some(_) => (&self.account_rates, self.settings.user_rate, USER_RATE_KEY),
            None if requester.is_stranger() => {
                (&self.address_rates, self.settings.address_rate, ADDRESS_RATE_KEY)
            }
            // The owner, other brokers and the anonymous users of an open listener have no limit.
            None => return Ok(()),
        };

        let mut table = lock(table);
        let meter = match requester.account() {
            Some(_) => table.meter(limit, requester.name()),
            None => table.meter(limit, client_network(&requester.origin().address)),
        };
        table.take(&[meter], self.monotonic_us()).map_err(|wait| {
            self.counts.add(AuthEvent::RateLimited);
            ServiceError::rate_limited(&format!("the rate limit {key} is exceeded"), wait.seconds)
        })
    }

    /// Catches up with this broker's copy of the agreed state. Cheap if nothing has changed.
    pub fn refresh(&self) -> Result<(), ServiceError> {
        let mut marks = lock(&self.marks);
        let known = *marks;
        let (current, stored, lists) = self.plane.read(move |state| {
            let current =
                AuthMarks { accounts: accounts::mark(state), sessions: sign_ins::mark(state) };
            let stored = (current.accounts != known.accounts).then(|| StoredAccounts::of(state));
            (current, stored, (current.sessions != known.sessions).then(|| sign_ins::lists(state)))
        })?;
        if current == known {
            return Ok(());
        }

        // Everything is built before the lock is taken, so that requests do not wait for it.
        if let Some(stored) = stored {
            let directory = Arc::new(self.directory().updated(stored));
            // Joining a cluster replaces the fleet's secret along with the accounts.
            let signer = self.signer(SESSION);
            let mut state = self.state_mut();
            (state.directory, state.session_signer) = (directory, signer);
        }
        if let Some(lists) = lists {
            let agreed = lists.into_iter().map(|list| (list.stamp(), list)).collect();
            self.state_mut().sessions.agreed = agreed;
        }

        *marks = current;
        self.generation.fetch_add(1, Ordering::Release);
        Ok(())
    }

    /// Returns the accounts as they are now.
    pub fn directory(&self) -> Arc<AccountDirectory> {
        Arc::clone(&self.state().directory)
    }

    /// Returns a function that returns the accounts, whenever they have changed.
    pub fn watch_accounts(self: Arc<Self>) -> impl FnMut() -> Option<Arc<AccountDirectory>> {
        let mut seen = std::sync::Weak::new();
        move || {
            let directory = self.directory();
            if std::mem::replace(&mut seen, Arc::downgrade(&directory)).ptr_eq(&seen) {
                return None;
            }
            Some(directory)
        }
    }

    /// Returns the user of this name, unless disabled.
    pub fn user(&self, name: &str) -> Option<Arc<AccountGrant>> {
        self.state().directory.active_user(name).cloned()
    }

    /// Whether there is a user or a key, or anybody could come through a proxy.
    pub fn is_in_use(&self) -> bool {
        let directory = self.directory();
        let has_any = |kind| directory.all(kind).next().is_some();
        has_any(AccountKind::User)
            || has_any(AccountKind::Key)
            || self.settings.proxy_role.is_some()
    }

    /// Returns the fleet's certificate authority.
    pub fn authority(&self) -> Arc<CertificateAuthority> {
        self.plane.authority()
    }

    /// Returns a secret that is the same at all brokers of the fleet.
    pub(crate) fn secret(&self, purpose: &str) -> [u8; 32] {
        self.plane.authority().derive(purpose)
    }

    /// Returns the token of a link that makes an administrator, while there is none.
    pub fn setup_token(&self) -> Option<String> {
        let directory = self.directory();
        let claims =
            SetupClaims { round: directory.setup_round, exp: wall_ms() / 1000 + SETUP_LIFETIME_S };
        (directory.administrator_count == 0).then(|| self.signer(SETUP).sign(&claims))
    }

    pub(crate) fn check_setup_token(
        &self,
        token: &str,
        directory: &AccountDirectory,
    ) -> Result<(), ServiceError> {
        match self.signer(SETUP).verify::<SetupClaims>(token, wall_ms()) {
            _ if 0 < directory.administrator_count => Err(ServiceError::forbidden(
                "this link is no longer valid because an administrator already exists; sign in",
            )),
            Ok(claims) if claims.round == directory.setup_round => Ok(()),
            _ => Err(ServiceError::forbidden(
                "this link is incomplete, already used or older than a day; run `strobe user link` on the \
                 broker's machine for a new one",
            )),
        }
    }

    /// Returns what follows a dashboard's URL in a new [local link](super::local_links).
    pub fn issue_local_link(&self) -> Result<String, ServiceError> {
        let token = self.state_mut().local_links.issue(random_bytes()?, wall_ms());

        // A fragment is sent to no server, so the token gets into no log.
        Ok(format!("/#/local-sign-in?token={token}"))
    }

    /// Uses a local link up, and returns its credential.
    pub(super) fn redeem_local_link(&self, token: &str) -> Result<String, ServiceError> {
        let credential = self.state_mut().local_links.redeem(token, random_bytes()?, wall_ms());
        credential.ok_or_else(|| {
            ServiceError::forbidden(
                "this link is already used, is older than 10 minutes, or is from before a restart",
            )
        })
    }

    /// Ends the credential that a local link has given to this client.
    pub(super) fn end_local_credential(&self, origin: &RequestOrigin) {
        self.state_mut().local_links.end(origin);
        self.generation.fetch_add(1, Ordering::Release);
    }

    /// Ends a session at this broker.
    pub(super) fn end_session(&self, session: SessionKey) {
        self.state_mut().sessions.end(session);
        self.generation.fetch_add(1, Ordering::Release);
    }

    pub(super) fn signer(&self, purpose: &str) -> TokenSigner {
        TokenSigner::new(&self.secret(purpose), purpose)
    }

    pub(super) fn monotonic_us(&self) -> u64 {
        u64::try_from(monotonic().duration_since(self.started_at).as_micros()).unwrap_or(0)
    }

    /// Locks what requests are checked against, for reading.
    pub fn state(&self) -> RwLockReadGuard<'_, AuthState> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn state_mut(&self) -> RwLockWriteGuard<'_, AuthState> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn random_bytes<const N: usize>() -> Result<[u8; N], ServiceError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(ServiceError::unavailable)?;
    Ok(bytes)
}

/// Longer than a broker looks for a quorum, and shorter than the 30 s that Prometheus waits for a remote write.
const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(20);
/// An election fits into this.
const KEY_WAIT_MAX: Duration = Duration::from_secs(3);
const SESSION: &str = "session";
const SETUP: &str = "first administrator";
const SETUP_LIFETIME_S: i64 = 86_400;
