//! Decides whether a password may be tried, before anything is hashed.
//!
//! A limit on a name alone would let anybody lock its owner out. So there are three lanes, each with a share of the
//! hashing, and an attempt takes the first that has room:
//!
//! ```text
//!   known browser   this user has signed in there before      nobody else's guesses count
//!   first tries     the address has not been guessing         guesses at the name do not count
//!   the rest        limited by address, by name, and by both
//! ```
//!
//! Whether a name exists plays no part.

use std::net::IpAddr;
use strobe_broker_base::http::account::fold_name;
use strobe_broker_base::http::rate::{RateLimit, RateMeter, RateTable, RetryAfter, SECOND_US};

/// Who tries whose password.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PasswordAttempt<'a> {
    pub(crate) name: &'a str,
    pub(crate) network: Option<IpAddr>,
    /// A number for the browser, if this user has signed in there.
    pub(crate) known_browser: Option<u64>,
}

/// Counts the attempts at this broker.
#[derive(Debug, Default)]
pub(crate) struct GuessLimiter(RateTable);

/// The meters that have counted an attempt as wrong in advance, so that parallel ones cannot exceed a limit.
#[derive(Debug)]
pub(crate) struct GuessTicket(Vec<RateMeter>);

impl GuessLimiter {
    pub(crate) fn admit(
        &mut self,
        attempt: PasswordAttempt<'_>,
        now_us: u64,
    ) -> Result<GuessTicket, RetryAfter> {
        let (name, network) = (fold_name(attempt.name), attempt.network);
        if let Some(browser) = attempt.known_browser {
            // A user who signs in over and over must not use up this lane for the others.
            let work = [self.0.meter(KNOWN_HASHES, ()), self.0.meter(HASHES_BY_USER, &name)];
            let guesses = vec![self.0.meter(BY_CLIENT_AND_NAME, browser)];
            if let Ok(ticket) = self.enter(&work, guesses, now_us) {
                return Ok(ticket);
            }
        }

        let pair = self.0.meter(BY_CLIENT_AND_NAME, (network, &name));
        let first = vec![pair, self.0.meter(FIRST_TRIES, network)];
        self.enter(&[self.0.meter(FIRST_HASHES, ())], first, now_us).or_else(|_| {
            let rest = vec![pair, self.0.meter(BY_ADDRESS, network), self.0.meter(BY_NAME, &name)];
            self.enter(&[self.0.meter(OTHER_HASHES, ())], rest, now_us)
        })
    }

    /// Notes that the password was right. Earlier wrong ones still count.
    pub(crate) fn on_success(&mut self, ticket: GuessTicket) {
        ticket.0.into_iter().for_each(|meter| self.0.refund(meter));
    }

    fn enter(
        &mut self,
        work: &[RateMeter],
        guesses: Vec<RateMeter>,
        now_us: u64,
    ) -> Result<GuessTicket, RetryAfter> {
        // A right password costs as much to hash as a wrong one, so `work` is never refunded.
        self.0.take(&[work, &guesses].concat(), now_us)?;
        Ok(GuessTicket(guesses))
    }
}

const BY_CLIENT_AND_NAME: RateLimit = RateLimit { burst: 10, every_us: 30 * SECOND_US };
const FIRST_TRIES: RateLimit = RateLimit { burst: 5, every_us: 600 * SECOND_US };
const BY_ADDRESS: RateLimit = RateLimit { burst: 30, every_us: 2 * SECOND_US };
const BY_NAME: RateLimit = RateLimit { burst: 30, every_us: 30 * SECOND_US };

const HASHES_BY_USER: RateLimit = RateLimit { burst: 20, every_us: SECOND_US };
const KNOWN_HASHES: RateLimit = RateLimit { burst: 60, every_us: SECOND_US / 4 };
const FIRST_HASHES: RateLimit = RateLimit { burst: 60, every_us: SECOND_US / 3 };
const OTHER_HASHES: RateLimit = RateLimit { burst: 40, every_us: SECOND_US };

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(name: &str, client: u64) -> PasswordAttempt<'_> {
        let network = Some(IpAddr::V4(u32::try_from(client).unwrap().into()));
        PasswordAttempt { name, network, known_browser: None }
    }

    /// Guesses 1,000 times a second for a minute. Returns how many were hashed.
    fn flood(limiter: &mut GuessLimiter, names: u64, clients: u64) -> usize {
        let is_hashed = |ms: &u64| {
            limiter.admit(attempt(&format!("U{}", ms % names), ms % clients), ms * 1000).is_ok()
        };
        (0..=60_000).filter(is_hashed).count()
    }

    const END_US: u64 = 60 * SECOND_US;

    #[test]
    fn a_flood_is_not_hashed_and_a_known_browser_passes_it() {
        for (names, clients, hashed) in [(1, 1, 12), (99_999, 1, 64), (99_999, 99_999, 339)] {
            let limiter = &mut GuessLimiter::default();
            assert_eq!(flood(limiter, names, clients), hashed);

            assert!(limiter.admit(attempt("u0", 0), END_US).is_err());
            let known = PasswordAttempt { known_browser: Some(7), ..attempt("u0", 0) };
            assert_eq!((0..99).filter(|_| limiter.admit(known, END_US).is_ok()).count(), 10);
        }
    }

    #[test]
    fn guesses_at_a_name_do_not_lock_out_another_address() {
        let limiter = &mut GuessLimiter::default();
        flood(limiter, 1, 20);

        for _ in 0..20 {
            let ticket = limiter.admit(attempt("u0", 99), END_US).unwrap();
            limiter.on_success(ticket);
        }
        assert!(limiter.admit(attempt("another", 0), END_US).is_ok());
    }
}
