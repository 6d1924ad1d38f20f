//! Sends the records of the `log` crate to the agent, through a spool.
//!
//! ```sh
//! export STROBE_LOG_SOCKET=/tmp/strobe-log.sock
//! strobe up &
//! cargo run --package strobe-log --example with_log
//! strobe logs '{service_name="shop"}'
//! ```

use strobe_log::Logger;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let spool = std::env::temp_dir().join("strobe-log-example");
    Logger::builder("shop").label("env", "dev").spool(spool).build()?.install()?;

    log::info!("listening on port {}", 8080);
    log::warn!(user = "alice", amount = 19.99; "order {} is not paid", 42);

    // Returning from `main` flushes.
    Ok(())
}
