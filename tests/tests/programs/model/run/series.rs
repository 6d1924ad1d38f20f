//! The step in which a broker with samples meets a cluster's deletion of series.

use super::Runner;
use crate::model::clock::HOUR_MS;
use crate::model::samples::{BatchShape, SampleMap};
use std::sync::Arc;
use strobe_tests::wait;

impl Runner<'_> {
    pub(super) fn join_after_deletion(&mut self, at: usize) {
        let other = self.fleet.next(at);
        self.fleet.begin_drain(at);
        self.finish_drain(at);

        let instance = format!("joiner-{}", self.log_random.below(1_000_000));
        let mut store = |broker, metric| {
            let shape = BatchShape {
                metric,
                instances: vec![instance.clone()],
                series_per_instance: 2,
                last_ms: self.fleet.clock.now_ms() - HOUR_MS,
                interval_ms: 15_000,
                count: 50,
            };
            let batch = SampleMap::default().new_batch(&shape, &mut self.log_random);
            assert_eq!(self.fleet.write(broker, &batch.to_remote_write()), 204);
            batch
        };
        store(other, "doomed");
        let own = store(at, "narrow");
        self.fleet
            .command(other, &["series", "delete", &format!("{{instance='{instance}'}}"), "--yes"]);

        self.change_lines(|runner, _| {
            wait("the broker has joined", || {
                let Err(why) = runner.fleet.try_join(at, other) else { return true };
                println!("{why}");
                drop(runner.fleet.try_command(other, &["series", "clean"]));
                false
            });
            runner.fleet.await_voters();
            runner.fleet.rest();
            Arc::make_mut(&mut runner.view.lock().unwrap().model).add(&own);
        });
    }
}
