//! The control plane through its public API.

mod files;
mod golden;
mod hundred_brokers;
mod simulation;
