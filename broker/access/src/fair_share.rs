//! Tells whose share of the threads a request counts against, before anybody has checked its credentials.

use super::credentials::{CookieName, cookie_values, presented_key};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::LazyLock;
use strobe_wire::message::RequestOrigin;

/// Returns a number that is the same for all requests with one key or session, or else from one address.
#[must_use]
pub fn share_of(origin: &RequestOrigin) -> u64 {
    static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

    // A key can be written in many ways, and a cookie can have any company.
    if let Some(key) = presented_key(&origin.authorization) {
        return HASHER.hash_one(key);
    }
    let session = cookie_values(&origin.cookie, CookieName::SESSION.text(origin.is_secure)).next();
    if session.is_some() || origin.certificate.is_some() || !origin.proxy_user.is_empty() {
        return HASHER.hash_one((session, &origin.certificate, &origin.proxy_user));
    }
    HASHER.hash_one(origin.address.parse().map(|address: SocketAddr| address.ip()).ok())
}
