//! Encryption, turning it on for existing data, and changes of keys.

use super::support::*;
use crate::*;
use std::path::Path;
use std::sync::Arc;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};
use strobe_test_support::TestDir;

fn masters(digits: &str) -> MasterKeys {
    let lines: Vec<_> = digits.chars().map(|digit| digit.to_string().repeat(64)).collect();
    MasterKeys::parse(&lines.join("\n")).unwrap()
}

fn unlock(state: &Path, digits: &str) -> Arc<DirectoryKeys> {
    DirectoryKeys::unlock(state, masters(digits), KeyAccess::Maintain).unwrap()
}

/// Leaves a compact segment, a plain segment, a deletion and a WAL.
fn fill(test: &mut TestStore) {
    test.add(&run("secret", 0..100));
    test.store.delete(deletion("id", "secret", containing("no such line"))).unwrap();
    test.compact();
    test.add(&run("secret", 100..101));
    test.seal();
    test.add(&run("secret", 101..110));
}

/// Compression alone hides most text, so this looks for the start of a zstd frame too.
fn has_plaintext(dir: &Path) -> bool {
    let has_frame = |bytes: Vec<u8>| memchr::memmem::find(&bytes, b"\x28\xb5\x2f\xfd").is_some();
    is_on_disk(dir, "secret")
        || files(dir).iter().any(|path| has_frame(std::fs::read(path).unwrap()))
}

#[test]
fn nothing_is_readable_without_the_key() {
    let state = TestDir::in_memory("log-keys");
    let dir = state.join("logs");
    unlock(&state, "1");
    let mut test = TestStore::open(&dir);
    fill(&mut test);
    let copy = TestDir::in_memory("log-keys-copy");
    test.store.back_up(&copy).unwrap();
    assert!(!has_plaintext(&dir));
    assert!(!has_plaintext(&copy));
    assert_eq!(test.store.stats().files_to_encrypt, 0);
    drop(test);

    DirectoryKeys::forget(&state);
    let before = files(&dir);
    assert!(
        open(&dir, unlimited(), START_NS).unwrap_err().to_string().contains("encryption_key_file")
    );
    assert!(check(&dir).unwrap_err().to_string().contains("encryption_key_file"));
    assert_eq!(files(&dir), before);

    unlock(&state, "1").apply_to(&copy);
    for dir in [&dir, &*copy] {
        assert_eq!(check(dir).unwrap().entries, 110);
        assert_eq!(TestStore::open(dir).texts(), texts("secret", 0..110));
    }
}

#[test]
fn existing_files_are_converted_and_survive_a_change_of_keys() {
    let state = TestDir::in_memory("log-convert");
    let dir = state.join("logs");
    fill(&mut TestStore::open(&dir));
    assert!(has_plaintext(&dir));

    let keys = unlock(&state, "1");
    let mut test = TestStore::open(&dir);
    assert_eq!(test.store.stats().files_to_encrypt, 5);
    test.pass(0);
    assert_eq!(test.store.stats().files_to_encrypt, 0);
    assert!(!has_plaintext(&dir));

    keys.change_masters(masters("12")).unwrap();
    test.add(&run("secret", 110..120));
    keys.change_masters(masters("2")).unwrap();
    assert_eq!(test.texts(), texts("secret", 0..120));
    drop(test);

    unlock(&state, "2");
    assert_eq!(TestStore::open(&dir).texts(), texts("secret", 0..120));
}
