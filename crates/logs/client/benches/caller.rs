//! What one formatted record costs the thread that logs it, beside `tracing-appender`'s non-blocking writer.
//!
//! ```sh
//! cargo bench --package strobe-log --features tracing --bench caller
//! ```
//!
//! The contenders take turns with bursts that fit their buffers, and each burst is delivered before the next, so no
//! record is dropped. Their other ends discard what they get. The time is the calling thread's CPU time.

#![expect(clippy::unwrap_used, clippy::print_stdout, reason = "it is a program for a terminal")]

#[path = "../tests/delivery/allocations.rs"]
#[expect(unsafe_code, reason = "it is an allocator")]
mod allocations;

use std::hint::black_box;
use std::io::{self, Read, Write};
use std::os::unix::net::UnixListener;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use strobe_log::{Field, FlushOutcome, Level, Logger};
use tracing::Dispatch;
use tracing_subscriber::prelude::*;

struct Contender<'a> {
    name: &'static str,
    dispatch: Dispatch,
    log: &'a dyn Fn(u32),
    wait_for_delivery: &'a dyn Fn(),
}

struct BurstCost {
    ns: u64,
    allocations: u64,
}

/// Discards lines, and reports each burst's last one.
struct DiscardingWriter {
    lines: u32,
    bursts: Sender<()>,
}

fn main() {
    let dir = tempfile::tempdir().unwrap();
    let listener = UnixListener::bind(dir.path().join("log.sock")).unwrap();
    std::thread::spawn(move || discard_requests(&listener));
    let logger = Logger::builder("bench").socket(dir.path().join("log.sock")).build().unwrap();
    logger.install().unwrap();
    let flush = || assert_eq!(logger.flush(Duration::from_secs(60)), FlushOutcome::Delivered);

    let (bursts, written) = channel();
    let (writer, _guard) = tracing_appender::non_blocking(DiscardingWriter { lines: 0, bursts });
    let peer = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(writer);
    let event = |order: u32| {
        tracing::info!(user = "alice", status = 200, "order {order} was paid in {} ms", order % 97);
    };

    compare(&[
        Contender {
            name: "tracing-appender, non-blocking",
            dispatch: tracing_subscriber::registry().with(peer).into(),
            log: &event,
            wait_for_delivery: &|| written.recv().unwrap(),
        },
        Contender {
            name: "strobe-log, `tracing`",
            dispatch: tracing_subscriber::registry().with(logger.clone()).into(),
            log: &event,
            wait_for_delivery: &flush,
        },
        Contender {
            name: "strobe-log, `log`",
            dispatch: Dispatch::none(),
            log: &|order| log::info!(user = "alice", status = 200; "order {order} was paid in {} ms", order % 97),
            wait_for_delivery: &flush,
        },
        Contender {
            name: "strobe-log, `Logger::log`",
            dispatch: Dispatch::none(),
            log: &|order| {
                let fields = [Field::new("user", &"alice"), Field::new("status", &200)];
                logger.log(
                    Level::Info,
                    format_args!("order {order} was paid in {} ms", order % 97),
                    &fields,
                );
            },
            wait_for_delivery: &flush,
        },
    ]);
    assert_eq!(logger.stats().dropped, 0);
}

/// Prints a table, with ratios to the first contender.
fn compare(contenders: &[Contender<'_>; 4]) {
    let rounds = Vec::from_iter((0..ROUNDS).map(|_| contenders.each_ref().map(Contender::burst)));
    let median = |index: usize, figure: fn(&BurstCost) -> u64| {
        let mut all = Vec::from_iter(rounds.iter().map(|round| figure(&round[index])));
        all.sort_unstable();
        all[all.len() / 2] as f64 / f64::from(BURST)
    };

    println!(
        "| median of {ROUNDS} bursts of {BURST} | ns a record | ratio | allocations a record |\n|---|---|---|---|"
    );
    for (index, Contender { name, .. }) in contenders.iter().enumerate() {
        let ns = median(index, |cost| cost.ns);
        let ratio = ns / median(0, |cost| cost.ns);
        println!(
            "| {name} | {ns:.0} | {ratio:.2} | {:.2} |",
            median(index, |cost| cost.allocations)
        );
    }
}

impl Contender<'_> {
    fn burst(&self) -> BurstCost {
        let _subscriber = tracing::dispatcher::set_default(&self.dispatch);
        let allocations = allocations::on_this_thread();
        let start_ns = thread_cpu_ns();
        (0..BURST).for_each(|order| (self.log)(black_box(order)));
        let cost = BurstCost {
            ns: thread_cpu_ns() - start_ns,
            allocations: allocations::on_this_thread() - allocations,
        };

        (self.wait_for_delivery)();
        cost
    }
}

impl Write for DiscardingWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.lines += 1;
        if self.lines.is_multiple_of(BURST) {
            self.bursts.send(()).unwrap();
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn discard_requests(listener: &UnixListener) {
    for mut stream in listener.incoming().flatten() {
        let mut header = [[0; 4]; 2];
        stream.read_exact(header.as_flattened_mut()).unwrap();
        io::copy(&mut (&stream).take(u32::from_le_bytes(header[1]).into()), &mut io::sink())
            .unwrap();
        stream.write_all(&[0, 0]).unwrap();
    }
}

#[expect(unsafe_code, reason = "the standard library has no such clock")]
fn thread_cpu_ns() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is to a value on this stack.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    u64::try_from(time.tv_sec * 1_000_000_000 + time.tv_nsec).unwrap()
}

const ROUNDS: usize = 101;
const BURST: u32 = 10_000;
