//! Sends `tracing` events to the agent, with the fields of their spans.
//!
//! ```sh
//! export STROBE_LOG_SOCKET=/tmp/strobe-log.sock
//! strobe up &
//! cargo run --package strobe-log --features tracing --example with_tracing
//! strobe logs '{service_name="shop"} | user="alice"'
//! ```

use strobe_log::Logger;
use tracing_subscriber::prelude::*;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::registry().with(Logger::builder("shop").build()?).try_init()?;

    let _request = tracing::info_span!("checkout", user = "alice").entered();
    tracing::warn!(amount = 19.99, "order {} is not paid", 42);
    Ok(())
}
