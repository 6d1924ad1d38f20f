//! Makes a `Logger` the back end of the `log` and `tracing` crates.

#[cfg(feature = "log")]
mod log_facade;
#[cfg(feature = "tracing")]
mod tracing_layer;
