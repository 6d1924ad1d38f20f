//! What every feature of the broker is built from. [`parts::BrokerParts`] has the handles that a feature gets.
//!
//! The modules are listed from the top down.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod parts;

// The state directory, the registry, encryption, Redis.
pub mod storage;

// The control plane and the feature gate.
pub mod cluster;

// Requests to other brokers.
pub mod peers;

// Typed settings.
pub mod settings;

// What every route needs.
pub mod http;

// Clocks, threads, redb files.
pub mod system;
