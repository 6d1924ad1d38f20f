//! The operator's key file: one key a line, as 32 bytes in base64 or hexadecimal. `#` begins a comment.

use super::message::{KEY_BYTES, KeyId, SecretKey, random};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::io;
use strobe_wire::secret_source::SecretSource;

/// The keys of a key file, in its order. There is at least one.
#[derive(Clone, Debug)]
pub struct MasterKeys(pub(super) Vec<SecretKey>);

impl MasterKeys {
    /// Reads a key file.
    ///
    /// # Errors
    /// What is wrong, and where.
    pub fn read(source: &SecretSource) -> Result<Self, String> {
        let text = source.read().map_err(|why| why.to_string())?;
        Self::parse(&text).map_err(|why| format!("{source}: {why}"))
    }

    /// Parses the text of a key file.
    ///
    /// # Errors
    /// A line is no key, or there are none or too many.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut keys: Vec<SecretKey> = Vec::new();
        for (number, line) in (1..).zip(text.lines()) {
            let word = line.split('#').next().unwrap_or_default().trim();
            if word.is_empty() {
                continue;
            }

            // The line is not quoted: with one letter wrong, it is still nearly the key.
            let bytes = decode(word)
                .ok_or_else(|| format!("line {number} is not a valid key; {WANTED}"))?;
            let key = SecretKey::new(bytes);
            if keys.iter().all(|known| known.id != key.id) {
                keys.push(key);
            }
            if KEYS_MAX < keys.len() {
                return Err(format!("the file has more than {KEYS_MAX} keys; retire the old ones"));
            }
        }

        if keys.is_empty() {
            Err(format!("the file contains no key; {WANTED}"))
        } else {
            Ok(Self(keys))
        }
    }

    /// Returns a line with a new random key, and its id as a comment.
    ///
    /// # Errors
    /// The system has no random numbers.
    pub fn generate_line() -> io::Result<String> {
        let key = SecretKey::new(random()?);
        Ok(format!("{} # key {}\n", STANDARD.encode(key.bytes), key.id))
    }

    /// Returns the ids of the keys.
    #[must_use]
    pub fn ids(&self) -> Vec<KeyId> {
        self.0.iter().map(|key| key.id).collect()
    }

    pub(super) fn find(&self, id: KeyId) -> Option<&SecretKey> {
        self.0.iter().find(|key| key.id == id)
    }
}

fn decode(word: &str) -> Option<[u8; KEY_BYTES]> {
    // Hexadecimal digits are valid base64 too, so the length decides.
    if word.len() != 2 * KEY_BYTES {
        return STANDARD.decode(word).ok()?.try_into().ok();
    }

    let digit = |letter: u8| u8::try_from(char::from(letter).to_digit(16)?).ok();
    let pairs = word.as_bytes().as_chunks().0.iter();
    let bytes = pairs.map(|&[high, low]| Some(digit(high)? << 4 | digit(low)?));
    bytes.collect::<Option<Vec<u8>>>()?.try_into().ok()
}

/// Every data key is wrapped once for each of them.
const KEYS_MAX: usize = 64;
const WANTED: &str = "expected 32 random bytes in base64 or hexadecimal, as written by `strobe encryption create FILE`";
