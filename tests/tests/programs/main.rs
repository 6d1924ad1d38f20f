//! Tests of whole programs: real processes, disks and networks.

mod support;

mod access;
mod alerts;
mod archive;
mod burst;
mod cluster;
mod config;
mod copies;
mod disks;
mod doctor;
mod drains;
mod end_to_end;
mod enrolment;
mod faults;
mod hangs;
mod hosts;
mod inputs;
mod kills;
mod linear;
mod liveness;
mod local_targets;
mod logs;
mod long_selectors;
mod metrics;
mod model;
mod operator;
mod recipe;
mod refusals;
mod renewal;
mod scraping;
mod separate;
mod sim;
mod spool;
mod surface;
mod upgrade;
