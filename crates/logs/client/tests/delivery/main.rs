//! The public API against a socket that fails on demand. `tests/tests/programs/logs/` has the real agent and broker.

#![expect(clippy::unwrap_used, reason = "a failed step should stop the test where it happens")]

#[expect(unsafe_code, reason = "it is an allocator")]
mod allocations;
mod fake_agent;

use fake_agent::{AgentAction, FakeAgent};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use strobe_log::{Field, FlushOutcome, Level, Logger, LoggerBuilder};
use strobe_wire::logs::LogLevel;
use tempfile::tempdir;

fn builder(dir: &Path) -> LoggerBuilder {
    Logger::builder("shop").socket(dir.join("log.sock")).capture_panics(false).print_warnings(false)
}

/// With a spool, a flush ends at the first attempt that fails.
#[track_caller]
fn deliver(logger: &Logger) {
    let outcome =
        (0..100).map(|_| logger.flush(WAIT_TIMEOUT)).find(|&it| it != FlushOutcome::Spooled);
    assert_eq!(outcome, Some(FlushOutcome::Delivered), "{:?}", logger.stats());
}

#[test]
fn a_record_has_its_level_labels_and_fields_under_valid_names() {
    let dir = tempdir().unwrap();
    let agent = FakeAgent::start(dir.path());
    let logger = builder(dir.path()).label("env", "dev").build().unwrap();
    let fields =
        ["http.status", "http_status", "2xx", "strobe_gap", ""].map(|name| Field::new(name, &1));
    logger.log(Level::Debug, "below the level", &[]);
    logger.log(Level::Critical, format_args!("two\nlines {}", 2), &fields);
    drop(logger);

    let [record] = &agent.records()[..] else { panic!("{:?}", agent.records()) };
    assert_eq!(record.text, "two\nlines 2");
    assert_eq!(record.level, LogLevel::Critical);
    assert_eq!(
        record.shown_fields(),
        "_2xx=1 env=dev exported_strobe_gap=1 http_status=1 service_name=shop"
    );
    assert_eq!(record.fields["pid"], std::process::id().to_string());
}

#[test]
fn a_huge_record_is_cut_and_marked() {
    let dir = tempdir().unwrap();
    let agent = FakeAgent::start(dir.path());
    let logger = builder(dir.path()).spool(dir.path().join("spool")).build().unwrap();
    let huge = "é".repeat(1 << 20);
    let names = Vec::from_iter((0..300).map(|number| format!("field{number}")));
    logger.log(
        Level::Info,
        &huge,
        &Vec::from_iter(names.iter().map(|name| Field::new(name, &huge))),
    );
    deliver(&logger);

    let record = &agent.records()[0];
    assert!(record.marks.is_truncated);
    assert_eq!(record.text.len(), 256 << 10);
    assert_eq!(record.fields["field0"].len(), 16 << 10);
}

#[test]
fn a_record_arrives_without_a_flush_also_after_a_rest() {
    let dir = tempdir().unwrap();
    let agent = FakeAgent::start(dir.path());
    let logger = builder(dir.path()).build().unwrap();
    for count in 1..=20 {
        logger.log(Level::Info, count, &[]);

        // An idle collector that was not woken would take a minute.
        let pause = || std::thread::park_timeout(Duration::from_millis(count));
        assert!((0..30_000 / count).any(|_| {
            pause();
            agent.records().len() as u64 == count
        }));
    }
}

#[test]
fn blocking_threads_lose_nothing_through_lost_and_deferred_replies() {
    for has_spool in [false, true] {
        let dir = tempdir().unwrap();
        let actions = |number| match number % 16 {
            1 => AgentAction::StoreAndHangUp,
            2 => AgentAction::Defer,
            _ => AgentAction::Store,
        };
        let agent = FakeAgent::acting(dir.path(), actions);
        let builder = builder(dir.path()).buffer_bytes(64 << 10).block_when_full(WAIT_TIMEOUT);
        let logger = if has_spool { builder.spool(dir.path().join("spool")) } else { builder }
            .build()
            .unwrap();
        std::thread::scope(|scope| {
            for thread in 0..4 {
                let logger = &logger;
                scope.spawn(move || {
                    (0..10_000)
                        .for_each(|at| logger.log(Level::Info, format_args!("{thread} {at}"), &[]));
                });
            }
        });
        deliver(&logger);

        let texts = agent.texts();
        for thread in 0..4 {
            let own = texts.iter().filter_map(|text| text.strip_prefix(&format!("{thread} ")));
            assert!(own.map(|number| number.parse::<u32>().unwrap()).eq(0..10_000));
        }
        assert_eq!(logger.stats().delivered, 40_000);
    }
}

#[test]
fn in_an_outage_low_levels_are_dropped_first_counted_and_marked() {
    for has_spool in [false, true] {
        let dir = tempdir().unwrap();
        let builder =
            builder(dir.path()).level(Level::Debug).buffer_bytes(256 << 10).spool_bytes(1 << 20);
        let logger = if has_spool { builder.spool(dir.path().join("spool")) } else { builder }
            .build()
            .unwrap();
        for _ in 0..40 {
            (0..200).for_each(|_| logger.log(Level::Debug, format_args!("{:400}", "noise"), &[]));
            logger.log(Level::Error, "it matters", &[]);
            logger.flush(if has_spool { WAIT_TIMEOUT } else { Duration::from_millis(1) });
        }
        let agent = FakeAgent::start(dir.path());
        deliver(&logger);

        let records = agent.records();
        let count = |level| records.iter().filter(|record| record.level == level).count() as u64;
        let markers = records.iter().filter(|record| record.marks.is_gap);
        let dropped = logger.stats().dropped_at(Level::Debug);
        assert!(dropped > 0);
        assert_eq!(count(LogLevel::Error), 40);
        assert_eq!(count(LogLevel::Debug) + dropped, 8000);
        assert_eq!(
            markers.map(|it| it.fields["lost_records"].parse::<u64>().unwrap()).sum::<u64>(),
            dropped
        );
    }
}

#[test]
fn the_next_logger_delivers_the_spool_with_its_old_labels() {
    let dir = tempdir().unwrap();
    let open = |version| {
        builder(dir.path())
            .label("version", version)
            .spool(dir.path().join("spool"))
            .build()
            .unwrap()
    };
    let first = open("1");
    first.log(Level::Info, "old", &[]);
    assert_eq!(first.flush(WAIT_TIMEOUT), FlushOutcome::Spooled);
    assert!(first.stats().delivery_error.unwrap().contains("--log-socket"));
    drop(first);

    let agent = FakeAgent::start(dir.path());
    let second = open("2");
    while agent.records().is_empty() {
        deliver(&second);
    }
    assert_eq!(agent.records()[0].shown_fields(), "service_name=shop version=1");
}

#[test]
fn refused_records_are_counted_and_marked_and_hold_up_nothing() {
    let dir = tempdir().unwrap();
    let agent = FakeAgent::acting(dir.path(), |number| {
        if number == 0 { AgentAction::Refuse } else { AgentAction::Store }
    });
    let logger = builder(dir.path()).build().unwrap();
    logger.log(Level::Info, "first", &[]);
    logger.flush(WAIT_TIMEOUT);
    assert_eq!(logger.stats().refused, 1);

    for text in ["second", "third"] {
        logger.log(Level::Info, text, &[]);
        deliver(&logger);
    }
    deliver(&logger);
    let mut texts = agent.texts();
    texts.sort();
    assert_eq!(
        texts,
        ["second", "strobe: 1 records were lost: they were refused as invalid", "third"]
    );
}

/// A refusal may come before the flush begins to wait.
#[test]
fn the_next_flush_reports_an_earlier_refusal_once() {
    let dir = tempdir().unwrap();
    let _agent = FakeAgent::acting(dir.path(), |_| AgentAction::Refuse);
    let logger = builder(dir.path()).build().unwrap();
    logger.log(Level::Info, "refused", &[]);
    while logger.stats().delivery_error.is_none() {
        std::thread::park_timeout(Duration::from_millis(1));
    }
    assert_eq!(logger.flush(WAIT_TIMEOUT), FlushOutcome::Incomplete);
    assert_eq!(logger.flush(WAIT_TIMEOUT), FlushOutcome::Delivered);
}

/// A spool is also empty once its damage has been skipped, which is no delivery.
#[test]
fn a_flush_reports_records_that_were_lost_in_the_spool() {
    let dir = tempdir().unwrap();
    let logger = builder(dir.path()).spool(dir.path().join("spool")).build().unwrap();
    logger.log(Level::Info, "lost", &[]);
    assert_eq!(logger.flush(WAIT_TIMEOUT), FlushOutcome::Spooled);
    std::fs::rename(dir.path().join("spool"), dir.path().join("gone")).unwrap();
    while logger.stats().damaged == 0 {
        std::thread::park_timeout(Duration::from_millis(1));
    }

    let _agent = FakeAgent::start(dir.path());
    assert_eq!(logger.flush(WAIT_TIMEOUT), FlushOutcome::Incomplete);
    deliver(&logger);
}

/// Runs that a full disk has sent to memory must not stay there and block the spool for the rest of an outage.
#[test]
fn records_reach_the_spool_when_it_can_be_written_again() {
    let dir = tempdir().unwrap();
    let spool = dir.path().join("spool");
    let open = || builder(dir.path()).spool(&spool).buffer_bytes(8 << 20).build().unwrap();
    let first = open();
    std::fs::remove_dir_all(&spool).unwrap();
    std::fs::write(&spool, "").unwrap();
    (0..3000).for_each(|number| first.log(Level::Info, format_args!("{number:500}"), &[]));
    while first.stats().delivery_error.is_none() {
        std::thread::park_timeout(Duration::from_millis(1));
    }
    assert_eq!(first.flush(Duration::from_millis(100)), FlushOutcome::Incomplete);

    std::fs::remove_file(&spool).unwrap();
    assert_eq!(first.flush(WAIT_TIMEOUT), FlushOutcome::Spooled);
    drop(first);

    let agent = FakeAgent::start(dir.path());
    let second = open();
    while agent.records().len() < 3000 {
        deliver(&second);
    }
    let mut texts = agent.texts();
    texts.sort();
    assert!(texts.iter().map(|text| text.trim().parse::<u32>().unwrap()).eq(0..3000));
}

/// The feature `broker` must not take any of them away.
#[test]
fn the_handles_have_the_auto_traits_with_any_features() {
    fn check<T: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe>() {}
    check::<Logger>();
    check::<LoggerBuilder>();
}

#[test]
fn logging_and_flushing_do_not_allocate() {
    let dir = tempdir().unwrap();
    let logger = builder(dir.path()).buffer_bytes(64 << 10).build().unwrap();
    let before = allocations::on_this_thread();
    for number in 0..5000 {
        logger.log(
            Level::Info,
            format_args!("order {number:800}"),
            &[Field::new("user", &"alice")],
        );
    }
    assert_eq!(logger.flush(Duration::from_millis(5)), FlushOutcome::Incomplete);
    assert_eq!(allocations::on_this_thread(), before);
    assert!(logger.stats().dropped > 0);
}

#[test]
fn invalid_settings_say_what_is_expected() {
    let dir = tempdir().unwrap();
    std::fs::write(dir.path().join("file"), "").unwrap();
    let valid = || builder(dir.path());
    for (builder, why) in [
        (Logger::builder(""), "service_name needs a value"),
        (valid().label("a-b", "1"), "invalid label name \"a-b\""),
        (valid().label("uid", "0"), "uid is reserved"),
        (valid().buffer_bytes(10), "expected 64 KiB to 1 GiB"),
        (valid().socket("/long".repeat(30)), "the socket /long"),
        (valid().spool(dir.path().join("file")), "cannot use the spool"),
        #[cfg(feature = "broker")]
        (Logger::builder("shop").broker("127.0.0.1:1"), "expected http://HOST:PORT"),
        #[cfg(feature = "broker")]
        (valid().key("secret"), "but no broker"),
    ] {
        assert!(!format!("{builder:?}").contains("secret"));
        let error = builder.build().unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

/// The test starts its own program again, which then logs and ends in the way that a variable names.
#[test]
#[expect(clippy::exit, reason = "that is what is tested")]
fn exit_and_panic_flush() {
    if let Ok(ending) = std::env::var("STROBE_TEST_ENDING") {
        // As with `panic = "abort"`, nothing runs after the hooks.
        let logger = Logger::builder("shop").exit_timeout(WAIT_TIMEOUT).build().unwrap();
        let hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            hook(info);
            std::process::abort();
        }));
        logger.log(Level::Info, "last words", &[]);
        assert!(ending == "exit", "it broke");
        std::process::exit(0);
    }

    for (ending, count) in [("exit", 1), ("panic", 2)] {
        let dir = tempdir().unwrap();
        // Without a flush, the process would be gone before the second attempt.
        let agent = FakeAgent::acting(dir.path(), |number| {
            if number < 3 { AgentAction::Defer } else { AgentAction::Store }
        });
        let mut child = Command::new(std::env::current_exe().unwrap());
        child
            .args(["--exact", "exit_and_panic_flush"])
            .env("STROBE_TEST_ENDING", ending)
            .current_dir(dir.path());
        child.env("STROBE_LOG_SOCKET", dir.path().join("log.sock")).output().unwrap();
        assert_eq!(
            agent.texts(),
            ["last words", "thread 'exit_and_panic_flush' panicked: it broke"][..count]
        );
    }
}

#[cfg(feature = "log")]
#[test]
fn the_log_crate_passes_its_pairs_and_target() {
    let dir = tempdir().unwrap();
    let agent = FakeAgent::start(dir.path());
    let logger = builder(dir.path()).level(Level::Warn).build().unwrap();
    logger.install().unwrap();
    log::info!("below the level");
    log::warn!(target: "orders", user = "alice", amount = 1.5; "order {} is not paid", 42);
    deliver(&logger);

    assert_eq!(log::max_level(), log::LevelFilter::Warn);
    assert_eq!(agent.texts(), ["order 42 is not paid"]);
    assert_eq!(
        agent.records()[0].shown_fields(),
        "amount=1.5 service_name=shop target=orders user=alice"
    );
}

#[cfg(feature = "tracing")]
#[test]
fn an_event_has_the_fields_of_its_spans_and_the_innermost_wins() {
    use tracing_subscriber::prelude::*;
    let dir = tempdir().unwrap();
    let agent = FakeAgent::start(dir.path());
    let logger = builder(dir.path()).build().unwrap();
    tracing::subscriber::with_default(tracing_subscriber::registry().with(logger.clone()), || {
        let outer =
            tracing::info_span!("request", user = "alice", step = 1, status = 100).entered();
        outer.record("status", 200);
        let _inner = tracing::debug_span!("pay", step = 2).entered();
        tracing::debug!("below the level");
        tracing::error!(target: "orders", ids = ?[1, 2], "order {} failed", 42);
    });
    deliver(&logger);

    assert_eq!(agent.texts(), ["order 42 failed"]);
    let expected =
        "ids=[1, 2] service_name=shop span=pay status=200 step=2 target=orders user=alice";
    assert_eq!(agent.records()[0].shown_fields(), expected);
}

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
