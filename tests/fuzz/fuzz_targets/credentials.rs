//! Keys, cookies, tokens, label scopes and what an identity provider sends: no text gains rights.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    strobe_broker::fuzz::credentials(&String::from_utf8_lossy(data));
});
