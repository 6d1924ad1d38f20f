//! `ip("…")`: ranges of addresses, and the search for addresses in a line.

use super::error::PipelineError;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Addresses of one family, from `first` to `last`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IpRange {
    first: IpAddr,
    last: IpAddr,
}

impl IpRange {
    pub(crate) fn parse(text: &str) -> Result<Self, PipelineError> {
        let range = match text.split_once('/') {
            Some((address, bits)) => {
                address.parse().ok().and_then(|address| Self::network(address, bits.parse().ok()?))
            }
            None => {
                let (first, last) = text.split_once('-').unwrap_or((text, text));
                first.parse().ok().and_then(|first| Some(Self { first, last: last.parse().ok()? }))
            }
        };
        range
            .filter(|range| range.first.is_ipv4() == range.last.is_ipv4())
            .filter(|range| range.first <= range.last)
            .ok_or_else(|| PipelineError::IpRange(text.to_owned()))
    }

    /// Returns whether an address of the range occurs in the text, and not as part of a longer one.
    pub(super) fn is_found_in(&self, text: &[u8]) -> bool {
        if self.first.is_ipv4() {
            let words = text.split(|byte| !byte.is_ascii_digit() && *byte != b'.');
            return words.filter(|word| word.len() >= "1.2.3.4".len()).any(|word| {
                str::from_utf8(word).is_ok_and(|word| self.contains(word.trim_matches('.')))
            });
        }

        // Letters belong to the word, or `std::bad_alloc` would hold the address `d::bad`.
        let words = text.split(|byte| !byte.is_ascii_alphanumeric() && !b":.".contains(byte));
        words.filter(|word| word.contains(&b':')).any(|word| {
            let word = str::from_utf8(word).unwrap_or_default().trim_matches('.');
            // A name and a colon may precede it, and a colon may follow.
            let word = match word.split_once(':') {
                Some((name, rest)) if u16::from_str_radix(name, 16).is_err() => {
                    if name.is_empty() && rest.starts_with(':') { word } else { rest }
                }
                _ => word,
            };
            self.contains(word) || word.strip_suffix(':').is_some_and(|word| self.contains(word))
        })
    }

    fn contains(&self, text: &str) -> bool {
        text.parse().is_ok_and(|address: IpAddr| (self.first..=self.last).contains(&address))
    }

    fn network(address: IpAddr, bits: u32) -> Option<Self> {
        match address {
            IpAddr::V4(address) if bits <= 32 => {
                let hosts = Ipv4Addr::from(u32::MAX.checked_shr(bits).unwrap_or(0));
                Some(Self { first: (address & !hosts).into(), last: (address | hosts).into() })
            }
            IpAddr::V6(address) if bits <= 128 => {
                let hosts = Ipv6Addr::from(u128::MAX.checked_shr(bits).unwrap_or(0));
                Some(Self { first: (address & !hosts).into(), last: (address | hosts).into() })
            }
            _ => None,
        }
    }
}
