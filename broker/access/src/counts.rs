//! Counts sign-ins and refusals for `/metrics`. The counters are relaxed: each carries nothing but itself.

use std::sync::atomic::{AtomicU64, Ordering};

/// What is counted.
#[derive(Clone, Copy, Debug)]
pub enum AuthEvent {
    SignedIn,
    WrongPassword,
    SignInLimited,
    Unauthorized,
    Forbidden,
    RateLimited,
}

/// How often each event has happened since the start.
#[derive(Debug, Default)]
pub struct AuthCounts([AtomicU64; AuthEvent::ALL.len()]);

impl AuthEvent {
    /// All events that are counted.
    pub const ALL: [Self; 6] = [
        Self::SignedIn,
        Self::WrongPassword,
        Self::SignInLimited,
        Self::Unauthorized,
        Self::Forbidden,
        Self::RateLimited,
    ];

    /// Returns the event's name in the broker's metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::SignedIn => "signed_in",
            Self::WrongPassword => "wrong_password",
            Self::SignInLimited => "sign_in_limited",
            Self::Unauthorized => "unauthorized",
            Self::Forbidden => "forbidden",
            Self::RateLimited => "rate_limited",
        }
    }
}

impl AuthCounts {
    /// Counts one more such event.
    pub fn add(&self, event: AuthEvent) {
        self.0[event as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Returns how often an event has happened since the start.
    pub fn total(&self, event: AuthEvent) -> u64 {
        self.0[event as usize].load(Ordering::Relaxed)
    }
}
