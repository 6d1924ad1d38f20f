//! Reads the maps into the text that agents get. Each line is `KIND NUMBER COUNTER,COUNTER,… NAME`:
//!
//! | kind | counters | name |
//! |---|---|---|
//! | `self` | overflows of tasks, cgroups, pairs, disks, untimed, paths, recursion; cost of probes, of the process; detaches | |
//! | `host` | `struct histogram` of the waits | |
//! | `cgroup` | `struct cgroup_counters`, from `waits` on | its path |
//! | `disk` | `struct histogram` | operation and disk |
//! | `pair` | the wait | the numbers of the victim's and the culprit's lines |
//!
//! Before them comes `strobe-kernel VERSION IS_ATTACHED CPUS`, and after them `end`. Times are in nanoseconds.
//! The counters under a number begin at 0 and only grow, modulo 2^64. So any number of agents can read at their own pace.
//! They ignore unknown kinds and further counters; any other change needs a new version.

use crate::pairs::TopPairs;
use crate::probes::{DISK_KEY_WORDS, Probes};
use crate::tables::{EntryTable, LineNumbers};
use std::io;
use std::time::Duration;

/// Makes reports, and keeps the last.
#[derive(Debug)]
pub(crate) struct Reporter {
    pub(crate) text: String,
    numbers: LineNumbers,
    self_line: u64,
    host_line: u64,
    cgroups: EntryTable<[u64; 1]>,
    disks: EntryTable<[u64; DISK_KEY_WORDS]>,
    pairs: TopPairs,
    /// How often a cgroup that had run was left out for lack of its path.
    unnamed: u64,
}

/// What a report says of this process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProcessStatus {
    pub(crate) cpus: usize,
    pub(crate) cpu_time: Duration,
    pub(crate) detaches: u64,
}

impl Reporter {
    /// `now` is the time since the host's boot.
    pub(crate) fn new(now: Duration) -> Self {
        let mut numbers = LineNumbers(nanoseconds(now));
        Self {
            text: String::new(),
            self_line: numbers.take(),
            host_line: numbers.take(),
            numbers,
            cgroups: EntryTable::default(),
            disks: EntryTable::default(),
            pairs: TopPairs::default(),
            unnamed: 0,
        }
    }

    /// Takes the paths of new cgroups, which makes room for more.
    pub(crate) fn collect_paths(&mut self, probes: &Probes, now: Duration) -> io::Result<()> {
        probes.new_paths.drain(|key, names| {
            self.cgroups.entry(key, &mut self.numbers, now).name = Some(decode_path(names).into());
        })
    }

    /// Replaces the text.
    pub(crate) fn read(
        &mut self,
        probes: &Probes,
        status: ProcessStatus,
        now: Duration,
    ) -> io::Result<()> {
        self.text.clear();
        self.text +=
            &format!("strobe-kernel 1 {} {}\n", u8::from(probes.is_attached()), status.cpus);

        // Pairs come first, so that the cgroups' counters include all of their waiting.
        probes
            .pairs
            .drain(|key, [waited_ns]| self.pairs.add(key, *waited_ns, &mut self.numbers))?;
        self.read_cgroups(probes, now)?;
        self.write_pairs();
        self.read_disks(probes, now)?;

        let totals = probes.totals()?;
        let recursions = probes.recursion_misses().unwrap_or(0);
        let own = [
            self.unnamed,
            recursions,
            totals.cost_ns,
            nanoseconds(status.cpu_time),
            status.detaches,
        ];
        write_line(&mut self.text, "self", self.self_line, &[totals.overflows, own].concat(), "");
        write_line(&mut self.text, "host", self.host_line, &totals.waits, "");
        self.text += "end\n";
        Ok(())
    }

    fn read_cgroups(&mut self, probes: &Probes, now: Duration) -> io::Result<()> {
        self.collect_paths(probes, now)?;
        probes.cgroups.for_each(|key, [naming_due_ns, counters @ ..]| {
            let entry = self.cgroups.entry(key, &mut self.numbers, now);
            let has_changed = entry.update(counters, now);
            match &entry.name {
                Some(path) => write_line(&mut self.text, "cgroup", entry.line, counters, path),
                // A path that was noted a moment ago is only late.
                None => self.unnamed += u64::from(has_changed && *naming_due_ns != u64::MAX),
            }
        })?;
        self.cgroups
            .evict(probes.cgroups.capacity, now)
            .into_iter()
            .try_for_each(|key| probes.cgroups.remove(key))
    }

    fn write_pairs(&mut self) {
        self.pairs.trim();
        self.pairs.0.retain(|keys, pair| {
            let [Some(victim), Some(culprit)] = keys.map(|key| self.cgroups.line([key])) else {
                return false;
            };
            write_line(
                &mut self.text,
                "pair",
                pair.line,
                &[pair.waited_ns],
                &format!("{victim} {culprit}"),
            );
            true
        });
    }

    fn read_disks(&mut self, probes: &Probes, now: Duration) -> io::Result<()> {
        probes.disks.for_each(|key, counters| {
            let entry = self.disks.entry(key, &mut self.numbers, now);
            entry.update(counters, now);
            let name = entry.name.get_or_insert_with(|| decode_disk(key).into());
            write_line(&mut self.text, "disk", entry.line, counters, name);
        })?;
        self.disks
            .evict(probes.disks.capacity, now)
            .into_iter()
            .try_for_each(|key| probes.disks.remove(key))
    }
}

fn write_line(text: &mut String, kind: &str, number: u64, counters: &[u64], name: &str) {
    let mut digits = itoa::Buffer::new();
    text.extend([kind, " ", digits.format(number)]);
    for (index, counter) in counters.iter().enumerate() {
        text.push(if index == 0 { ' ' } else { ',' });
        text.push_str(digits.format(*counter));
    }
    text.extend([" ", name, "\n"]);
}

fn decode_path(words: &[u64]) -> String {
    let mut names = decode_names(words);
    names.reverse();
    format!("/{}", names.join("/"))
}

fn decode_disk([operation, name @ ..]: [u64; DISK_KEY_WORDS]) -> String {
    format!("{} {}", OPERATIONS[(operation % 4) as usize], decode_names(&name).concat())
}

/// Returns the zero-terminated strings up to the first empty one.
fn decode_names(words: &[u64]) -> Vec<String> {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    let names = bytes.split(|byte| *byte == 0).take_while(|name| !name.is_empty());

    // Users name their cgroups, and must not be able to begin a line.
    names.map(|name| String::from_utf8_lossy(name).replace('\n', " ")).collect()
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// In the order of `enum operation`.
const OPERATIONS: [&str; 4] = ["read", "write", "flush", "discard"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_one_line_from_the_root_down() {
        let path = |bytes: [&[u8; 8]; 2]| decode_path(&bytes.map(|word| u64::from_le_bytes(*word)));
        assert_eq!(path([b"a\nb\xff\0lxc", b"\0\0stale\0"]), "/lxc/a b\u{fffd}");
        assert_eq!(path([b"\0stale\0\0", &[0; 8]]), "/");
    }
}
