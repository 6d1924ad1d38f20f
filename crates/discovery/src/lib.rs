//! How a fleet's machines are found, and whether they answer.
//!
//! ```text
//!   settings ─┐
//!   DNS SRV  ─┤
//!   mDNS     ─┼─> FoundMachine { name, address, port } ──> the broker's list of targets
//!   a scan   ─┤                                              │
//!   operator ─┘                      checks, every 30 s: tcp, http, quic, script ──> series
//! ```
//!
//! [`range`], [`dns`] and [`check`] do no I/O. [`resolver`], [`mdns`], [`scan`], [`probe`] and [`webhook`]
//! block the calling thread on the network for a bounded time. By default nothing is sent: every query,
//! scan and check has to be configured.

pub mod check;
pub mod check_error;
pub mod dns;
mod dns_check;
mod http;
pub mod mdns;
pub mod probe;
pub mod range;
pub mod records;
pub mod resolver;
pub mod scan;
pub mod webhook;

use std::net::IpAddr;

/// A machine that was found.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct FoundMachine {
    /// Its name: at most [`NAME_BYTES_MAX`] printable bytes, without spaces.
    pub name: String,
    /// Its address, if known.
    pub address: Option<IpAddr>,
    /// The port on which it was found, or 0.
    pub port: u16,
}

/// Returns whether `text` is safe to show, to use as a label and to pass on a command line.
///
/// A name that another machine announces may become an argument of a script, and must never be taken for an
/// option.
#[must_use]
pub fn is_name(text: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.:".contains(c);
    let starts_well = text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    starts_well && text.len() <= NAME_BYTES_MAX && text.chars().all(is_allowed)
}

/// The maximum length of a name, as in DNS (RFC 1035, 2.3.4).
pub const NAME_BYTES_MAX: usize = 253;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_no_option_and_nothing_else_that_is_taken_for_more() {
        for name in ["web1", "_ssh._tcp.local", "fd00::1", "10.0.0.1", "a-b"] {
            assert!(is_name(name), "{name}");
        }
        let long = "a".repeat(NAME_BYTES_MAX + 1);
        for text in ["", "-rf", "--help", ".x", "a b", "a/b", "a\n", "ü", &long] {
            assert!(!is_name(text), "{text:?}");
        }
    }
}
