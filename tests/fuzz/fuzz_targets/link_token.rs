//! The tokens of the links in messages: only a signed one is accepted, and it is read whole.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    strobe_broker::fuzz::link_token(data);
});
