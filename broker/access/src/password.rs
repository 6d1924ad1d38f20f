//! Hashes passwords with argon2id, one at a time: all sign-ins together take at most one core and 19 MiB.

use argon2::password_hash::Output;
use argon2::{Algorithm, Argon2, Block, Params, Version};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use std::sync::Mutex;
use strobe_broker_base::system::threads::lock;

/// Makes and checks hashes, in the PHC string format. Callers wait for their turn.
#[derive(Debug, Default)]
pub(crate) struct PasswordHasher {
    turn: Mutex<()>,
}

struct SaltedHash {
    salt: [u8; SALT_BYTES],
    output: Output,
}

impl PasswordHasher {
    /// Hashes a new password, or says why it is not allowed.
    pub(crate) fn hash(&self, password: &str, salt: [u8; SALT_BYTES]) -> Result<String, String> {
        if !(CHARS_MIN..=CHARS_MAX).contains(&password.chars().count()) {
            return Err(format!("a password must have {CHARS_MIN} to {CHARS_MAX} characters"));
        }
        // Such a password comes from a file or a pipe, and could never be typed into the page.
        if password.contains(['\r', '\n', '\0']) {
            return Err("a password cannot contain a newline or a NUL byte".to_owned());
        }

        let output = self.compute(password, salt).ok_or("the password cannot be hashed")?;
        Ok(format!("{}{}${output}", prefix(), STANDARD_NO_PAD.encode(salt)))
    }

    /// Whether the password fits the hash.
    pub(crate) fn verify(&self, password: &str, stored: Option<&str>) -> bool {
        if CHARS_MAX < password.chars().count() {
            return false;
        }

        // The work is also done without a hash, or the answer's time would tell which names exist.
        let stored = stored.and_then(SaltedHash::parse);
        let salt = stored.as_ref().map_or([0; SALT_BYTES], |stored| stored.salt);
        let output = std::hint::black_box(self.compute(password, salt));

        // `Output` is compared in constant time.
        stored.is_some_and(|stored| Some(stored.output) == output)
    }

    fn compute(&self, password: &str, salt: [u8; SALT_BYTES]) -> Option<Output> {
        let params = Params::new(MEMORY_KIB, PASSES, 1, None).ok()?;
        let _turn = lock(&self.turn);

        // glibc would keep a freed block of up to 32 MiB, one for each thread that has ever hashed. A larger one
        // goes back to the kernel, and its untouched part costs nothing.
        let mut memory = Vec::with_capacity(2 * params.block_count());
        memory.resize(params.block_count(), Block::default());

        let (argon, mut output) =
            (Argon2::new(Algorithm::Argon2id, Version::V0x13, params), [0; 32]);
        argon
            .hash_password_into_with_memory(password.as_bytes(), &salt, &mut output, memory)
            .ok()?;
        Output::new(&output).ok()
    }
}

impl SaltedHash {
    fn parse(text: &str) -> Option<Self> {
        // Other parameters are not accepted, so no stored text can ask for more memory.
        let (salt, output) = text.strip_prefix(&prefix())?.split_once('$')?;
        let salt = STANDARD_NO_PAD.decode(salt).ok()?.try_into().ok()?;
        Some(Self { salt, output: output.parse().ok()? })
    }
}

fn prefix() -> String {
    format!("$argon2id$v=19$m={MEMORY_KIB},t={PASSES},p=1$")
}

const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
const SALT_BYTES: usize = 16;
const CHARS_MIN: usize = 12;
const CHARS_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use argon2::{PasswordHash, PasswordVerifier};

    #[test]
    fn a_hash_is_standard_and_fits_only_its_password() {
        let (hasher, password) = (PasswordHasher::default(), "twelve chars");
        let hash = hasher.hash(password, [7; 16]).unwrap();
        assert!(hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"));
        let parsed = PasswordHash::new(&hash).unwrap();
        Argon2::default().verify_password(password.as_bytes(), &parsed).unwrap();

        assert!(hasher.verify(password, Some(&hash)));
        assert!(!hasher.verify("Twelve chars", Some(&hash)));
        assert!(!hasher.verify("", None));
        for refused in ["eleven char", "twelve chars\r\n", &"a".repeat(1025)] {
            assert!(hasher.hash(refused, [7; 16]).is_err());
        }
    }
}
