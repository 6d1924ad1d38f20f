//! Released functions, each in terms of the one that is to be used instead.

use crate::check::{CheckSchedule, HealthCheck};

impl CheckSchedule {
    /// The same as `take_due`, with a tuple for the struct.
    #[deprecated = "use `take_due`"]
    pub fn due(&mut self, now_ms: u64, most: usize) -> Vec<(String, HealthCheck)> {
        self.take_due(now_ms, most).into_iter().map(|due| (due.name, due.check)).collect()
    }
}
