//! The fuzzer's way into the parsers of keys, cookies, tokens, label scopes and a provider's answers.

use super::credentials::{cookie_values, presented_key};
use super::jwt::{ProviderKeys, TokenSigner};
use super::oidc::attempt::is_local_path;
use super::oidc::claims::{ExpectedClaims, PersonClaims};
use super::oidc::role_map::RoleMap;
use serde_json::Value;
use strobe_broker_base::http::proof::SessionClaims;
use strobe_promql::LabelScope;

/// Gives `text` to each parser, and its two halves to those that take two texts. A line break divides them.
///
/// # Panics
/// If a parser accepts what it must not.
pub fn credentials(text: &str) {
    let (first, second) = text.split_once('\n').unwrap_or((text, ""));
    assert!(presented_key(text).is_none_or(|key| key.starts_with("strobe_")));
    assert!(!is_local_path(text) || !text.starts_with("//") && !text.contains(['\\', '\t', '\n']));

    // No input knows the key.
    let signer = TokenSigner::new(b"fleet", "session");
    for token in cookie_values(text, "strobe_session") {
        assert!(!token.contains(';'));
        assert!(signer.verify::<Value>(token, 0).is_err());
    }

    // The fuzzer cannot sign, so claims are signed for it.
    if let Ok(json) = serde_json::from_str::<Value>(first) {
        let claims = signer.verify::<SessionClaims>(&signer.sign(&json), 0);
        assert!(claims.ok().is_none_or(|claims| 0 < claims.exp));
        provider_answer(&json, second);
    }
    scopes([first, second]);
}

/// Takes `json` as a key set with `text` as a token, and as an ID token with `text` as the roles.
fn provider_answer(json: &Value, text: &str) {
    if let Ok(keys) = ProviderKeys::parse(json) {
        assert!(keys.verify::<Value>(text, 0).ok().is_none_or(|claims| claims["exp"].is_number()));
    }

    let expected = ExpectedClaims { issuer: "i", client_id: "c", nonce: "n" };
    let roles = RoleMap::parse(text);
    let Ok(person) = PersonClaims::of(json.clone(), &expected) else { return };
    assert!(json["iss"] == "i" && json["nonce"] == "n");
    assert!(person.name("email").is_err() || json["email_verified"] != false);

    let groups = person.groups(&["a.groups".to_owned()]);
    if let Some(rights) = roles.ok().and_then(|roles| roles.rights_of(&groups)) {
        assert!(text.contains(rights.role.name()));
    }
}

fn scopes(texts: [&str; 2]) {
    let scopes = texts.map(|text| LabelScope::parse(text).ok());

    // A scope is stored and forwarded as its text, which must not come back as other rights.
    for scope in scopes.iter().flatten() {
        assert!(scope.is_limited());
        assert_eq!(LabelScope::from_stored(scope.as_str()).ok().as_ref(), Some(scope));
    }

    let [Some(one), Some(other)] = &scopes else { return };
    let Some(both) = one.union(other) else { return };
    for value in texts.iter().flat_map(|text| text.split(['"', '|'])) {
        // The second form finds a flag of one pattern that has spread to the other.
        for value in [value.to_owned(), value.to_uppercase()] {
            let allows = |scope: &LabelScope| scope.allows(|_| Some(&value));
            assert_eq!(allows(&both), allows(one) || allows(other), "{both} {value:?}");
        }
    }
}
