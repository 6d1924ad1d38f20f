//! What the agent reads of services: the replies of databases, lines of access logs, and lists of sockets.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    strobe_agent::fuzz::services(data);
});
