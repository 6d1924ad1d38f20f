//! The C API of `strobe-log`. `include/strobe_log.h` declares it, and says what each function expects of its pointers.
//!
//! Options are strings, and counters are selected by number, so both can grow without changing the ABI.

#[expect(unsafe_code, reason = "it takes pointers from C")]
mod exports;
mod options;
