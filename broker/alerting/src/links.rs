//! The signed links by which the reader of a message acknowledges or silences its alerts.
//!
//! ```text
//! token = base64url( action | scope | expiry | newest start | receiver | 1 to 4 keys | HMAC-SHA256 )
//!           bytes:     1        1       8           8            8          8 each       first 16
//! ```
//!
//! A token says all that is needed to use it, so nothing is stored for a link that nobody clicks. It stands in the
//! fragment of the URL, which browsers and mail scanners do not send: fetching a link does nothing, and no proxy
//! logs it. The dispatcher remembers used tokens until they expire.

#![deny(clippy::indexing_slicing)]

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::hmac;
use sha2::{Digest, Sha256};
use strobe_rules::labels::LabelFingerprint;
use strobe_rules::message_template::MessageLinks;
use strobe_rules::notification::Notification;

/// Makes and verifies tokens with the secret that all brokers share.
pub(crate) struct LinkSigner(hmac::Key);

/// What a token allows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LinkGrant {
    pub(crate) action: LinkAction,
    pub(crate) scope: LinkScope,
    pub(crate) expires_ms: i64,
    /// An alert that began later was not in the message, and is left alone.
    pub(crate) newest_start_ms: i64,
    /// The [`name_hash`] of the receiver that got the message.
    pub(crate) receiver: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LinkAction {
    Acknowledge,
    Silence,
}

/// How a token names its alerts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum LinkScope {
    Alerts(Vec<LabelFingerprint>),
    /// The [`name_hash`] of a group's key, for more alerts than a short link can list.
    Group(u64),
}

impl LinkSigner {
    pub(crate) fn new(secret: &[u8]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, secret))
    }

    /// Returns the links of a message, which are the same in every attempt. They are empty if nothing in it fires.
    pub(crate) fn links(&self, external_url: &str, notification: &Notification) -> MessageLinks {
        let firing =
            notification.alerts.iter().filter(|alert| !alert.is_resolved(notification.decided_ms));
        let Some(newest_start_ms) = firing.clone().map(|alert| alert.starts_ms).max() else {
            return MessageLinks::default();
        };

        // Fingerprints still find their alerts after the routes have changed, so they are preferred.
        let scope = match firing.clone().count() <= LISTED_ALERTS_MAX {
            true => LinkScope::Alerts(firing.map(|alert| alert.labels.fingerprint()).collect()),
            // The alerts of a summary come from several groups, so no short link can name them.
            false if notification.group_key.starts_with("summary:") => {
                return MessageLinks::default();
            }
            false => LinkScope::Group(name_hash(&notification.group_key)),
        };

        let expires_ms = notification.decided_ms.saturating_add(LIFETIME_MS);
        let receiver = name_hash(&notification.channel.receiver);
        let link = |action| {
            let grant =
                LinkGrant { action, scope: scope.clone(), expires_ms, newest_start_ms, receiver };
            format!("{external_url}/#/alerts/link?token={}", self.sign(&grant.encode()))
        };
        MessageLinks {
            acknowledge: link(LinkAction::Acknowledge),
            silence: link(LinkAction::Silence),
        }
    }

    /// Returns what a token allows, or a sentence on why it allows nothing.
    pub(crate) fn verify(&self, token: &str, now_ms: i64) -> Result<LinkGrant, &'static str> {
        let bytes = URL_SAFE_NO_PAD.decode(token).map_err(|_| NOT_VALID)?;
        let (payload, _) = bytes.split_last_chunk::<TAG_BYTES>().ok_or(NOT_VALID)?;

        // ring compares only whole tags in constant time, so both tokens are authenticated once more.
        let expected = hmac::sign(&self.0, self.sign(payload).as_bytes());
        hmac::verify(&self.0, token.as_bytes(), expected.as_ref()).map_err(|_| NOT_VALID)?;

        let grant = LinkGrant::decode(payload).ok_or(NOT_VALID)?;
        if grant.expires_ms <= now_ms {
            return Err("this link has expired; use the alerts page");
        }
        Ok(grant)
    }

    fn sign(&self, payload: &[u8]) -> String {
        let mut bytes = [payload, hmac::sign(&self.0, payload).as_ref()].concat();
        bytes.truncate(payload.len() + TAG_BYTES);
        URL_SAFE_NO_PAD.encode(bytes)
    }
}

impl LinkGrant {
    /// Returns the name under which its use is recorded. No token can be made of it.
    pub(crate) fn id(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(self.encode()))
    }

    fn encode(&self) -> Vec<u8> {
        let mut words = vec![
            self.expires_ms.cast_unsigned(),
            self.newest_start_ms.cast_unsigned(),
            self.receiver,
        ];
        match &self.scope {
            LinkScope::Alerts(alerts) => words.extend(alerts.iter().map(|alert| alert.0)),
            LinkScope::Group(key) => words.push(*key),
        }

        let head = [self.action == LinkAction::Silence, matches!(self.scope, LinkScope::Group(_))];
        head.map(u8::from).into_iter().chain(words.into_iter().flat_map(u64::to_le_bytes)).collect()
    }

    fn decode(payload: &[u8]) -> Option<Self> {
        let [action, scope, words @ ..] = payload else { return None };
        let mut words = words.as_chunks().0.iter().copied().map(u64::from_le_bytes);
        let grant = Self {
            action: *[LinkAction::Acknowledge, LinkAction::Silence].get(usize::from(*action))?,
            expires_ms: words.next()?.cast_signed(),
            newest_start_ms: words.next()?.cast_signed(),
            receiver: words.next()?,
            scope: match scope {
                0 => LinkScope::Alerts(words.map(LabelFingerprint).collect()),
                1 => LinkScope::Group(words.next()?),
                _ => return None,
            },
        };

        // Bytes that are left over may be a restriction from a later version, which must not be ignored.
        (grant.encode() == payload).then_some(grant)
    }
}

/// Shortens a name to what a token holds of it.
pub(crate) fn name_hash(name: &str) -> u64 {
    Sha256::digest(name).iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

/// Tries `data` as a token, and as the signed content of one, which no fuzzer could reach by guessing.
#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub fn fuzz(data: &[u8]) {
    let signer = LinkSigner::new(b"fuzz");
    assert!(signer.verify(&String::from_utf8_lossy(data), 0).is_err());
    assert!(signer.verify(&URL_SAFE_NO_PAD.encode(data), 0).is_err());

    // A link works once for each grant, so a grant must have only one token.
    let token = signer.sign(data);
    if let Ok(grant) = signer.verify(&token, 0) {
        assert_eq!(grant.encode(), data);
        assert!(signer.verify(&token, grant.expires_ms).is_err());
        assert!(LinkSigner::new(b"other").verify(&token, 0).is_err());
    }
}

/// A message of Friday evening can still be answered on Monday.
const LIFETIME_MS: i64 = 3 * 24 * 3_600_000;
const LISTED_ALERTS_MAX: usize = 4;
/// Half of the hash, the least that RFC 2104 (section 5) recommends.
const TAG_BYTES: usize = 16;
const NOT_VALID: &str =
    "this link is not valid; check that it was copied completely, or use the alerts page";

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_rules::alert::ReportedAlert;

    /// Has one alert that has ended, and `firing` that began at 1, 2 and so on.
    fn links(firing: i64) -> MessageLinks {
        let alert = |starts_ms: i64| ReportedAlert {
            labels: [("n", starts_ms.to_string())].into_iter().collect(),
            starts_ms,
            ends_ms: (starts_ms == 0).then_some(50),
            ..ReportedAlert::default()
        };
        let alerts = (0..=firing).map(alert).collect();
        let message = Notification {
            alerts,
            decided_ms: 100,
            group_key: "{}:{}".into(),
            ..Notification::default()
        };
        LinkSigner::new(b"secret").links("http://strobe", &message)
    }

    fn token(link: &str) -> &str {
        link.strip_prefix("http://strobe/#/alerts/link?token=").unwrap()
    }

    #[test]
    fn a_token_names_what_fired_until_it_expires() {
        let signer = LinkSigner::new(b"secret");
        assert_eq!(links(0).acknowledge, "");

        let few = signer.verify(token(&links(4).acknowledge), 99 + LIFETIME_MS).unwrap();
        assert!(matches!(&few.scope, LinkScope::Alerts(alerts) if alerts.len() == 4));
        assert_eq!((few.action, few.newest_start_ms), (LinkAction::Acknowledge, 4));

        let many = signer.verify(token(&links(5).silence), 100).unwrap();
        assert_ne!(many.id(), few.id());
        assert_eq!(
            (many.action, many.scope),
            (LinkAction::Silence, LinkScope::Group(name_hash("{}:{}")))
        );

        let late = signer.verify(token(&links(1).silence), 100 + LIFETIME_MS);
        assert!(late.unwrap_err().contains("expired"));
    }

    #[test]
    fn signed_content_of_any_length_is_understood_whole_or_refused() {
        for head in [[0, 0], [0, 1], [1, 0], [1, 1], [2, 0], [0, 2]] {
            let payload = Vec::from_iter(head.into_iter().chain(1..80));
            (0..payload.len()).for_each(|length| fuzz(payload.split_at(length).0));
        }
    }

    #[test]
    fn no_changed_or_cut_token_is_valid() {
        let (signer, link) = (LinkSigner::new(b"secret"), links(1).acknowledge);
        let token = token(&link);
        assert_eq!(LinkSigner::new(b"other").verify(token, 100), Err(NOT_VALID));

        for at in 0..token.len() {
            assert_eq!(signer.verify(token.split_at(at).0, 100), Err(NOT_VALID));
            for letter in ' '..='~' {
                let mut changed = token.to_owned();
                changed.replace_range(at..=at, &letter.to_string());
                assert_eq!(signer.verify(&changed, 100).is_ok(), changed == token, "{changed}");
            }
        }
    }
}
