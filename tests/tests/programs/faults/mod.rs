//! Real processes, real agents and a bad network between them, or a Redis that fails; at the end the judge
//! counts: of what was acknowledged nothing is lost, and nothing is answered twice.

mod broken_links;
mod machines;
mod network;
mod redis;
