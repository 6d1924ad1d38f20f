//! Log blocks: any bytes as a block, and any lines stored in one and searched.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    strobe_log_store::fuzz_block(data);
});
