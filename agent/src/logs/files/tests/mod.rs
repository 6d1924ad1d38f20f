//! Tests of the file input on a real directory, with a virtual monotonic clock and a model of the broker.

mod bad_input;
mod checkpoints;
mod logrotate;
mod parsers;
mod random;
mod rig;
mod rotation;
mod rotator;
mod selection;
mod writers;
