//! Scrapes Prometheus targets: [`runner`] fetches the responses, and [`target`] turns them into rows.

pub(super) mod config;
mod runner;
pub(super) mod target;

pub(crate) use runner::ScrapeRunner;
