//! The agent, which watches one host: collectors and inputs, the sampler, the ring and the uplink.
//!
//! The sampler's thread reads values and seals them into frames, and the network loop sends those. Data
//! passes between them only through the [`ring`] and the table of [`schemas`]. [`run`] starts both.

pub mod config;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;
mod kernel;

mod collectors;

#[expect(unsafe_code, reason = "adjtimex(2) has no safe wrapper in nix")]
mod adjust;

pub mod inputs;
pub mod sampler;
pub mod schemas;

#[expect(unsafe_code, reason = "slots are handed from thread to thread in place, by ticket")]
pub mod ring;
pub mod sealer;

mod delivery;

pub mod score;

pub mod recorder;

mod answers;
pub mod remote_config;

pub mod spool;

pub mod machine;
#[cfg(feature = "logs")]
mod named_files;
pub mod state;
pub mod uplink;

#[cfg(feature = "logs")]
pub mod logs;

#[cfg(feature = "services")]
mod services;

pub mod run;

#[cfg(feature = "inputs")]
pub mod announce;
pub mod clock;
mod container_names;
pub mod costs;
pub mod doctor;
pub mod exporter;
pub mod exposition;
mod family_notes;
mod installation;
