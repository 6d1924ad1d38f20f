//! Pipelines for the records of the client library.

use super::{REDACT, apply_now, login, pipeline, redactions};
use crate::logs::harness::Server;
use std::time::Duration;
use strobe_log::{Field, FlushOutcome, Level, Logger};
use strobe_tests::{Folder, wait};

#[test]
fn records_are_redacted_on_both_ways() {
    let folder = Folder::new("pipelines-library");
    let server = Server::start(&folder, &[]);
    apply_now(&server, &pipeline(REDACT));
    let socket = format!("{}/log.sock", folder.text());
    let _agent = server.agent(&folder, "web", &["--log-socket", &socket]);

    let url = format!("http://{}", server.http);
    for builder in [Logger::builder("shop").socket(socket), Logger::builder("shop").broker(url)] {
        let logger = builder.capture_panics(false).print_warnings(false).build().unwrap();
        logger.log(Level::Info, login(0), &[Field::new("user", &"alice@example.org")]);
        wait("it is delivered", || logger.flush(Duration::from_secs(1)) == FlushOutcome::Delivered);
    }
    assert_eq!(redactions(&server, r#"{service_name="shop"} | user!~"alice.*|""#, 2), [true, true]);
}
