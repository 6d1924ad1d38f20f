//! The steps and checks that concern logs.

use super::{ReaderView, Runner};
use crate::model::clock::{DAY_MS, HOUR_MS, MINUTE_MS};
use crate::model::lines::{KINDS, LineAnswer, LineMap, SELECTOR};
use crate::model::plan::LogStep;
use crate::model::random::Random;
use std::fs;
use std::sync::{Arc, Mutex};
use strobe_tests::wait;

impl Runner<'_> {
    pub(super) fn take_log_step(&mut self, step: LogStep, at: usize) {
        let kind = format!("kind={}", self.log_random.below(KINDS));
        match step {
            LogStep::Push { age_ms } => {
                for at in 0..self.plan.setup.brokers {
                    self.change_lines(|runner, lines| {
                        lines
                            .0
                            .extend(runner.push(at, age_ms.min((runner.log_days - 1) * DAY_MS)).0);
                    });
                }
            }
            LogStep::PushEverywhere => self.change_lines(|runner, lines| {
                let batch = runner.push(at, 0);
                for broker in &runner.fleet.brokers {
                    wait("a push is stored", || batch.push(&broker.http) == 204);
                }
                lines.0.extend(batch.0);
            }),
            LogStep::Delete => self.delete(at, &kind),
            LogStep::JoinWithHistory => self.join_with_history(at),
            LogStep::DrainUnreadable => self.drain_unreadable(at, &kind),
        }
    }

    pub(super) fn configure(&mut self, log_days: i64) {
        self.change_lines(|runner, lines| {
            // Lines that have expired may or may not come back with a longer retention, so they are deleted.
            let end_s = runner.view.lock().unwrap().line_times_ms.start / 1000 + 1;
            runner.fleet.command(
                0,
                &[
                    "logs",
                    "delete",
                    SELECTOR,
                    "--from",
                    "900d",
                    "--to",
                    &end_s.to_string(),
                    "--yes",
                ],
            );
            lines.0.retain(|_, ms| *ms >= end_s * 1000);

            runner.log_days = log_days;
            runner.expect_expiry(0);
            runner.fleet.configure(log_days);
        });
    }

    pub(super) fn delete(&mut self, at: usize, text: &str) {
        self.change_lines(|runner, lines| {
            runner.request_deletion(at, text);
            lines.0.retain(|line, _| !line.contains(text));
        });
    }

    /// Waits until the broker has left, and starts an empty one in its place.
    pub(super) fn finish_drain(&mut self, at: usize) {
        wait("the drained broker has left", || self.fleet.has_left(at));
        self.requests[at].clear();

        // A service manager may start it again. What it acknowledges then must not be lost either.
        self.change_lines(|runner, lines| {
            runner.fleet.kill(at);
            let batch = runner.new_lines(0);
            if batch.push(&runner.fleet.brokers[at].http) == 204 {
                lines.0.extend(batch.0);
            }
            runner.fleet.lose(at);
        });
        self.fleet.launch(at);
    }

    /// Waits until each broker answers without warnings and has let old lines expire, and compares its answer.
    pub(super) fn check_lines(&self) {
        let ReaderView { lines, line_times_ms, addresses, .. } = self.view.lock().unwrap().clone();
        let expired_ms = line_times_ms.start - 500 * DAY_MS..line_times_ms.start - 2 * HOUR_MS;
        for address in &addresses {
            wait(&format!("{address} answers for all lines"), || {
                let answer =
                    LineAnswer::ask(address, &line_times_ms).filter(|it| it.warnings.is_empty());
                answer.inspect(|answer| lines.compare(answer, &line_times_ms, address)).is_some()
            });
            wait(&format!("old lines expire at {address}"), || {
                LineAnswer::ask(address, &expired_ms).is_some_and(|answer| answer.texts.is_empty())
            });
        }
    }

    fn join_with_history(&mut self, at: usize) {
        self.fleet.begin_drain(at);
        self.finish_drain(at);
        self.push(at, HOUR_MS);
        self.request_deletion(at, "kind=");
        let own = self.push(at, 2 * DAY_MS);

        self.change_lines(|runner, lines| {
            let other = runner.fleet.next(at);
            runner.fleet.join(at, other);
            runner.fleet.await_voters();
            lines.0.extend(own.0);

            // A broker fetches the others' deletions soon after it starts.
            runner.fleet.terminate(other);
            runner.fleet.rest();
        });
    }

    fn drain_unreadable(&mut self, at: usize, kind: &str) {
        self.change_lines(|runner, lines| lines.0.extend(runner.push(at, 0).0));
        self.fleet.command(at, &["logs", "compact"]);
        let segments = format!("{}/logs/segments", self.fleet.brokers[at].dir);

        // A link to itself cannot be opened, even by root.
        let files: Vec<_> = fs::read_dir(&segments).unwrap().map(|it| it.unwrap().path()).collect();
        for file in &files {
            fs::hard_link(file, file.with_extension("away")).unwrap();
            std::os::unix::fs::symlink(file, file.with_extension("loop")).unwrap();
            fs::rename(file.with_extension("loop"), file).unwrap();
        }

        self.fleet.begin_drain(at);
        wait("the drain stops or ends", || {
            self.fleet.has_left(at) || self.fleet.findings(at).contains("logs cannot be read")
        });
        self.delete(self.fleet.next(at), kind);
        for file in &files {
            fs::rename(file.with_extension("away"), file).unwrap();
        }
        self.finish_drain(at);
        self.fleet.join(at, self.fleet.next(at));
    }

    fn new_lines(&mut self, age_ms: i64) -> LineMap {
        let batch = self.log_random.below(i64::MAX).unsigned_abs();
        LineMap::batch(batch, self.fleet.clock.now_ms() - age_ms - MINUTE_MS)
    }

    fn push(&mut self, at: usize, age_ms: i64) -> LineMap {
        let batch = self.new_lines(age_ms);
        wait("a push is stored", || batch.push(&self.fleet.brokers[at].http) == 204);
        batch
    }

    fn request_deletion(&self, at: usize, text: &str) {
        let query = format!("{SELECTOR} |= {text:?}");
        self.fleet.command(at, &["logs", "delete", &query, "--from", "900d", "--yes"]);
    }

    /// Changes the brokers and the model, while the reader compares nothing.
    pub(super) fn change_lines(&mut self, change: impl FnOnce(&mut Self, &mut LineMap)) {
        let mut lines = LineMap::clone(&self.view.lock().unwrap().lines);
        self.view.lock().unwrap().write_edges += 1;
        change(self, &mut lines);

        let mut view = self.view.lock().unwrap();
        view.lines = Arc::new(lines);
        view.write_edges += 1;
    }
}

/// Asks a random broker for all lines. Returns how many answers it has compared.
pub(super) fn read_once(view: &Mutex<ReaderView>, random: &mut Random) -> usize {
    let before = view.lock().unwrap().clone();
    let address = &before.addresses[random.index(before.addresses.len())];
    let answer = LineAnswer::ask(address, &before.line_times_ms);

    let after = view.lock().unwrap().clone();
    let is_settled = before.write_edges.is_multiple_of(2)
        && before.write_edges == after.write_edges
        && before.line_times_ms == after.line_times_ms;
    let Some(answer) = answer.filter(|it| is_settled && it.warnings.is_empty()) else { return 0 };
    before.lines.compare(&answer, &before.line_times_ms, address);
    1
}
