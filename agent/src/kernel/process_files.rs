//! Opens and parses the files of a process: proc_pid_stat(5), proc_pid_io(5).

use super::text::{DecimalDigits, lines, number, words};
use nix::fcntl::{OFlag, openat};
use nix::sys::stat::Mode;
use rustix::fs::RawDir;
use std::fs::File;
use std::mem::MaybeUninit;
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;

/// One `stat` file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ProcessStat {
    pub(crate) state: u8,
    pub(crate) parent: u64,
    pub(crate) is_kernel_thread: bool,
    /// Whether it has waited for a child, whose I/O the kernel then adds to its own.
    has_reaped: bool,
    pub(crate) threads: u64,
    /// When it started, in ticks since boot. This tells apart processes that had the same pid.
    pub(crate) started: u64,
    /// Time on a processor, in ticks of 10 ms.
    pub(crate) ticks: u64,
    /// Resident pages.
    pub(crate) pages: u64,
    pub(crate) name: ProcessName,
}

/// What a process calls itself: 15 bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ProcessName {
    bytes: [u8; 16],
    length: usize,
}

impl ProcessName {
    pub(crate) fn new(name: &[u8]) -> Self {
        let mut bytes = [0; 16];
        let length = name.len().min(bytes.len());
        for (place, byte) in bytes.iter_mut().zip(name) {
            *place = *byte;
        }
        Self { bytes, length }
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.bytes.get(..self.length).unwrap_or(&[])
    }
}

impl ProcessStat {
    /// Parses `4711 (a name) S 1 …`.
    pub(crate) fn parse(text: &[u8]) -> Option<Self> {
        // The name may contain anything, brackets too, so it ends at the last `)`.
        let open = memchr::memchr(b'(', text)?;
        let close = memchr::memrchr(b')', text)?;
        let name = ProcessName::new(text.get(open + 1..close)?);
        let mut words = words(text.get(close + 1..)?);
        let state = *words.next()?.first()?;

        // Field 4 is the parent, 9 the flags, and 11 the faults of children. 14 and 15 are user and system time, 20
        // the threads, 22 the start, and 24 the resident pages.
        let parent = words.next().and_then(number)?;
        let is_kernel_thread = words.nth(4).and_then(number)? & KERNEL_THREAD_FLAG != 0;
        let has_reaped = words.nth(1).and_then(number)? != 0;
        let user = words.nth(2).and_then(number)?;
        let system = words.next().and_then(number)?;
        let threads = words.nth(4).and_then(number)?;
        let started = words.nth(1).and_then(number)?;
        let pages = words.nth(1).and_then(number)?;
        let ticks = user.checked_add(system)?;
        Some(Self {
            state,
            parent,
            is_kernel_thread,
            has_reaped,
            threads,
            started,
            ticks,
            pages,
            name,
        })
    }

    /// Returns whether only its exit status is left. A first thread that has ended alone has the same state.
    #[cfg(feature = "services")]
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, b'Z' | b'X') && self.threads <= 1
    }
}

pub(crate) fn read_stat(file: &File, text: &mut [u8]) -> Option<ProcessStat> {
    let length = file.read_at(text.get_mut(..STAT_BYTES)?, 0).ok()?;
    ProcessStat::parse(text.get(..length)?)
}

/// Returns the disk I/O of a process without that of its children. For another user's, it needs `CAP_SYS_PTRACE`.
///
/// Once it has waited for a child, its threads are added up instead, so the result falls when one of them ends.
pub(crate) fn read_own_io(
    procfs: &File,
    pid: u64,
    stat: &ProcessStat,
    text: &mut [u8],
) -> Option<[u64; 2]> {
    let mut read = |parent: &File, id: u64| {
        let length =
            open_process_file(parent, id, b"io")?.read_at(text.get_mut(..STAT_BYTES)?, 0).ok()?;
        parse_io(text.get(..length)?)
    };
    if !stat.has_reaped || stat.threads > SUMMED_THREADS_MAX {
        return read(procfs, pid);
    }

    let tasks = open_process_file(procfs, pid, b"task")?;
    let mut buffer = [MaybeUninit::uninit(); 1024];
    let mut threads = RawDir::new(&tasks, &mut buffer);
    let ids = std::iter::from_fn(|| Some(number(threads.next()?.ok()?.file_name().to_bytes())));
    let each = ids.flatten().filter_map(|id| read(&tasks, id));
    each.reduce(|[read, written], [more_read, more_written]| {
        [read.saturating_add(more_read), written.saturating_add(more_written)]
    })
}

/// Returns the bytes that a process has read from disks and written to them, without cancelled writes.
pub(crate) fn parse_io(text: &[u8]) -> Option<[u64; 2]> {
    let value = |name: &[u8]| {
        let line = lines(text).find_map(|line| line.strip_prefix(name));
        line.and_then(|value| number(value.trim_ascii()))
    };
    let written = value(b"write_bytes:")?.saturating_sub(value(b"cancelled_write_bytes:")?);
    Some([value(b"read_bytes:")?, written])
}

/// Opens the file `name` of a process.
pub(crate) fn open_process_file<F: AsFd>(procfs: F, pid: u64, name: &[u8]) -> Option<File> {
    // This runs for every process, so the path is built without allocating.
    let mut path = [0; 32];
    let digits = DecimalDigits::new(pid);
    let length = digits.bytes().len() + 1 + name.len();
    let parts = digits.bytes().iter().chain(b"/").chain(name);
    for (place, byte) in path.get_mut(..length)?.iter_mut().zip(parts) {
        *place = *byte;
    }

    let flags = OFlag::O_RDONLY | OFlag::O_CLOEXEC | OFlag::O_NONBLOCK;
    Some(File::from(openat(procfs, path.get(..length)?, flags, Mode::empty()).ok()?))
}

/// Returns the size of the pages in which the kernel counts memory.
pub(crate) fn page_bytes() -> u64 {
    let found = nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE);
    found.ok().flatten().and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(4096)
}

/// `PF_KTHREAD`.
const KERNEL_THREAD_FLAG: u64 = 0x0020_0000;
/// 52 numbers and a name.
const STAT_BYTES: usize = 1024;
/// Each costs a file. Programs with more are servers, whose children do little.
const SUMMED_THREADS_MAX: u64 = 64;

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests {
    use super::*;

    #[test]
    fn torn_files_are_no_processes() {
        let whole = b"1 (a) S (b) S 0 1 1 0 -1 4 1 2 3 4 10 5 0 0 20 0 3 0 7 9 100 1";
        let stat = ProcessStat::parse(whole).unwrap();
        assert_eq!((stat.name.bytes(), stat.state), (&b"a) S (b"[..], b'S'));
        assert_eq!((stat.ticks, stat.threads, stat.started, stat.pages), (15, 3, 7, 100));
        for end in 0..whole.len() - 6 {
            assert_eq!(ProcessStat::parse(&whole[..end]), None, "{end}");
        }
        assert_eq!(ProcessStat::parse(b"1 )x( S 1"), None);
        let io = b"rchar: 9\nread_bytes: 4096\nwrite_bytes: 8192\ncancelled_write_bytes: 12\n";
        assert_eq!(parse_io(io), Some([4096, 8180]));
        for end in 0..io.len() - 4 {
            assert_eq!(parse_io(&io[..end]), None, "{end}");
        }
    }

    #[test]
    fn a_shell_is_not_charged_with_the_writes_of_its_children() {
        let dir = tempfile::tempdir_in(env!("CARGO_MANIFEST_DIR")).unwrap();
        let mut shell = std::process::Command::new("sh")
            .args(["-c", "head -c 4000000 /dev/zero > file; echo; read _"])
            .current_dir(&dir)
            .stdin(std::process::Stdio::piped())
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        std::io::Read::read_exact(shell.stdout.as_mut().unwrap(), &mut [0]).unwrap();

        let (procfs, pid) = (File::open("/proc").unwrap(), u64::from(shell.id()));
        let text = &mut [0; STAT_BYTES];
        let stat = read_stat(&open_process_file(&procfs, pid, b"stat").unwrap(), text).unwrap();
        let [_, written] = read_own_io(&procfs, pid, &stat, text).unwrap();
        assert!(written < 1_000_000, "{written}");
        shell.wait().unwrap();
    }

    #[test]
    fn this_process_is_read() {
        let procfs = File::open("/proc").unwrap();
        let mut text = String::new();
        let pid = u64::from(std::process::id());
        std::io::Read::read_to_string(
            &mut open_process_file(&procfs, pid, b"stat").unwrap(),
            &mut text,
        )
        .unwrap();
        let stat = ProcessStat::parse(text.as_bytes()).unwrap();
        assert!(0 < stat.started && 0 < stat.pages && 0 < stat.threads, "{stat:?}");
        assert!(open_process_file(&procfs, u64::MAX, b"stat").is_none());
        assert!(open_process_file(&procfs, pid, &[b'x'; 64]).is_none());
    }
}
