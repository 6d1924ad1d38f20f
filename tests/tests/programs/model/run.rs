//! Takes the steps of a plan, while another thread queries the brokers.

mod copies;
mod logs;
mod series;

use crate::model::clock::{DAY_MS, HOUR_MS, MINUTE_MS};
use crate::model::fleet::Fleet;
use crate::model::lines::{LineAnswer, LineMap};
use crate::model::plan::{Plan, Step};
use crate::model::query::{Answer, Function, Query};
use crate::model::random::Random;
use crate::model::samples::{BatchShape, SampleMap};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use strobe_test_support::few_or_all;
use strobe_tests::ledger::post_remote_write;
use strobe_tests::{pause, wait};

struct Runner<'a> {
    plan: &'a Plan,
    fleet: Fleet,
    random: Random,
    view: &'a Mutex<ReaderView>,
    /// Each broker's acknowledged requests.
    requests: Vec<Vec<Vec<u8>>>,
    /// Older samples may be left as rollups only.
    raw_from_ms: i64,
    /// Shorter than the brokers' own once Redis has the only copy of some samples.
    retention_days: i64,
    log_days: i64,
    /// For the steps of logs.
    log_random: Random,
}

/// What the reader needs to know.
#[derive(Clone, Default)]
struct ReaderView {
    model: Arc<SampleMap>,
    lines: Arc<LineMap>,
    /// The times of which no line has expired.
    line_times_ms: Range<i64>,
    /// Counts the starts and the ends of writes and of steps in time, so it is odd during one.
    write_edges: u64,
    addresses: Vec<String>,
    /// Whether a request was sent again, and so may have reached a second owner.
    has_repeats: bool,
    raw_from_ms: i64,
}

/// Panics unless all answers agree with the model.
pub(crate) fn check(name: &str, plan: &Plan) {
    println!("{name}: {:?}", plan.setup);
    let view = Mutex::new(ReaderView::default());
    let mut runner = Runner {
        plan,
        fleet: Fleet::start(name, plan.setup),
        random: Random::new(plan.seed),
        view: &view,
        requests: vec![Vec::new(); plan.setup.brokers],
        raw_from_ms: 0,
        retention_days: plan.setup.retention_days,
        log_days: 30,
        log_random: Random::new(plan.seed),
    };
    runner.publish();

    // Relaxed: the flag carries no data.
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| read_until(&is_over, &view, plan.seed));
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            for step in plan.steps.iter().take_while(|_| !reader.is_finished()) {
                println!("{name}: {step:?} at {}", runner.fleet.clock.now_ms());
                runner.take(*step);
                runner.publish();
                runner.check_every_broker();
                runner.check_lines();
                runner.fleet.await_voters();
            }
        }));
        is_over.store(true, Ordering::Relaxed);

        let read = reader.join();
        match outcome.and(read) {
            Ok(compared) => assert!(compared > 0, "the reader compared no answer"),
            Err(panic) => {
                println!("{}", runner.fleet.log_tails());
                resume_unwind(panic);
            }
        }
    });
}

impl Runner<'_> {
    fn take(&mut self, step: Step) {
        let random = match step {
            Step::Configure { .. }
            | Step::RestoreCluster
            | Step::JoinAfterDeletion
            | Step::WrongClock { .. }
            | Step::Logs(_) => &mut self.log_random,
            _ => &mut self.random,
        };
        let at = random.index(self.plan.setup.brokers);

        match step {
            Step::Disk(fault) => self.break_disk(fault, at),
            Step::Logs(step) => self.take_log_step(step, at),
            Step::Configure { log_days } => self.configure(log_days),
            Step::RestoreCluster => {
                self.fleet.restore_cluster();
                for at in 1..self.plan.setup.brokers {
                    self.check_whole_or_warned(0);
                    self.fleet.join(at, 0);
                }
            }
            Step::JoinAfterDeletion => self.join_after_deletion(at),
            Step::WrongClock { with_restart } => self.fleet.set_wrong_clock(with_restart),
            Step::Write { age_ms } => {
                (0..self.requests.len()).for_each(|at| self.write(at, age_ms));
            }
            Step::WriteWide => self.write_wide(at),
            Step::Resend => self.resend(at),
            Step::Advance(by_ms) => {
                self.expect_expiry(by_ms);

                // Redis' keys age a moment before the brokers' clock moves, which no real time does.
                self.view.lock().unwrap().write_edges += 1;
                self.fleet.advance(by_ms);
                self.view.lock().unwrap().write_edges += 1;
            }
            Step::Rest => self.fleet.rest(),
            Step::Terminate => self.fleet.terminate(at),
            Step::Kill => self.fleet.kill(at),
            Step::Restore { after_ms } => {
                self.expect_expiry(after_ms);
                self.fleet.restore(after_ms);
            }
            Step::Drain => {
                self.fleet.begin_drain(at);
                self.finish_drain(at);
                self.fleet.join(at, self.fleet.next(at));
            }
            Step::Replace => {
                // Without a partner, only sealed samples are promised to outlive the disk, and no lines.
                self.delete(at, "kind=");
                self.fleet.advance(11 * MINUTE_MS);
                if self.plan.setup.brokers > 1 {
                    self.write(at, 0);
                }
                self.fleet.rest();
                self.retention_days = REDIS_RETENTION_DAYS;
                self.expect_expiry(0);
                self.fleet.replace(at);
                self.requests[at].clear();
            }
        }
    }

    /// Writes a series that continues and one that ends, both at times that earlier requests may span.
    fn write(&mut self, at: usize, age_ms: i64) {
        let shape = BatchShape {
            metric: "narrow",
            instances: vec!["steady".to_owned(), format!("pod-{}", self.random.below(1_000_000))],
            series_per_instance: 2,
            last_ms: self.fleet.clock.now_ms() - age_ms - self.random.below(MINUTE_MS),
            interval_ms: self.random.pick(&[1_000, 15_000, 15_000, 7 * MINUTE_MS]),
            count: 200,
        };
        self.send(at, &shape);
    }

    fn write_wide(&mut self, at: usize) {
        let shape = BatchShape {
            metric: "wide",
            instances: (0..300).map(|number| format!("host-{number}")).collect(),
            series_per_instance: 2,
            last_ms: self.fleet.clock.now_ms(),
            interval_ms: 15_000,
            count: 3,
        };
        self.send(at, &shape);
    }

    fn send(&mut self, at: usize, shape: &BatchShape) {
        let mut model = SampleMap::clone(&self.view.lock().unwrap().model);
        let batch = model.new_batch(shape, &mut self.random);
        let body = batch.to_remote_write();
        model.add(&batch);

        self.view.lock().unwrap().write_edges += 1;
        if post_remote_write(&self.fleet.brokers[at].http, &body).unwrap_or(0) != 204 {
            self.view.lock().unwrap().has_repeats = true;
            assert_eq!(self.fleet.write(at, &body), 204);
        }
        let mut view = self.view.lock().unwrap();
        view.model = Arc::new(model);
        view.write_edges += 1;
        self.requests[at].push(body);
    }

    /// A broker may accept or refuse a repeated request, but no answer may change without a warning.
    fn resend(&mut self, at: usize) {
        if !self.requests[at].is_empty() {
            let earlier = self.random.index(self.requests[at].len());
            self.view.lock().unwrap().has_repeats = true;
            self.fleet.write(at, &self.requests[at][earlier]);
        }
    }

    /// Tells the reader, before it happens, that samples beyond the retention may go.
    fn expect_expiry(&mut self, after_ms: i64) {
        // The margin covers the time that a step takes, and windows that are rounded to hours.
        let kept_ms = self.retention_days * DAY_MS - 2 * HOUR_MS;
        self.raw_from_ms = self.raw_from_ms.max(self.fleet.clock.now_ms() + after_ms - kept_ms);
        let mut view = self.view.lock().unwrap();
        view.raw_from_ms = self.raw_from_ms;

        let then_ms = self.fleet.clock.now_ms() + after_ms;
        let from_ms = then_ms - self.log_days * DAY_MS + HOUR_MS;
        view.line_times_ms = from_ms..then_ms + DAY_MS;
    }

    fn publish(&mut self) {
        self.expect_expiry(0);
        let addresses = self.fleet.brokers.iter().map(|broker| broker.http.clone());
        self.view.lock().unwrap().addresses = addresses.collect();
    }

    /// Asks one broker once, where it may well lack data.
    fn check_whole_or_warned(&self, at: usize) {
        let (view, address) = (self.view.lock().unwrap().clone(), &self.fleet.brokers[at].http);
        for query in Query::covering(self.fleet.clock.now_ms(), self.raw_from_ms) {
            if let Some(answer) = query.ask(address).filter(|it| it.warnings.is_empty()) {
                compare(&query, &answer, &view.model, address);
            }
        }
        if let Some(answer) =
            LineAnswer::ask(address, &view.line_times_ms).filter(|it| it.warnings.is_empty())
        {
            view.lines.compare(&answer, &view.line_times_ms, address);
        }
    }

    /// Waits for an answer without warnings from each broker, and compares it.
    fn check_every_broker(&self) {
        let view = self.view.lock().unwrap().clone();
        for address in &view.addresses {
            for query in Query::covering(self.fleet.clock.now_ms(), self.raw_from_ms) {
                let mut last_warnings = Vec::new();
                wait(&format!("{query:?} at {address} is answered in full"), || {
                    let Some(mut answer) = query.ask(address) else { return false };

                    // This warning stays for good. It excuses only a count or sum that has a repeated sample in it.
                    let is_overlap = |text: &mut String| {
                        self.plan.setup.brokers > 1 && text.contains("sent to both")
                    };
                    let may_repeat =
                        answer.warnings.extract_if(.., is_overlap).count() > 0 && view.has_repeats;
                    if answer.warnings.is_empty() && may_repeat {
                        let lacks_none = query.function == Function::Count
                            && answer.values.covers(&query.evaluate(&view.model));
                        assert!(
                            lacks_none || query.function == Function::Sum,
                            "{address} lacks samples: {query:?}"
                        );
                    } else if answer.warnings.is_empty() {
                        compare(&query, &answer, &view.model, address);
                    } else if answer.warnings != last_warnings {
                        println!("{address} warns: {:?}", answer.warnings);
                    }
                    last_warnings = answer.warnings;
                    last_warnings.is_empty()
                });
            }
        }
    }
}

/// Runs random queries. Returns how many answers it has compared.
fn read_until(is_over: &AtomicBool, view: &Mutex<ReaderView>, seed: u64) -> usize {
    let mut random = Random::new(!seed);
    let mut compared = 0;

    while !is_over.load(Ordering::Relaxed) {
        pause(few_or_all(25, 5));
        if random.below(4) == 0 {
            compared += logs::read_once(view, &mut random);
        }

        let before = view.lock().unwrap().clone();
        let Some(query) = Query::random(&before.model, &mut random) else { continue };
        let address = &before.addresses[random.index(before.addresses.len())];
        let Some(answer) = query.ask(address) else { continue };

        // A write that overlaps the query may be in the answer or not. Among rollups, an instant selector
        // finds an estimate, and `changes` a lower bound.
        let after = view.lock().unwrap().clone();
        let overlaps_write = before.write_edges % 2 == 1 || before.write_edges != after.write_edges;
        let is_coarse =
            answer.is_approximate && matches!(query.function, Function::Series | Function::Changes);
        if answer.warnings.is_empty() && !overlaps_write && !is_coarse {
            compare(&query, &answer, &before.model, address);
            compared += 1;
        }
    }
    compared
}

fn compare(query: &Query, answer: &Answer, model: &SampleMap, address: &str) {
    let expected = query.evaluate(model);
    assert!(
        answer.values == expected,
        "{address} answers {} wrongly, without a warning ({query:?}): {}",
        query.text(),
        answer.values.describe_difference(&expected),
    );
}

const REDIS_RETENTION_DAYS: i64 = 7;
