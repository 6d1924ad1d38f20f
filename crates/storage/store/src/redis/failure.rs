//! Classifies Redis' errors, and tells the operator what to do about each.

use redis::{ErrorKind, RedisError};

/// Why Redis did not do something.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RedisFailure {
    /// There is no answer in time.
    Unreachable,
    /// The password is missing or wrong, or the user lacks a permission.
    Auth,
    /// Redis is at its memory limit.
    Memory,
    /// Anything else Redis said.
    Refused,
    /// A failover or a slot migration is in progress.
    Changing,
    /// A newer owner has written to the shard.
    Fenced,
}

/// The two halves of a message for the operator.
struct FailureAdvice {
    /// Continues "Redis at ADDRESS ...".
    problem: &'static str,
    remedy: &'static str,
}

impl RedisFailure {
    /// Returns its name as a metric's label value.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::Auth => "auth",
            Self::Memory => "memory",
            Self::Refused => "refused",
            Self::Changing => "changing",
            Self::Fenced => "fenced",
        }
    }

    pub(super) fn of(error: &RedisError) -> Self {
        // A login that fails while connecting is reported by the client, and may have no server code.
        let auth = error.kind() == ErrorKind::AuthenticationFailed;
        let answer = first_answer(error);
        let code = answer.as_ref().map(::redis::ServerError::code);

        match code {
            Some("NOAUTH" | "WRONGPASS" | "NOPERM") => Self::Auth,
            _ if auth => Self::Auth,
            Some("OOM") => Self::Memory,
            Some(FENCED) => Self::Fenced,
            Some(
                "MOVED" | "ASK" | "TRYAGAIN" | "CLUSTERDOWN" | "MASTERDOWN" | "READONLY"
                | "LOADING" | "NOREPLICAS",
            ) => Self::Changing,
            _ if error.is_io_error() => Self::Unreachable,
            _ => Self::Refused,
        }
    }

    /// Returns a sentence that says what is wrong and what to do.
    pub(super) fn describe(self, address: &str, error: &RedisError) -> String {
        if error.code() == Some(UNDECRYPTABLE) {
            return format!(
                "Redis at {address} has a value that this broker cannot decrypt ({}): all brokers that \
                 share a Redis need the same keys in broker.encryption_key_file",
                error.detail().unwrap_or_default()
            );
        }

        let answer = first_answer(error);
        let code = answer.as_ref().map(::redis::ServerError::code);
        let specific = answer.as_ref().is_some_and(is_unknown_command).then_some(UNKNOWN_COMMAND);
        let FailureAdvice { problem, remedy } =
            specific.or_else(|| code.and_then(advice_for_code)).unwrap_or_else(|| self.advice());
        let reply = answer.as_ref().map_or_else(
            || error.to_string(),
            |answer| format!("{} {}", answer.code(), answer.details().unwrap_or_default()),
        );
        format!("Redis at {address} {problem} ({reply}): {remedy}")
    }

    fn advice(self) -> FailureAdvice {
        let (problem, remedy) = match self {
            Self::Unreachable => ("is not responding", "start it, or correct broker.store"),
            Self::Auth => (
                "rejected the credentials",
                "put the user and password in broker.store, as in redis://USER:PASSWORD@HOST:PORT/DB, or \
                 put the password in the file named by its ?password_file=",
            ),
            Self::Memory => (
                "is out of memory",
                "raise its maxmemory or lower broker.redis_retention and broker.redis_queue",
            ),
            Self::Refused => ("refuses", "correct broker.store or Redis's configuration"),
            Self::Changing => (
                "currently has no primary for a key",
                "retrying; if this persists, check its failover or slot migration",
            ),
            Self::Fenced => (
                "was written to by a newer owner of a shard",
                "this broker no longer owns the shard and has stopped writing to it",
            ),
        };
        FailureAdvice { problem, remedy }
    }
}

/// Returns the error for a value whose key is missing.
pub(super) fn undecryptable(why: &std::io::Error) -> RedisError {
    ::redis::make_extension_error(UNDECRYPTABLE.to_owned(), Some(why.to_string()))
}

/// Returns whether Redis refused a command because it is disabled, renamed or denied to this user.
pub(super) fn is_forbidden(error: &RedisError) -> bool {
    first_answer(error)
        .is_some_and(|answer| answer.code() == "NOPERM" || is_unknown_command(&answer))
}

fn is_unknown_command(answer: &::redis::ServerError) -> bool {
    // The second form is that of a command within a script.
    let details = answer.details().unwrap_or_default().to_ascii_lowercase();
    details.contains("unknown command") || details.contains("unknown redis command")
}

/// Returns specific advice for error codes whose remedy differs from that of their class.
fn advice_for_code(code: &str) -> Option<FailureAdvice> {
    let (problem, remedy) = match code {
        "NOPERM" => (
            "accepted the credentials, but the user lacks permissions",
            "grant the permissions listed in docs/operate/redis.md with ACL SETUSER",
        ),
        "NOREPLICAS" => (
            "rejects writes because too few replicas are connected",
            "start them, or lower its min-replicas-to-write",
        ),
        "MISCONF" => (
            "rejects writes because it cannot save to disk",
            "free disk space there and check its log",
        ),
        "LOADING" => ("is still loading its data", "retrying until it has finished"),
        _ => return None,
    };
    Some(FailureAdvice { problem, remedy })
}

/// Returns the error of the first command that Redis refused.
fn first_answer(error: &RedisError) -> Option<::redis::ServerError> {
    let answers = error.clone().into_server_errors()?;
    answers.first().map(|(_, answer)| answer.clone())
}

/// Every [`RedisFailure`], in the order of [`super::MirrorCounts::failures`].
pub const TROUBLES: [RedisFailure; 6] = [
    RedisFailure::Unreachable,
    RedisFailure::Auth,
    RedisFailure::Memory,
    RedisFailure::Refused,
    RedisFailure::Changing,
    RedisFailure::Fenced,
];
const UNKNOWN_COMMAND: FailureAdvice = FailureAdvice {
    problem: "has a required command disabled or renamed",
    remedy: "allow the commands listed in docs/operate/redis.md",
};
/// The code of [`undecryptable`]. No server sends it.
const UNDECRYPTABLE: &str = "UNDECRYPTABLE";
/// The error code with which the fence's script refuses a write.
pub(super) const FENCED: &str = "FENCED";
