//! Sends a record straight to a broker, and waits until it is stored.
//!
//! ```sh
//! STROBE_KEY=$(strobe key create shop --role writer) \
//!   cargo run --package strobe-log --features broker --example to_broker http://127.0.0.1:7800
//! ```

use std::time::Duration;
use strobe_log::{Field, FlushOutcome, Level, Logger};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let url = std::env::args().nth(1).ok_or("give the broker's URL")?;
    let mut builder = Logger::builder("shop").broker(url);
    if let Ok(key) = std::env::var("STROBE_KEY") {
        builder = builder.key(key);
    }
    let logger = builder.build()?;

    logger.log(Level::Info, format_args!("order {} is paid", 42), &[Field::new("user", &"alice")]);
    match logger.flush(Duration::from_secs(5)) {
        FlushOutcome::Delivered => Ok(()),
        _ => Err("the record was not delivered".into()),
    }
}
