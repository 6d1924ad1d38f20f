//! Why a single sign-on failed. The browser learns only the kind; the reason is for the logs.

/// A sign-on that did not succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SignOnFailure {
    pub(crate) kind: SignOnFailureKind,
    /// One line, without secrets.
    pub(crate) reason: String,
}

/// What the sign-in page tells the person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignOnFailureKind {
    /// The provider cannot be reached, or one side is set up wrongly.
    Unavailable,
    /// The provider refused the person.
    Denied,
    /// The attempt is too old, used up, or another browser's.
    Expired,
    /// The provider's answer failed a check.
    Invalid,
    /// The person is in no group that has a role.
    NoRole,
    /// The name is missing, not allowed, disabled or somebody else's.
    Name,
    /// The name is a mail address that the provider has not verified.
    Unverified,
}

impl SignOnFailureKind {
    /// Returns the value of `sso_error` in the address of the sign-in page.
    pub(crate) fn code(self) -> &'static str {
        match self {
            Self::Unavailable => "unavailable",
            Self::Denied => "denied",
            Self::Expired => "expired",
            Self::Invalid => "invalid",
            Self::NoRole => "no_role",
            Self::Name => "name",
            Self::Unverified => "unverified",
        }
    }

    /// Makes a failure of this kind.
    pub(crate) fn because(self, reason: impl std::fmt::Display) -> SignOnFailure {
        // Reasons quote the provider and the browser, and neither may add lines to a log.
        let reason = reason.to_string().replace(char::is_control, " ");
        SignOnFailure { kind: self, reason: reason.chars().take(REASON_CHARS_MAX).collect() }
    }
}

const REASON_CHARS_MAX: usize = 600;
