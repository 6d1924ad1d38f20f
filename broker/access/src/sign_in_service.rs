//! Checks passwords, and begins and renews sessions. None of this needs a quorum.

use super::auth_service::{AuthService, random_bytes};
use super::counts::AuthEvent;
use super::credentials::{CookieName, cookie_values};
use super::guesses::{GuessLimiter, PasswordAttempt};
use super::session_report_service::SessionReportService;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use strobe_broker_base::http::account::{AccountGrant, AccountRecord};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::proof::{SessionClaims, SessionKey};
use strobe_broker_base::http::rate::client_network;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::sign_ins::SignInRecord;
use strobe_wire::foreign;
use strobe_wire::message::RequestOrigin;

/// Signs people in. Cookies are returned as the values of `Set-Cookie` headers.
#[derive(Debug)]
pub struct SignInService {
    pub(super) auth: Arc<AuthService>,
    pub(super) reports: Arc<SessionReportService>,
    pub(super) guesses: Mutex<GuessLimiter>,
}

/// The payload of [`CookieName::BROWSER`].
#[derive(Serialize, Deserialize)]
struct BrowserClaims {
    stamp: u64,
    browser: u64,
    exp: i64,
}

impl SignInService {
    /// Returns the user, or `None` if the name or the password is wrong. Fails if there were too many attempts.
    pub(crate) fn check_password(
        &self,
        name: &str,
        origin: &RequestOrigin,
        password: &str,
    ) -> Result<Option<Arc<AccountGrant>>, ServiceError> {
        let user = self.auth.user(name);
        let known_browser = self.known_browser(origin, user.as_ref().map(|user| user.record.stamp));
        let attempt =
            PasswordAttempt { name, network: client_network(&origin.address), known_browser };

        let admitted = lock(&self.guesses).admit(attempt, self.auth.monotonic_us());
        let ticket = admitted.map_err(|wait| {
            self.auth.counts.add(AuthEvent::SignInLimited);
            ServiceError::rate_limited("too many sign-in attempts", wait.seconds)
        })?;

        let hash = user.as_ref().and_then(|user| user.record.hash.as_deref());
        if !self.auth.hasher.verify(password, hash) {
            self.auth.counts.add(AuthEvent::WrongPassword);
            return Ok(None);
        }

        // If the password was changed during the hashing, this copy has the old stamp, and its session is void.
        lock(&self.guesses).on_success(ticket);
        Ok(user)
    }

    /// Begins a session, and returns its cookies.
    pub(crate) fn begin(
        &self,
        user: &AccountRecord,
        origin: &RequestOrigin,
    ) -> Result<Vec<String>, ServiceError> {
        // A provider does not say when it removes somebody, so its people have to come back to it sooner.
        let longest_ms = if user.subject.is_some() { EXTERNAL_SESSION_MS_MAX } else { i64::MAX };
        let (id, started_ms) = (u64::from_le_bytes(random_bytes()?), wall_ms());
        let ends_ms = started_ms + self.auth.settings.session_max_ms.min(longest_ms);
        let session = SessionKey { stamp: user.stamp, id, started_ms, ends_ms };
        let mut cookies = vec![self.issue(&user.name, session, origin)];

        if user.hash.is_some() {
            let exp = started_ms / 1000 + BROWSER_LIFETIME_S;
            let claims = BrowserClaims { stamp: user.stamp, browser: id, exp };
            let token = self.auth.signer(BROWSER).sign(&claims);
            cookies.push(CookieName::BROWSER.set(&token, BROWSER_LIFETIME_S, origin.is_secure));
        }
        self.auth.counts.add(AuthEvent::SignedIn);
        Ok(cookies)
    }

    /// Returns a cookie with a fresh token, once a quarter of the token's life has passed.
    pub fn renew(&self, claims: &SessionClaims, origin: &RequestOrigin) -> Option<String> {
        let is_due = claims.iat * 1000 + self.auth.settings.session_idle_ms / 4 <= wall_ms();

        // A crash or a restore can lose a session's record, without which nobody could see and end it.
        let is_listed = self.auth.state().sessions.seen_ms(claims.session).is_some();
        (is_due || !is_listed).then(|| self.issue(&claims.sub, claims.session, origin))
    }

    /// Returns the sessions of a user that can still be used, the most recent first.
    pub(crate) fn sessions(&self, user: &AccountRecord) -> Vec<SignInRecord> {
        let (mut sessions, now_ms) = (self.auth.state().sessions.sessions(user.stamp), wall_ms());
        sessions.retain(|session| now_ms < self.expires_ms(session));
        sessions
    }

    /// Returns when a session is over unless it is renewed.
    pub(crate) fn expires_ms(&self, session: &SignInRecord) -> i64 {
        // The longest life may have been shortened since the session began.
        let settings = &self.auth.settings;
        let ends_ms = session.ends_ms.min(session.started_ms + settings.session_max_ms);
        ends_ms.min(session.seen_ms + settings.session_idle_ms)
    }

    fn issue(&self, name: &str, session: SessionKey, origin: &RequestOrigin) -> String {
        let (mut record, address) = (session.record(), origin.address.parse::<SocketAddr>());
        record.seen_ms = wall_ms();
        record.address = address.map(|at| at.ip().to_canonical().to_string()).unwrap_or_default();
        record.user_agent =
            foreign::line(&origin.user_agent).chars().take(AGENT_CHARS_MAX).collect();
        let (iat, exp) = (record.seen_ms / 1000, self.expires_ms(&record) / 1000);

        // A client that keeps sending its old token must not cause a write with every request.
        let recent_ms = record.seen_ms - self.auth.settings.session_idle_ms / 8;
        let seen_ms = self.auth.state().sessions.seen_ms(session);
        if seen_ms.is_none_or(|seen_ms| seen_ms <= recent_ms) {
            self.reports.note(session.stamp, record);
        }

        let claims = SessionClaims { sub: name.to_owned(), iat, exp, session };
        let token = self.auth.state().session_signer.sign(&claims);
        CookieName::SESSION.set(&token, (exp - iat).max(0), origin.is_secure)
    }

    fn known_browser(&self, origin: &RequestOrigin, stamp: Option<u64>) -> Option<u64> {
        // The cookie is checked even for an unknown name, which would otherwise be answered sooner.
        let mut tokens = cookie_values(&origin.cookie, CookieName::BROWSER.text(origin.is_secure));
        tokens.find_map(|token| {
            let claims: BrowserClaims = self.auth.signer(BROWSER).verify(token, wall_ms()).ok()?;
            (Some(claims.stamp) == stamp).then_some(claims.browser)
        })
    }
}

const BROWSER: &str = "known browser";
const BROWSER_LIFETIME_S: i64 = 365 * 86_400;
const EXTERNAL_SESSION_MS_MAX: i64 = 12 * 3_600_000;
const AGENT_CHARS_MAX: usize = 160;
