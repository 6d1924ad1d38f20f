//! `alertmanager.yml` and the dispatcher, on a virtual clock.

mod stand_ins;
mod world;

mod config;
mod delivery;
mod grouping;
mod muting;
mod pauses;
mod people;
mod recovery;
mod resolutions;
mod scale;
mod template_context;
