//! Rights by label. Everything that the team `shop` must not see has a marker in it, which no answer may have.

mod changes;
mod reading;
mod rule_pages;
mod stream;
mod teams;
