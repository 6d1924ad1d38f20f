//! Names and signatures of released versions, kept for the programs that use them. Nothing in Strobe does.

mod methods;
pub(crate) mod names;
pub(crate) mod runtime;
pub(crate) mod sampler;
