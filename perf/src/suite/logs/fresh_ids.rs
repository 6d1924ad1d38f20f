//! Replaces the ids in a copy of some logs, so that copies neither compress nor search as well as one file would.

use std::hash::{DefaultHasher, Hash, Hasher};

/// Replaces UUIDs and hex ids. Within one copy, equal ids stay equal.
pub(super) fn replace_ids(text: &mut [u8], copy: u32) {
    let is_hex = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    for run in text.split_mut(|byte| !is_hex(byte) && *byte != b'-') {
        // Without a letter it may be a date or a number.
        if run.len() < ID_BYTES_MIN || !run.iter().any(u8::is_ascii_lowercase) {
            continue;
        }
        let mut hasher = DefaultHasher::new();
        (copy, &*run).hash(&mut hasher);
        // Short groups are the ends of neighbouring words.
        for group in run.split_mut(|byte| *byte == b'-').filter(|group| group.len() >= 4) {
            for digit in group {
                hasher.write_u8(0);
                *digit = b"0123456789abcdef"[usize::from(hasher.finish().to_le_bytes()[0] % 16)];
            }
        }
    }
}

const ID_BYTES_MIN: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_change_and_equal_ones_stay_equal() {
        let original = "2024-01-01 1234567890123456 00112233aabbccdd 00112233aabbccdd";
        let mut text = original.as_bytes().to_vec();
        replace_ids(&mut text, 1);

        let words: Vec<_> = str::from_utf8(&text).unwrap().split(' ').collect();
        assert_eq!(words[..2], ["2024-01-01", "1234567890123456"]);
        assert_ne!(words[2], "00112233aabbccdd");
        assert_eq!(words[2], words[3]);
    }
}
