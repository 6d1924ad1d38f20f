//! The LogQL parser: any text is refused with a position, or has a tree that survives printing.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_logql::syntax::{parse, parse_labels, parse_selector};

fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let _ = parse_selector(&text);
    let _ = parse_labels(&text);
    match parse(&text) {
        Ok(tree) => assert_eq!(parse(&tree.to_string()), Ok(tree)),
        Err(error) => assert!(error.to_string().starts_with("parse error at line ")),
    }
});
