//! Stands for `ring.rs` on processors that the `io-uring` crate does not support, such as 32-bit ARM.

use crate::uring::CommitFault;
use std::fs::File;
use std::io::{self, ErrorKind};

pub(crate) use MissingRing as CommitRing;

/// There is never one.
pub(crate) enum MissingRing {}

impl MissingRing {
    pub(crate) fn new() -> io::Result<Self> {
        Err(io::Error::new(ErrorKind::Unsupported, "not supported on this processor"))
    }

    pub(crate) fn write_sync(&mut self, _: &File, _: &[u8], _: u64) -> Result<usize, CommitFault> {
        match *self {}
    }
}
