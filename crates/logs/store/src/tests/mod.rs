//! Tests of the whole store, through its public API but mostly with small sizes.

mod damage;
mod encryption;
mod eviction;
mod eviction_model;
mod faulty_disk;
mod full_disk;
mod joining;
mod many_streams;
mod model;
mod needles;
mod reading;
mod recent;
mod retention;
mod support;
mod transfer;
mod writing;
