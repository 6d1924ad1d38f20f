//! Questions about which streams, labels and fields there are.

pub(crate) mod fields;
pub(crate) mod labels;
pub(crate) mod series;
pub(crate) mod volume;
