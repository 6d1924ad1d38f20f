//! The examples of the RFCs, and the mistakes that RFC 8725 lists.

#![expect(clippy::indexing_slicing, reason = "a test may panic")]

use super::own_tokens::TokenSigner;
use super::provider_keys::ProviderKeys;
use super::signed_token::JwtError::{
    self, Algorithm, Expired, Malformed, NotYetValid, Signature, UnknownKey,
};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use ring::hmac;
use serde_json::{Value, json};

#[test]
fn the_examples_of_rfc_7515_hold_until_they_end() {
    let signer = TokenSigner::with_key(&BASE64.decode(HMAC_KEY).unwrap());
    let token = example(HS256);
    assert_eq!(signer.verify::<Value>(&token, END_MS - 1).unwrap()["iss"], "joe");
    assert_eq!(signer.verify::<Value>(&token, END_MS), Err(Expired));

    let keys = key_set(&[json!({"kty": "new"}), json!(1), rsa_key(), ec_key()]).unwrap();
    for token in [RS256, ES256].map(example) {
        assert_eq!(keys.verify::<Value>(&token, END_MS + 119_000).unwrap()["iss"], "joe");
        assert_eq!(keys.verify::<Value>(&token, END_MS + 120_000), Err(Expired));
        assert_eq!(signer.verify::<Value>(&token, 0), Err(Algorithm));
    }
    assert_eq!(keys.verify::<Value>(&token, 0), Err(Algorithm));

    // Appendix A.5: the algorithm "none".
    let unsigned = example("eyJhbGciOiJub25lIn0..");
    assert_eq!(signer.verify::<Value>(&unsigned, 0), Err(Malformed));
    assert_eq!(keys.verify::<Value>(&unsigned, 0), Err(Malformed));
}

#[test]
fn the_example_of_rfc_8037_holds() {
    let key =
        json!({"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"});
    let token = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc.hgyY0il_MGCjP0JzlnLWG1PPOt7-\
        09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg";
    assert_eq!(key_set(&[key]).unwrap().payload(token).unwrap().0, b"Example of Ed25519 signing");
}

#[test]
fn no_character_can_be_changed_added_or_dropped() {
    let signer = TokenSigner::with_key(&BASE64.decode(HMAC_KEY).unwrap());
    let keys = key_set(&[rsa_key(), ec_key()]).unwrap();
    for token in [HS256, RS256, ES256].map(example) {
        for at in 0..token.len() {
            // The next letter differs in the lowest bits, which the last one of a part does not use.
            let [old, next] = [0, 1].map(|step| char::from(token.as_bytes()[at] + step));
            for new in [String::new(), next.to_string(), format!("{old}="), format!("{old}.")] {
                let mut altered = token.clone();
                altered.replace_range(at..=at, &new);
                assert!(
                    signer.payload(&altered).is_err() && keys.payload(&altered).is_err(),
                    "{altered}"
                );
            }
        }
    }
}

#[test]
fn a_token_is_good_for_one_fleet_and_one_purpose() {
    let claims = json!({"exp": 1});
    let token = TokenSigner::new(b"fleet", "session").sign(&claims);
    let verify = |secret, purpose| TokenSigner::new(secret, purpose).verify::<Value>(&token, 0);
    assert_eq!(verify(b"fleet", "session"), Ok(claims));
    assert_eq!(verify(b"other", "session"), Err(Signature));
    assert_eq!(verify(b"fleet", "link"), Err(Signature));
}

#[test]
fn a_right_signature_does_not_excuse_a_wrong_token() {
    let check = |header: &str, claims: &str, wanted: Option<JwtError>| {
        let message = format!("{}.{}", BASE64.encode(header), BASE64.encode(claims));
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"key"), message.as_bytes());
        let token = format!("{message}.{}", BASE64.encode(tag));
        let found = TokenSigner::with_key(b"key").verify::<Value>(&token, 5_000);
        assert_eq!(found.err(), wanted, "{header} {claims}");
    };
    let (header, claims) = (r#"{"alg":"HS256"}"#, r#"{"exp":5.5,"nbf":5}"#);
    check(header, claims, None);
    check(header, r#"{"exp":-1}"#, Some(Expired));
    check(header, r#"{"exp":9,"nbf":6}"#, Some(NotYetValid));
    check(r#"{"alg":"HS512"}"#, claims, Some(Algorithm));

    let long = claims.to_owned() + &" ".repeat(16 << 10);
    for claims in ["{}", "[9]", r#"{"exp":"9"}"#, r#"{"exp":1,"exp":9}"#, r#"{"exp":1e999}"#, &long]
    {
        check(header, claims, Some(Malformed));
    }
    for header in [
        "{}",
        r#"{"alg":"hs256"}"#,
        r#"{"alg":"none","alg":"HS256"}"#,
        r#"{"alg":"HS256","crit":["a"],"a":1}"#,
        r#"{"alg":"HS256","b64":false}"#,
    ] {
        check(header, claims, Some(Malformed));
    }
}

#[test]
fn a_key_does_only_what_it_is_published_for() {
    let check = |field: &str, value: Value, wanted: Option<JwtError>| {
        let mut key = rsa_key();
        key[field] = value;
        let keys = key_set(&[key, ec_key()]).unwrap();
        assert_eq!(keys.payload(&example(RS256)).err(), wanted, "{field}");
    };
    check("alg", json!("RS256"), None);
    check("n", json!(format!("AAAA{RSA_MODULUS}")), None);
    check("alg", json!("PS256"), Some(UnknownKey));
    check("alg", json!("RSA-OAEP"), Some(UnknownKey));
    // 65,537 itself has the mark of a factorable modulus.
    check("n", json!("AQAB"), Some(UnknownKey));
    check("use", json!("enc"), Some(UnknownKey));
    check("key_ops", json!(["encrypt"]), Some(UnknownKey));
    assert!(key_set(&[json!({"kty": "oct", "k": HMAC_KEY})]).is_err());
}

fn key_set(keys: &[Value]) -> Result<ProviderKeys, String> {
    ProviderKeys::parse(&json!({"keys": keys}))
}

fn rsa_key() -> Value {
    json!({"kty": "RSA", "n": RSA_MODULUS, "e": "AQAB"})
}

fn ec_key() -> Value {
    json!({
        "kty": "EC", "crv": "P-256",
        "x": "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",
        "y": "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0",
    })
}

/// Puts in the payload that all examples share.
fn example(token: &str) -> String {
    token.replace("..", &format!(".{PAYLOAD}."))
}

// From RFC 7515, appendices A.1 to A.3.
const END_MS: i64 = 1_300_819_380_000;
const PAYLOAD: &str = "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19\
    yb290Ijp0cnVlfQ";
const HMAC_KEY: &str =
    "AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ-EstJQLr_T-1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAzZr1Z9CAow";
const HS256: &str =
    "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9..dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const RSA_MODULUS: &str = "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-4qP\
    CJrcS2mJPMEzP1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-\
    bSf63kpaSHSXndS5z5rexMdbBYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9k\
    G4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ";
const RS256: &str = "eyJhbGciOiJSUzI1NiJ9..cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOi\
    Zj5RZmh7AAuHIm4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9uJdbF9CUAr7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_nZLgrn\
    byTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwusC-eOkHWEsqt\
    FZESc6BfI7noOPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN_IoypG\
    lUPQGe77Rw";
const ES256: &str = "eyJhbGciOiJFUzI1NiJ9..DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djx\
    La8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";
