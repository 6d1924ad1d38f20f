//! Names and signatures of released versions, kept for the programs that use them. Nothing in Strobe does.

pub(crate) mod functions;
pub(crate) mod names;
