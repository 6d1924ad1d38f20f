//! A request of a broker to the holder of its copy.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_copies::CopyRequest;

fuzz_target!(|data: &[u8]| {
    if let Ok(request) = CopyRequest::decode(data) {
        assert!(request.payload_bytes() < data.len() as u64);
    }
});
