//! Queries that return lines.

pub(crate) mod json;
pub(crate) mod line;
pub(crate) mod pages;
pub(crate) mod scan;
