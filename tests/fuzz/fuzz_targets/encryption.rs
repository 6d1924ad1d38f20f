//! Key files and encrypted messages: any bytes are understood or refused, and none are taken for authentic.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::path::PathBuf;
use std::sync::LazyLock;
use strobe_store::encryption::{DirectoryKeys, KeyAccess, MasterKeys};
use strobe_wire::at_rest;

/// The keys stay in memory, so the directory itself can go.
static DIR: LazyLock<PathBuf> = LazyLock::new(|| {
    let dir = std::env::temp_dir().join(format!("strobe-fuzz-keys-{}", std::process::id()));
    std::fs::create_dir_all(&dir).expect("it is writable");
    let masters = MasterKeys::parse(&"1".repeat(64)).expect("a key");
    DirectoryKeys::unlock(&dir, masters, KeyAccess::Maintain).expect("a new keyring");
    std::fs::remove_dir_all(&dir).expect("it is ours");
    dir
});

fuzz_target!(|data: &[u8]| {
    if let Ok(keys) = MasterKeys::parse(&String::from_utf8_lossy(data)) {
        assert!(!keys.ids().is_empty());
    }

    let line = at_rest::encrypt_line(&DIR, data).expect("random numbers");
    assert_eq!(at_rest::decrypt_line(&DIR, &line).expect("it is intact"), data);
    assert_eq!(at_rest::decrypt_line(&DIR, data).is_err(), data.starts_with(at_rest::LINE_PREFIX));

    // With a true magic and key id, the input gets as far as the cipher.
    let forged = [&at_rest::encrypt(&DIR, b"").expect("random numbers")[..12], data].concat();
    assert_eq!(at_rest::decrypt(&DIR, &forged).is_err(), at_rest::is_encrypted(&forged));
});
