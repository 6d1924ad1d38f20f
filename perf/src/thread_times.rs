//! The CPU time of each thread of a broker. The busiest one that exists only once limits ingest on any machine.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::{fs, io};

/// Times by thread id. A thread that has ended is not counted.
#[derive(Clone, Debug, Default)]
pub(crate) struct ThreadTimes(BTreeMap<String, ThreadTime>);

#[derive(Clone, Debug)]
struct ThreadTime {
    /// Without the number that a thread of a pool has.
    name: String,
    cpu_ns: u64,
}

impl ThreadTimes {
    pub(crate) fn read(pid: u32) -> io::Result<Self> {
        let read = |task: fs::DirEntry| {
            // It may end between the listing and this.
            let [name, stat] =
                ["comm", "schedstat"].map(|file| fs::read_to_string(task.path().join(file)).ok());
            let name = name?.trim_end_matches(|last: char| !last.is_alphabetic()).to_owned();
            let cpu_ns = stat?.split(' ').next()?.parse().ok()?;
            Some((task.file_name().into_string().ok()?, ThreadTime { name, cpu_ns }))
        };
        Ok(Self(fs::read_dir(format!("/proc/{pid}/task"))?.flatten().filter_map(read).collect()))
    }

    pub(crate) fn since(mut self, before: &Self) -> Self {
        for (id, thread) in &mut self.0 {
            thread.cpu_ns =
                thread.cpu_ns.saturating_sub(before.0.get(id).map_or(0, |earlier| earlier.cpu_ns));
        }
        self
    }

    /// Returns the time of the threads whose names begin with `prefix`.
    pub(crate) fn cpu_ns_of(&self, prefix: &str) -> u64 {
        self.0
            .values()
            .filter(|thread| thread.name.starts_with(prefix))
            .map(|thread| thread.cpu_ns)
            .sum()
    }

    /// Adds the figures to a result, and returns the cells that [`THREAD_HEADINGS`] name.
    pub(crate) fn report(&self, samples: f64, result: &mut Value) -> [String; 2] {
        let mut pools: BTreeMap<&str, Vec<f64>> = BTreeMap::new();
        for thread in self.0.values() {
            pools.entry(&thread.name).or_default().push(thread.cpu_ns as f64 / 1e3 / samples);
        }
        let total_us: f64 = pools.values().flatten().sum();
        let mut shares = Vec::from_iter(
            pools.iter().map(|(name, pool)| (*name, 100.0 * pool.iter().sum::<f64>() / total_us)),
        );
        shares.retain(|(_, percent)| *percent >= 1.0);
        shares.sort_by(|(_, left), (_, right)| right.total_cmp(left));

        let single = shares.iter().find(|(name, _)| pools[name].len() == 1);
        let (name, cpu_us) = single.map_or(("none", 0.0), |(name, _)| (name, pools[name][0]));
        result["thread_percent"] = shares.iter().copied().collect();
        result["single_thread"] = json!({ "name": name, "cpu_us": cpu_us });

        let shares =
            Vec::from_iter(shares.iter().map(|(name, percent)| format!("{name} {percent:.0}")));
        [shares.join(", "), format!("{cpu_us:.3} ({name})")]
    }
}

pub(crate) const THREAD_HEADINGS: [&str; 2] =
    ["threads, % of the CPU time", "busiest thread outside a pool, µs a sample"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_is_summed_and_is_no_ceiling() {
        let times = |cpu_ns: [u64; 3]| {
            let threads = ["writer", "worker", "worker"].into_iter().zip(cpu_ns).enumerate();
            ThreadTimes(
                threads
                    .map(|(id, (name, cpu_ns))| {
                        (id.to_string(), ThreadTime { name: name.into(), cpu_ns })
                    })
                    .collect(),
            )
        };
        let cells =
            times([9000, 4000, 4000]).since(&times([7000, 0, 0])).report(4.0, &mut json!({}));
        assert_eq!(cells, ["worker 80, writer 20", "0.500 (writer)"]);
    }
}
