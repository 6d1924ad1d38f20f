//! Limits how often something may happen, for many subjects at once.
//!
//! A meter is one number: the time at which its subject has paid off all that it did. A meter that is paid off needs
//! no entry. When the table is full nevertheless, all newcomers share one meter, so filling it frees nobody.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};
use std::net::{IpAddr, SocketAddr};

/// Allows `burst` events at once, and then one every `every_us`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RateLimit {
    pub burst: u64,
    pub every_us: u64,
}

/// A limit, applied to one subject.
#[derive(Clone, Copy, Debug)]
pub struct RateMeter {
    limit: RateLimit,
    key: u64,
}

/// How long to wait before the next attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RetryAfter {
    pub seconds: u64,
}

/// The meters that are not paid off. Times are on a monotonic clock.
#[derive(Debug, Default)]
pub struct RateTable {
    paid_off_us: HashMap<u64, u64>,
    next_sweep_us: u64,
}

impl RateLimit {
    /// Allows `rate` events a second, and ten seconds' worth at once. 0 is no limit.
    pub fn per_second(rate: u64) -> Self {
        Self { burst: 10 * rate, every_us: SECOND_US.checked_div(rate).unwrap_or(0) }
    }
}

impl RateTable {
    /// Returns the meter that counts `subject` against `limit`.
    pub fn meter(&self, limit: RateLimit, subject: impl Hash) -> RateMeter {
        // The hash has a random key, so nobody can choose a name that shares another's meter.
        RateMeter { limit, key: self.paid_off_us.hasher().hash_one((limit, subject)) }
    }

    /// Counts one event on all of the meters, or on none.
    pub fn take(&mut self, meters: &[RateMeter], now_us: u64) -> Result<(), RetryAfter> {
        // Sweeping at every call would let a full table slow down every request.
        if self.next_sweep_us <= now_us {
            self.paid_off_us.retain(|_, paid_off_us| now_us < *paid_off_us);
            self.next_sweep_us = now_us + SWEEP_EVERY_US;
        }

        let waits = meters.iter().map(|meter| {
            let allowed_us = now_us + meter.limit.burst * meter.limit.every_us;
            self.after_event_us(*meter, now_us).saturating_sub(allowed_us)
        });
        if let Some(wait_us @ 1..) = waits.max() {
            return Err(RetryAfter { seconds: wait_us.div_ceil(SECOND_US) });
        }

        for meter in meters {
            self.paid_off_us.insert(self.slot(*meter), self.after_event_us(*meter, now_us));
        }
        Ok(())
    }

    /// Takes back an event that has turned out harmless.
    pub fn refund(&mut self, meter: RateMeter) {
        if let Some(paid_off_us) = self.paid_off_us.get_mut(&self.slot(meter)) {
            *paid_off_us = paid_off_us.saturating_sub(meter.limit.every_us);
        }
    }

    fn after_event_us(&self, meter: RateMeter, now_us: u64) -> u64 {
        let paid_off_us = self.paid_off_us.get(&self.slot(meter)).copied().unwrap_or(0);
        paid_off_us.max(now_us) + meter.limit.every_us
    }

    fn slot(&self, meter: RateMeter) -> u64 {
        let has_room =
            self.paid_off_us.len() < METERS_MAX || self.paid_off_us.contains_key(&meter.key);
        if has_room { meter.key } else { self.meter(meter.limit, ()).key }
    }
}

/// Returns the part of an address that stands for one client.
pub fn client_network(address: &str) -> Option<IpAddr> {
    Some(match address.parse::<SocketAddr>().ok()?.ip().to_canonical() {
        // One machine commonly has a whole /64 to choose from.
        IpAddr::V6(ip) => IpAddr::V6((ip.to_bits() >> 64 << 64).into()),
        ip @ IpAddr::V4(_) => ip,
    })
}

/// A second in microseconds, the unit of rates.
pub const SECOND_US: u64 = 1_000_000;
const SWEEP_EVERY_US: u64 = 10 * SECOND_US;
/// About 2 MiB.
const METERS_MAX: usize = 100_000;

#[cfg(test)]
mod tests {
    use super::*;

    fn passed(table: &mut RateTable, rate: u64, subject: usize, now_us: u64) -> usize {
        let meter = table.meter(RateLimit::per_second(rate), subject);
        (0..100).filter(|_| table.take(&[meter], now_us).is_ok()).count()
    }

    #[test]
    fn a_burst_passes_and_then_the_rate() {
        let table = &mut RateTable::default();
        assert_eq!(passed(table, 2, 1, 0), 20);
        assert_eq!(passed(table, 2, 2, 0), 20, "another subject");
        assert_eq!(passed(table, 2, 1, 3 * SECOND_US), 6);
        assert_eq!(passed(table, 2, 1, 999 * SECOND_US), 20, "waiting saves up no more");
        assert_eq!(passed(table, 0, 1, 0), 100);
    }

    #[test]
    fn a_full_table_frees_nobody_and_recovers() {
        let table = &mut RateTable::default();
        assert_eq!(passed(table, 1, 0, 0), 10);
        for subject in 1..METERS_MAX + 100 {
            table.take(&[table.meter(RateLimit::per_second(1), subject)], 0).ok();
        }

        assert_eq!(table.paid_off_us.len(), METERS_MAX + 1);
        assert_eq!([passed(table, 1, 0, 0), passed(table, 1, usize::MAX, 0)], [0, 0]);
        assert_eq!(passed(table, 1, usize::MAX, SWEEP_EVERY_US), 10);
    }

    #[test]
    fn a_client_cannot_change_its_network_by_port_or_suffix() {
        assert_eq!(client_network("[fd00::1]:1"), client_network("[fd00::2]:2"));
        assert_ne!(client_network("[fd00::1]:1"), client_network("[fd00:0:0:1::1]:1"));
        assert_eq!(client_network("[::ffff:127.0.0.2]:1"), client_network("127.0.0.2:9"));
    }
}
