//! What a drive or a BMC answers to `strobe-hardware`. The first byte selects the protocol; the rest are replies, each
//! after its length in two bytes.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Some((&protocol, mut rest)) = data.split_first() else { return };
    let mut replies = Vec::new();
    while let Some((length, following)) = rest.split_first_chunk() {
        let length = usize::from(u16::from_le_bytes(*length)).min(following.len());
        replies.push(following[..length].to_vec());
        rest = &following[length..];
    }
    strobe_hardware::fuzz::device(protocol, &replies);
});
