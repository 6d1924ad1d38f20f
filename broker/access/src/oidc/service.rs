//! The two steps of a sign-on, from the settings and the provider's answers to a person with rights.

use super::attempt::SignOnAttempt;
use super::claims::{EMAIL, ExpectedClaims, PersonClaims, TRUST_ADVICE};
use super::failure::SignOnFailure;
use super::failure::SignOnFailureKind::{Invalid, NoRole, Unavailable};
use super::provider::{ProviderClient, ProviderMetadata};
use super::role_map::GroupRights;
use super::settings::{OidcSettings, is_same_issuer};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use strobe_broker_base::http::client::encode_component;
use strobe_broker_base::system::clock::{monotonic, wall_ms};
use strobe_broker_base::system::threads::lock;

/// Single sign-on with one provider.
#[derive(Debug)]
pub(crate) struct SignOnService {
    pub(crate) settings: OidcSettings,
    state: Mutex<SignOnState>,
}

#[derive(Debug, Default)]
struct SignOnState {
    metadata: Option<ProviderMetadata>,
    discovered_at: Option<Instant>,
    /// Browsers that are waiting for the provider.
    waiting: usize,
    /// The last request to the provider took long, and failed.
    is_hanging: bool,
    logged_at: Option<Instant>,
    unlogged: u64,
}

/// What the provider has sent back by way of the browser.
pub(crate) struct AuthorizationResponse<'a> {
    pub(crate) code: &'a str,
    pub(crate) issuer: Option<&'a str>,
}

/// Somebody for whom the provider vouches.
pub(crate) struct SignedOnPerson {
    /// The issuer, and its id of the person.
    pub(crate) subject: String,
    pub(crate) name: String,
    pub(crate) rights: Result<GroupRights, SignOnFailure>,
}

impl SignOnService {
    /// Asks the provider nothing, so a broker starts while that is down.
    pub(crate) fn new(settings: OidcSettings) -> Self {
        Self { settings, state: Mutex::default() }
    }

    /// Returns the provider's page for this attempt.
    pub(crate) fn authorization_url(
        &self,
        attempt: &SignOnAttempt,
    ) -> Result<String, SignOnFailure> {
        let endpoint = self.metadata()?.authorization_endpoint;
        let parameters = [
            ("response_type", "code"),
            ("client_id", &self.settings.client_id),
            ("redirect_uri", &attempt.redirect_uri),
            ("scope", &self.settings.scopes),
            ("state", &attempt.state),
            ("nonce", &attempt.nonce),
            ("code_challenge", &attempt.code_challenge()),
            ("code_challenge_method", "S256"),
        ]
        .map(|(name, value)| format!("{name}={}", encode_component(value)));

        // An endpoint may have a query of its own, which must be kept (RFC 6749, section 3.1).
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        Ok(format!("{endpoint}{separator}{}", parameters.join("&")))
    }

    /// Finds out who has come back. The caller has matched the attempt's `state`.
    pub(crate) fn identify(
        &self,
        attempt: &SignOnAttempt,
        response: &AuthorizationResponse<'_>,
    ) -> Result<SignedOnPerson, SignOnFailure> {
        let provider = self.metadata()?;

        // Another provider's code must not be handed to this one (RFC 9207, section 2.4).
        let may_be_unnamed = provider.authorization_response_iss_parameter_supported != Some(true);
        if !response.issuer.map_or(may_be_unnamed, |named| is_same_issuer(named, &provider.issuer))
        {
            return Err(Invalid.because("`iss` in the callback is missing or invalid"));
        }

        let person =
            self.ask(|client| self.fetch_claims(client, &provider, attempt, response.code))?;
        let name = person.name(&self.settings.name_claim)?.to_owned();
        let groups = person.groups(&self.settings.groups_claims);
        let rights = self.settings.roles.rights_of(&groups).ok_or_else(|| {
            let claims = self.settings.groups_claims.join(",");
            let is_email_ignored = self.settings.groups_claims.iter().any(|claim| claim == EMAIL)
                && person.has(EMAIL)
                && person.is_email_verified() != Some(true);
            let note = match is_email_ignored {
                true => format!(" (`email` is ignored without `email_verified`; {TRUST_ADVICE})"),
                false => String::new(),
            };
            NoRole.because(format!(
                "no line of broker.oidc.roles matches {name:?}{note}, whose `{claims}` is {groups:?}"
            ))
        });

        // An id is unique only within its issuer, and the issuer may be replaced one day.
        Ok(SignedOnPerson {
            subject: format!("{} {}", self.settings.issuer, person.subject),
            name,
            rights,
        })
    }

    /// Logs a failure, or only counts it if another has just been logged: strangers can cause them.
    pub(crate) fn log(&self, failure: &SignOnFailure) {
        let mut state = lock(&self.state);
        if is_within(state.logged_at, LOG_PAUSE) {
            state.unlogged += 1;
            return;
        }

        state.logged_at = Some(monotonic());
        match std::mem::take(&mut state.unlogged) {
            0 => log::warn!("single sign-on failed: {}", failure.reason),
            count => log::warn!(
                "single sign-on failed ({count} more failures were not logged): {}",
                failure.reason
            ),
        }
    }

    fn fetch_claims(
        &self,
        client: &ProviderClient<'_>,
        provider: &ProviderMetadata,
        attempt: &SignOnAttempt,
        code: &str,
    ) -> Result<PersonClaims, SignOnFailure> {
        let OidcSettings { client_id, name_claim, groups_claims, roles, .. } = &self.settings;
        let tokens = client.redeem(provider, attempt, code)?;

        // Only real sign-ons get this far, and they are rare. Without a cache, a new key counts at once and
        // a withdrawn one never again.
        let token = client.keys(provider)?.verify(&tokens.id_token, wall_ms());
        let token =
            token.map_err(|why| Invalid.because(format!("the ID token was rejected: {why}")))?;
        let expected =
            ExpectedClaims { issuer: &provider.issuer, client_id, nonce: &attempt.nonce };
        let mut person = PersonClaims::of(token, &expected)?;
        person.trusts_email = self.settings.trusts_email;

        // In this flow a provider may keep all but `sub` out of the ID token (Core 1.0, section 5.4).
        let is_lacking = |claim: &String| {
            !person.has(claim) || claim == EMAIL && person.is_email_verified().is_none()
        };
        let lacks_groups = roles.names_groups() && groups_claims.iter().any(is_lacking);
        if let Some(url) = &provider.userinfo_endpoint
            && (lacks_groups || !person.has(name_claim))
        {
            person.add_user_info(client.user_info(url, &tokens)?)?;
        }
        Ok(person)
    }

    fn metadata(&self) -> Result<ProviderMetadata, SignOnFailure> {
        // Anybody can start a sign-on, which must not cost the provider a request each time.
        let state = lock(&self.state);
        if let Some(metadata) = &state.metadata
            && is_within(state.discovered_at, METADATA_LIFE)
        {
            return Ok(metadata.clone());
        }
        drop(state);

        let metadata = self.ask(|client| client.discover())?;
        let mut state = lock(&self.state);
        state.metadata = Some(metadata.clone());
        state.discovered_at = Some(monotonic());
        Ok(metadata)
    }

    fn ask<T>(
        &self,
        requests: impl FnOnce(&ProviderClient<'_>) -> Result<T, SignOnFailure>,
    ) -> Result<T, SignOnFailure> {
        let (client, started_at) = (ProviderClient::new(&self.settings)?, monotonic());
        lock(&self.state).begin_waiting()?;
        let outcome = requests(&client);

        let mut state = lock(&self.state);
        state.waiting -= 1;
        state.is_hanging = outcome.is_err() && !is_within(Some(started_at), HANGING_AFTER);
        outcome
    }
}

impl SignOnState {
    fn begin_waiting(&mut self) -> Result<(), SignOnFailure> {
        // Passwords are checked by the same workers, and are the way in while the provider is down.
        if self.is_hanging && 0 < self.waiting {
            return Err(Unavailable.because(
                "the provider is not responding, and another sign-on is already retrying it",
            ));
        }
        self.waiting += 1;
        Ok(())
    }
}

fn is_within(since: Option<Instant>, span: Duration) -> bool {
    since.is_some_and(|since| monotonic() < since + span)
}

const METADATA_LIFE: Duration = Duration::from_secs(300);
const HANGING_AFTER: Duration = Duration::from_secs(3);
const LOG_PAUSE: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_that_hangs_holds_up_one_worker() {
        for is_hanging in [false, true] {
            let mut state = SignOnState { is_hanging, ..SignOnState::default() };
            assert!(state.begin_waiting().is_ok());
            assert_eq!(state.begin_waiting().is_err(), is_hanging);
        }
    }
}
