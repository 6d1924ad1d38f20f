//! What the provider says about a person, and the checks of OpenID Connect Core 1.0, section 3.1.3.7.

use super::failure::SignOnFailure;
use super::failure::SignOnFailureKind::{Invalid, Name, Unverified};
use super::settings::is_same_issuer;
use serde_json::Value;
use std::collections::BTreeSet;

/// The claims of an ID token that is meant for this attempt.
pub(crate) struct PersonClaims {
    /// The provider's lasting id of the person. Their name may change, or pass to somebody else.
    pub(super) subject: String,
    /// The ID token, then the UserInfo answer if there is one.
    sources: Vec<Value>,
    /// The administrator vouches for all mail addresses.
    pub(super) trusts_email: bool,
}

/// What an ID token has to say.
pub(crate) struct ExpectedClaims<'a> {
    pub(crate) issuer: &'a str,
    pub(crate) client_id: &'a str,
    pub(crate) nonce: &'a str,
}

impl PersonClaims {
    /// Checks the claims of a token whose signature and lifetime hold.
    pub(crate) fn of(token: Value, expected: &ExpectedClaims<'_>) -> Result<Self, SignOnFailure> {
        let text = |name| token.get(name).and_then(Value::as_str).unwrap_or_default();
        let audiences = token.get("aud").map(texts).unwrap_or_default();

        // A token for several audiences has to say that this client has asked for it.
        let party = token.get("azp");
        let is_ours = party.map_or(audiences.len() == 1, |party| party == expected.client_id);
        let checks = [
            ("iss", is_same_issuer(text("iss"), expected.issuer)),
            ("aud", audiences.contains(&expected.client_id)),
            ("azp", is_ours),
            ("nonce", text("nonce") == expected.nonce),
            ("iat", token.get("iat").is_some_and(Value::is_number)),
            ("sub", (1..=SUBJECT_BYTES_MAX).contains(&text("sub").len())),
        ];
        if let Some((name, _)) = checks.iter().find(|(_, holds)| !holds) {
            return Err(Invalid.because(format!("`{name}` in the ID token is missing or invalid")));
        }

        Ok(Self { subject: text("sub").to_owned(), sources: vec![token], trusts_email: false })
    }

    pub(super) fn has(&self, claim: &str) -> bool {
        self.source_of(claim).is_some()
    }

    pub(super) fn add_user_info(&mut self, info: Value) -> Result<(), SignOnFailure> {
        // The access token may have been swapped for another person's (section 5.3.2).
        if info.get("sub").and_then(Value::as_str) != Some(&self.subject) {
            return Err(Invalid.because("UserInfo and the ID token refer to different users"));
        }
        self.sources.push(info);
        Ok(())
    }

    /// Returns the name under which the person is known here.
    pub(crate) fn name(&self, claim: &str) -> Result<&str, SignOnFailure> {
        let name = self.source_of(claim).and_then(|source| look_up(source, claim)?.as_str());
        let name = name.ok_or_else(|| {
            let objects = self.sources.iter().filter_map(Value::as_object);
            let sent: BTreeSet<_> = objects.flat_map(|object| object.keys()).collect();
            Name.because(format!(
                "the provider sent no string claim `{claim}`: change broker.oidc.name_claim or \
                 broker.oidc.scopes. It sent {sent:?}"
            ))
        })?;

        // Not all providers say whether they have checked. That will do here, as a name gives no rights.
        if claim == EMAIL && self.is_email_verified() == Some(false) {
            return Err(Unverified.because(format!(
                "the provider sends `email_verified: false` for {name:?}, as Authentik does for \
                 everyone. Set broker.oidc.name_claim = \"preferred_username\", or {TRUST_ADVICE}"
            )));
        }
        Ok(name)
    }

    /// Returns the values of all `claims`, each of which is a text or a list of texts.
    pub(crate) fn groups(&self, claims: &[String]) -> BTreeSet<&str> {
        // Here an address does give rights, and anybody can type one into their profile.
        let is_trusted =
            |claim: &&String| *claim != EMAIL || self.is_email_verified() == Some(true);
        let trusted = claims.iter().filter(is_trusted);
        trusted.filter_map(|claim| look_up(self.source_of(claim)?, claim)).flat_map(texts).collect()
    }

    pub(super) fn is_email_verified(&self) -> Option<bool> {
        if self.trusts_email {
            return Some(true);
        }

        // A verdict counts only beside the same address. It may come as a text.
        let address = self.source_of(EMAIL)?.get(EMAIL);
        let mut sources = self.sources.iter().filter(|source| source.get(EMAIL) == address);
        let verdict = sources.find_map(|source| source.get("email_verified"))?;
        Some(verdict == true || verdict == "true")
    }

    fn source_of(&self, claim: &str) -> Option<&Value> {
        self.sources.iter().find(|source| look_up(source, claim).is_some())
    }
}

fn look_up<'a>(source: &'a Value, claim: &str) -> Option<&'a Value> {
    // Dots lead into objects, unless they are part of the name, which may be a URL.
    let nested = || claim.split('.').try_fold(source, |object, name| object.get(name));
    source.get(claim).or_else(nested).filter(|value| !value.is_null())
}

fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
        single => single.as_str().into_iter().collect(),
    }
}

pub(super) const EMAIL: &str = "email";
pub(super) const TRUST_ADVICE: &str =
    "set broker.oidc.trust_email = true if users cannot change their own address there";
/// The limit of section 2.
const SUBJECT_BYTES_MAX: usize = 255;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Google may leave `https://` out of `iss`.
    #[test]
    fn only_google_may_name_itself_without_a_scheme() {
        for (named, issuer, is_accepted) in [
            ("accounts.google.com", "https://accounts.google.com", true),
            ("https://accounts.google.com", "https://accounts.google.com", true),
            ("http://accounts.google.com", "https://accounts.google.com", false),
            ("accounts.google.com", "https://id.invalid", false),
            ("id.invalid", "https://id.invalid", false),
        ] {
            let token = json!({"iss": named, "aud": "c", "nonce": "n", "iat": 1, "sub": "1"});
            let expected = ExpectedClaims { issuer, client_id: "c", nonce: "n" };
            assert_eq!(PersonClaims::of(token, &expected).is_ok(), is_accepted, "{named}");
        }
    }

    #[test]
    fn groups_come_from_any_claim_but_an_unverified_address() {
        let check = |sources: &[Value], claim: &str, wanted: &[&str]| {
            let person = PersonClaims {
                subject: String::new(),
                sources: sources.to_vec(),
                trusts_email: false,
            };
            assert_eq!(Vec::from_iter(person.groups(&[claim.to_owned()])), wanted, "{sources:?}");
        };
        check(&[json!({"a": {"b": ["x", 1, "y"]}})], "a.b", &["x", "y"]);
        check(&[json!({"https://a.b/c": "x"})], "https://a.b/c", &["x"]);
        check(&[json!({"a": null}), json!({"a": "x"})], "a", &["x"]);
        check(&[json!({"a": []}), json!({"a": "x"})], "a", &[]);

        let verified = json!({"email": "x", "email_verified": true});
        check(&[json!({"email": "x"})], "email", &[]);
        check(&[json!({"email": "x", "email_verified": "false"})], "email", &[]);
        check(&[json!({"email": "y"}), verified.clone()], "email", &[]);
        check(&[json!({"email": "x"}), verified], "email", &["x"]);
    }
}
