//! Errors can still be built in the ways that a released version allowed.

#![expect(deprecated, reason = "that the old names work is the test")]

use strobe_broker::remote_write::{RemoteWriteError, decode};

#[test]
fn a_snappy_error_becomes_the_error_that_decode_returns() {
    let body = b"\x05not snappy";
    let cause = || snap::raw::Decoder::new().decompress_vec(body).unwrap_err();
    let expected = decode(body).unwrap_err().to_string();

    assert_eq!(RemoteWriteError::from(cause()).to_string(), expected);
    assert_eq!(RemoteWriteError::Snappy(cause()).to_string(), expected);
}

#[test]
fn a_protobuf_error_becomes_the_error_that_decode_returns() {
    let body = snap::raw::Encoder::new().compress_vec(b"\x0a\x7f").unwrap();
    let expected = decode(&body).unwrap_err().to_string();

    assert_eq!(RemoteWriteError::Protobuf(std::fmt::Error).to_string(), expected);
}
