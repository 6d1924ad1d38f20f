//! The simulated world: its time, its machines and the network between them.
//!
//! [`World::new`] builds it from a plan, and [`World::run`] shows the phases of a run in their order.

mod broken_link;
mod drain;
mod faults;
mod final_checks;
mod history;
mod kills;
mod logs;
mod operators;
mod outage;
mod run;
mod setup;
mod shared_redis;
mod state;

pub use outage::OutageRecovery;
pub(crate) use state::{HOSTS, World};
