//! Resolves a name to all of its addresses, and tries them in turn.
//!
//! Nobody may be listening on some of them: `localhost` is also `::1`, and a machine with IPv6 may run a
//! program that supports only IPv4.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};

/// Resolves `HOST:PORT` to at least one address. Blocks on the system's resolver, which may be slow.
///
/// # Errors
/// The resolver's error, prefixed with the name.
pub fn addresses(place: &str) -> io::Result<Vec<SocketAddr>> {
    let named = |why: io::Error| io::Error::new(why.kind(), format!("{place}: {why}"));
    let mut found: Vec<SocketAddr> = Vec::new();
    for address in place.to_socket_addrs().map_err(named)? {
        if !found.contains(&address) {
            found.push(address);
        }
    }
    if found.is_empty() {
        return Err(named(io::Error::other("the host name has no address")));
    }

    // `::1` goes last, because Strobe's own programs listen on 127.0.0.1 by default.
    let last = found.extract_if(.., |address| address.is_ipv6() && address.ip().is_loopback());
    let mut last: Vec<_> = last.collect();
    found.append(&mut last);
    Ok(found)
}

/// Rotates through the addresses of a name over repeated connection attempts.
///
/// Call [`Self::next`] for each attempt, and [`Self::worked`] when one succeeds.
#[derive(Clone, Debug, Default)]
pub struct AddressTurns {
    place: String,
    /// Tries since one of them worked.
    tries: usize,
    /// The index of the address that worked last.
    worked: usize,
}

impl AddressTurns {
    /// Returns the address to try now: the one that worked last, and after each failure the next.
    ///
    /// # Errors
    /// As for [`addresses`].
    pub fn next(&mut self, place: &str) -> io::Result<SocketAddr> {
        // The name is resolved on every attempt, since its addresses may have changed.
        let all = addresses(place)?;
        if self.place != place {
            *self = Self { place: place.to_owned(), ..Self::default() };
        }

        let at = (self.worked + self.tries) % all.len();
        self.tries += 1;
        all.get(at).copied().ok_or_else(|| io::Error::other("the host name has no address"))
    }

    /// Records that the address last returned by [`Self::next`] worked.
    pub fn worked(&mut self) {
        self.worked += self.tries.saturating_sub(1);
        self.tries = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_has_its_turn_and_a_good_one_keeps_it() {
        let mut turns = AddressTurns::default();
        let all = addresses("localhost:7801").unwrap();
        assert_eq!(all.first().map(ToString::to_string).as_deref(), Some("127.0.0.1:7801"));
        for address in all.iter().chain(&all) {
            assert_eq!(turns.next("localhost:7801").unwrap(), *address);
        }
        turns.worked();
        let last = all.last().unwrap();
        assert_eq!(turns.next("localhost:7801").unwrap(), *last);
        assert_eq!(turns.next("127.0.0.2:1").unwrap().to_string(), "127.0.0.2:1", "a new name");
        assert!(addresses("x").unwrap_err().to_string().starts_with("x: "));
    }
}
