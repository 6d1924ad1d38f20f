//! A real systemd-journald, in namespaces of its own: the flush, rotation and vacuuming.

use super::*;
use crate::logs::record_sink::{RunningInput, wait_until};
use nix::sys::signal::Signal;
use std::fs;
use std::io::Write;
use std::ops::Range;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Stdio;
use strobe_test_support::Process;
use strobe_test_support::TestDir;

struct Journald {
    process: Process,
    dir: TestDir,
    runtime: PathBuf,
    persistent: PathBuf,
}

impl Journald {
    /// Its `/run` and `/var/log` are in the test's directory. It begins with a runtime journal.
    fn start() -> Self {
        let dir = TestDir::in_memory("journald");
        for name in ["run/systemd/journald.conf.d", "run/log/journal", "var/log"] {
            fs::create_dir_all(dir.join(name)).unwrap();
        }
        let settings = "[Journal]\nStorage=auto\nReadKMsg=no\nAudit=no\nRateLimitBurst=0\nForwardToWall=no\n\
                        ForwardToSyslog=no\nRuntimeMaxFileSize=512K\nSystemMaxFileSize=512K\n";
        fs::write(dir.join("run/systemd/journald.conf.d/zz-test.conf"), settings).unwrap();
        fs::write(dir.join("machine-id"), format!("{:032x}\n", 1)).unwrap();

        let script = "mount --bind run /run && mount --bind var/log /var/log && mount --bind machine-id /etc/machine-id \
                      && { ! test -e /dev/kmsg || mount --bind /dev/null /dev/kmsg; } && exec /lib/systemd/systemd-journald";
        let mut command = Command::new("unshare");
        command.args(["-Urmn", "sh", "-c", script]).current_dir(&*dir).stdin(Stdio::null());
        let process = Process::spawn(&mut command);
        Self {
            process,
            runtime: dir.join("run/log/journal"),
            persistent: dir.join("var/log/journal"),
            dir,
        }
    }

    /// Writes lines as a service does. Those that journald reads at once have the same time.
    fn write(&self, numbers: Range<usize>) {
        let mut stream = None;
        wait_until(|| {
            stream = UnixStream::connect(self.dir.join("run/systemd/journal/stdout")).ok();
            stream.is_some()
        });
        let last = format!("line {}\n", numbers.end - 1);
        let lines: String = numbers.map(|number| format!("line {number}\n")).collect();
        stream.unwrap().write_all(format!("test\n\n6\n0\n0\n0\n0\n{lines}").as_bytes()).unwrap();
        wait_until(|| self.shown().contains(&last));
    }

    fn flush(&self) {
        fs::create_dir(&self.persistent).unwrap();
        self.signal(Signal::SIGUSR1);
        wait_until(|| self.dir.join("run/systemd/journal/flushed").exists());
    }

    fn rotate(&self) {
        let before = self.archives().len();
        self.signal(Signal::SIGUSR2);
        wait_until(|| self.archives().len() > before);
    }

    fn archives(&self) -> Vec<PathBuf> {
        let paths = fs::read_dir(self.persistent.join(format!("{:032x}", 1)))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let mut archives: Vec<_> =
            paths.filter(|path| path.to_str().unwrap().contains("system@")).collect();
        archives.sort();
        archives
    }

    fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    fn shown(&self) -> String {
        journalctl(if self.persistent.exists() { &self.persistent } else { &self.runtime })
    }

    fn reader(&self) -> TestReader {
        TestReader::new(&[&self.persistent, &self.runtime])
    }
}

/// Returns the numbers of the test's lines, in the order in which a query would show them.
fn numbers(sink: &RecordSink) -> Vec<usize> {
    let mut records = sink.records.clone();
    records.sort_by_key(|record| record.key);
    records.iter().filter_map(|record| record.text.strip_prefix("line ")?.parse().ok()).collect()
}

#[test]
fn a_flush_after_a_crash_repeats_nothing() {
    let journald = Journald::start();
    let mut reader = journald.reader();
    journald.write(0..100);
    reader.read();
    let older = reader.saved.clone();
    // Enough for rotations, which fall at other entries in /run than in /var.
    journald.write(100..4000);
    reader.read();

    journald.write(4000..4100);
    journald.flush();
    journald.write(4100..4200);
    reader.saved = older;
    let sink = reader.read();
    assert!(journald.archives().len() > 1);
    assert!(sink.duplicates >= 4000);
    assert!(numbers(sink) == (0..4200).collect::<Vec<_>>());
    assert_eq!(
        sink.records.iter().map(|record| record.text.lines().count()).sum::<usize>(),
        journald.shown().lines().count()
    );
    assert_eq!(sink.gaps.len(), 0);
}

#[test]
fn the_running_input_follows_rotations_and_a_flush() {
    let journald = Journald::start();
    let config = journald.reader().config;
    let input = RunningInput::start(&journald.dir.join("state"), |context| {
        super::super::start(&config, context)
    });
    let mut sink = RecordSink::default();

    journald.write(0..100);
    input.deliver_until(&mut sink, |sink| numbers(sink).len() >= 100);
    journald.write(100..200);
    journald.flush();
    journald.write(200..300);
    journald.rotate();
    journald.write(300..3000);
    input.deliver_until(&mut sink, |sink| sink.texts().contains(&"line 2999"));
    assert!(numbers(&sink) == (0..3000).collect::<Vec<_>>());
    assert_eq!(sink.gaps.len(), 0);
    assert_eq!(input.counters.lost_records.value(), 0);
}

#[test]
fn entries_that_were_vacuumed_unread_give_a_gap_marker() {
    let journald = Journald::start();
    journald.write(0..10);
    journald.flush();
    let mut reader = journald.reader();
    let read = reader.read().records.len();

    journald.write(10..50);
    journald.rotate();
    journald.write(50..60);
    let written = journald.shown().lines().count();
    journald.archives().iter().for_each(|path| fs::remove_file(path).unwrap());
    let lost = written - read - journald.shown().lines().count();

    let sink = reader.read();
    assert_eq!(numbers(sink), (0..10).chain(50..60).collect::<Vec<_>>());
    let gap = sink.gaps.iter().find(|gap| {
        gap.fields["service_name"] == sink.records.last().unwrap().fields["service_name"]
    });
    assert!(gap.unwrap().text.starts_with(&format!("strobe: {lost} journal entries")), "{gap:?}");
    assert!(lost >= 40);
}
