//! The columns that a broker reads from the MySQL archive: positions, labels and metadata.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    strobe_broker::fuzz::archive_columns(data);
});
