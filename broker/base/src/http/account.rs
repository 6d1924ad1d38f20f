//! An account is a user or a key: a name with a role and a label scope.

use regex::Regex;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;
use std::sync::atomic::AtomicI64;
use strobe_promql::LabelScope;
use strobe_wire::foreign;

/// What an account may do. Of several roles that fit a person, the greatest counts.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum AccountRole {
    Writer,
    Viewer,
    Operator,
    Administrator,
}

/// An account as the brokers agree on it, in JSON. `Debug` shows only its name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountRecord {
    pub name: String,
    pub role: AccountRole,
    /// The text of the label scope, or empty for everything.
    pub only: String,
    /// A random number that sessions and certificates name. Replacing it ends all of them.
    pub stamp: u64,
    /// Other authorities' certificates name no stamp, and count only if they were issued since.
    pub valid_from_ms: i64,
    /// The argon2id hash of a user's password, or the SHA-256 of a key.
    pub hash: Option<String>,
    /// For a user of single sign-on: the provider, and its id of the person.
    pub subject: Option<String>,
    pub is_disabled: bool,
    pub expires_ms: Option<i64>,
    pub created_ms: i64,
    pub created_by: String,
}

/// An account, prepared for checking requests.
#[derive(Debug)]
pub struct AccountGrant {
    pub record: AccountRecord,
    pub scope: LabelScope,
    /// When this broker last accepted the key, or 0. Relaxed: it carries nothing else.
    pub used_ms: AtomicI64,
}

/// A person for whom a provider of single sign-on vouches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExternalIdentity {
    pub subject: String,
    pub name: String,
    pub role: AccountRole,
    pub only: Option<String>,
}

impl AccountRole {
    /// All roles, the administrator's last.
    pub const ALL: [Self; 4] = [Self::Viewer, Self::Writer, Self::Operator, Self::Administrator];

    /// Returns the name that the API and the commands use.
    pub fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Writer => "writer",
            Self::Operator => "operator",
            Self::Administrator => "administrator",
        }
    }
}

impl FromStr for AccountRole {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|role| role.name() == text).ok_or_else(|| {
            format!("{text:?} is not a role: expected viewer, writer, operator or administrator")
        })
    }
}

impl AccountRecord {
    /// Makes a record without a scope, a stamp or a secret.
    pub fn new(name: &str, role: AccountRole) -> Self {
        Self {
            name: name.to_owned(),
            role,
            only: String::new(),
            stamp: 0,
            valid_from_ms: 0,
            hash: None,
            subject: None,
            is_disabled: false,
            expires_ms: None,
            created_ms: 0,
            created_by: String::new(),
        }
    }

    /// Returns the stamp as certificates hold it.
    pub fn stamp_text(&self) -> String {
        self.stamp.to_string()
    }

    /// Returns whether the account's lifetime has ended.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms)
    }

    /// Returns whether it is an administrator's, and not disabled.
    pub fn is_administrator(&self) -> bool {
        self.role == AccountRole::Administrator && !self.is_disabled
    }
}

impl fmt::Debug for AccountRecord {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("AccountRecord").field("name", &self.name).finish_non_exhaustive()
    }
}

impl AccountGrant {
    /// Fails if the record's scope is wrong, or does not go with its role.
    pub fn new(record: AccountRecord) -> Result<Self, String> {
        let scope = LabelScope::from_stored(&record.only).map_err(|why| why.to_string())?;
        if scope.is_limited() && record.role == AccountRole::Administrator {
            return Err("an administrator can change anyone's permissions, so cannot be limited to labels; use \
                 the operator role"
                .to_owned());
        }
        Ok(Self { record, scope, used_ms: AtomicI64::new(0) })
    }
}

/// Checks the name of a new account.
pub fn check_name(name: &str) -> Result<(), String> {
    if !(1..=NAME_CHARS_MAX).contains(&name.chars().count()) {
        return Err(format!("a name must have 1 to {NAME_CHARS_MAX} characters"));
    }

    // Two names that differ only in what cannot be seen would pass for each other in the audit log.
    if name.trim() != name || foreign::line(name) != name || INVISIBLE.is_match(name) {
        return Err(format!(
            "the name {name:?} contains a control character, an invisible character, or a leading or \
             trailing space"
        ));
    }

    // The audit log has these words for requesters who are no users.
    let folded = fold_name(name);
    if folded == "anonymous" || folded.starts_with(KEY_NAME_PREFIX) {
        return Err(format!("the name {name:?} is reserved; choose another"));
    }
    Ok(())
}

/// Returns the form in which names are compared.
pub fn fold_name(name: &str) -> String {
    // Unicode also lowers the Kelvin sign to `k`, which would let a proxy's user take another's account.
    let fold = |letter: char| {
        let is_its_pair = |lower: &char| lower.to_uppercase().eq([letter]);
        letter.to_lowercase().next().filter(is_its_pair).unwrap_or(letter)
    };
    name.chars().map(fold).collect()
}

/// Matches what is drawn as nothing, or like a space without being one. U+2800 is the blank of Braille.
static INVISIBLE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"[\p{Default_Ignorable_Code_Point}\u{2800}[\s&&[^ ]]]").expect("a valid pattern")
});

/// Stands before the name of a key wherever a user's name could stand.
pub(crate) const KEY_NAME_PREFIX: &str = "key:";
const NAME_CHARS_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_any_visible_text() {
        for name in ["ann@example.org", "<b>\"x\"", "=1+1", "Öl Tank", &"é".repeat(128)] {
            assert_eq!(check_name(name), Ok(()));
        }
        let long = "a".repeat(129);
        for name in [
            "",
            " a",
            "a\nb",
            "a\u{202e}",
            "a\u{200b}",
            "a\u{fe0f}",
            "a\u{a0}b",
            "Key:a",
            "anonymous",
            &long,
        ] {
            assert!(check_name(name).is_err(), "{name:?}");
        }

        assert_eq!(fold_name("ÖL"), "öl");
        assert_ne!(fold_name("\u{212a}im"), "kim");
    }

    #[test]
    fn a_stored_record_stays_readable() {
        let stored = r#"{"name":"a","role":"viewer","only":"","stamp":0,"valid_from_ms":0,"hash":"h",
            "subject":"s","is_disabled":false,"expires_ms":1,"created_ms":0,"created_by":""}"#;
        let mut record = AccountRecord::new("a", AccountRole::Viewer);
        (record.hash, record.subject) = (Some("h".into()), Some("s".into()));
        record.expires_ms = Some(1);
        assert_eq!(serde_json::from_str::<AccountRecord>(stored).unwrap(), record);
    }
}
