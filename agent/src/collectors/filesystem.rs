//! The `filesystem` collector, which lists the mounts of /proc/1/mounts and asks how full each is.
//!
//! statfs(2) on a dead mount never returns, so the calls are made by a [`StatfsPool`]. One tick requests
//! them; the first tick at which all have answered, or [`WAIT_NS`] has passed, has the row.

use super::common::{
    Collector, ColumnValues, CounterRepair, FileRoots, GAUGE, MountFilter, MountIntent,
    MountPoints, PollContext, PollOutcome, PolledSource, ReadOnlyCause, column,
};
use crate::kernel::open_file::{FileShape, OpenFile, ReadBuffer};
use crate::kernel::statfs_pool::{StatfsPool, StatfsResult, StatfsTarget, statfs_space};
use crate::kernel::text::{lines, unescape_octal};
use crate::kernel::uname::Uname;
use std::collections::{HashMap, HashSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector =
    Collector::polled("filesystem", |roots| Box::new(MountTable::new(roots)))
        .read_order(15)
        .help("space and inodes of each mount");

/// The list of mounts, and the state of the current round of statfs calls.
#[derive(Debug)]
struct MountTable {
    files: [OpenFile; 2],
    /// Which of `files` could be read last.
    file_in_use: usize,
    /// When the list is read again even if the kernel signals no change.
    next_list_ns: u64,
    rootfs: PathBuf,
    filter: MountFilter,
    /// The text that `list` was parsed from.
    last: Vec<u8>,
    list: Vec<MountEntry>,
    index_by_key: HashMap<Vec<u8>, usize>,
    intent: MountIntent,
    intent_gauges: Vec<IntentGauge>,
    /// Mounts that there is no room for.
    refused: usize,
    pool: StatfsPool,
    interval_ns: u64,
    /// When the round in progress was started.
    asked_ns: Option<u64>,
    next_ns: u64,
    hung: u64,
    list_changes: u64,
}

/// A mount that is reported.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct MountEntry {
    device: String,
    /// Where it is mounted, as the host sees it.
    point: String,
    /// The mount point's exact bytes, which need not be UTF-8.
    path: PathBuf,
    kind: String,
    readonly: bool,
    /// Identifies it by device, mount point and type.
    key: Vec<u8>,
}

/// A series that compares a mount with what was meant.
#[derive(Debug)]
struct IntentGauge {
    key: Vec<u8>,
    column: Column,
    value: u64,
}

impl PolledSource for MountTable {
    fn poll(&mut self, tick: &mut PollContext<'_>, out: &mut ColumnValues) -> PollOutcome {
        let now_ns = tick.boottime_ns;
        let succeeded = self.request_if_due(now_ns, tick.buffer);

        let has_row = self.is_ready(now_ns);
        let mut columns_changed = false;
        if has_row {
            columns_changed = out.fill(|out| self.put(now_ns, out));
            self.asked_ns = None;
        }
        PollOutcome { columns_changed, has_row, succeeded, mounts_hung: self.hung }
    }

    fn columns(&self, key: &[u8], _uname: &Uname) -> Vec<Column> {
        if let Some(mount) = self.index_by_key.get(key).and_then(|at| self.list.get(*at)) {
            return mount.columns();
        }
        let gauge = self.intent_gauges.iter().find(|gauge| gauge.key == key);
        gauge.map(|gauge| gauge.column.clone()).into_iter().collect()
    }

    fn settle(&mut self, now_ns: u64, buffer: &mut ReadBuffer, timeout: Duration) {
        // The caller wants fresh values, whatever the interval says.
        self.next_ns = 0;
        self.request_if_due(now_ns, buffer);
        self.pool.wait(now_ns, timeout);

        // The wait is over, so the next poll reports the mounts that have answered.
        self.asked_ns = self.asked_ns.map(|asked_ns| asked_ns.saturating_sub(WAIT_NS));
    }

    fn changes(&self) -> u64 {
        self.list_changes + self.pool.threads()
    }
}

impl MountTable {
    fn new(roots: &FileRoots) -> Self {
        let open =
            |name| OpenFile::new(roots.procfs.join(name), FileShape::Records(LINE_BYTES_MAX));
        Self {
            // The first process sees the host's mounts even from a container with the host's /proc.
            files: ["1/mounts", "mounts"].map(open),
            file_in_use: 0,
            next_list_ns: 0,
            rootfs: roots.rootfs.clone(),
            filter: roots.filters.mounts.clone(),
            last: Vec::new(),
            list: Vec::new(),
            index_by_key: HashMap::new(),
            intent: MountIntent::new(roots),
            intent_gauges: Vec::new(),
            refused: 0,
            pool: StatfsPool::new(statfs_space),
            interval_ns: roots.filesystem_interval_ms.saturating_mul(1_000_000),
            asked_ns: None,
            next_ns: 0,
            hung: 0,
            list_changes: 0,
        }
    }

    /// Starts a round of statfs calls if one is due. Returns false if the list of mounts cannot be read.
    fn request_if_due(&mut self, now_ns: u64, buffer: &mut ReadBuffer) -> bool {
        if self.asked_ns.is_some() || now_ns < self.next_ns {
            return true;
        }

        // The kernel signals most changes of the list, so it need not be read for every round.
        if self.files.get(self.file_in_use).is_none_or(OpenFile::may_differ) {
            self.next_list_ns = 0;
        }
        if self.next_list_ns <= now_ns {
            if !self.read_list(buffer) {
                return false;
            }
            self.next_list_ns = now_ns.saturating_add(LIST_NS);
        }

        self.pool.request_all(now_ns);
        self.asked_ns = Some(now_ns);
        self.next_ns = now_ns.saturating_add(self.interval_ns);
        true
    }

    /// Reads the list of mounts. Returns false if it cannot be read.
    fn read_list(&mut self, buffer: &mut ReadBuffer) -> bool {
        // With `hidepid` the first process cannot be seen, and this process's own mounts have to do.
        let [first, second] = &mut self.files;
        let bytes = match first.read(buffer) {
            Some(_) => {
                self.file_in_use = 0;
                first.last(buffer)
            }
            None => {
                let own = second.read(buffer);
                if std::mem::replace(&mut self.file_in_use, 1) == 0 && own.is_some() {
                    log::warn!(
                        "cannot read /proc/1/mounts; if the agent's own mounts are read-only, disk alerts will not fire"
                    );
                }
                own
            }
        };
        let Some(bytes) = bytes else { return false };

        // Parsing allocates, so it is done only when the text has changed.
        let has_changed = bytes != self.last;
        if has_changed {
            self.list_changes += 1;
            self.last.clear();
            self.last.extend_from_slice(bytes);
            self.list = select_mounts(bytes, &self.rootfs, &self.filter);
            self.refused = truncate_mounts(&mut self.list);
            let index_by_key = self.list.iter().enumerate();
            self.index_by_key =
                index_by_key.map(|(at, mount)| (mount.key().to_owned(), at)).collect();

            let rootfs = &self.rootfs;

            // Labels show the host's paths, but the calls need the paths under which this process sees
            // them.
            let target = |mount: &MountEntry| StatfsTarget {
                path: rootfs.join(mount.path.strip_prefix("/").unwrap_or(&mount.path)),
                trusted: mount.answers_from_memory(),
            };
            self.pool.set_targets(&self.list.iter().map(target).collect::<Vec<_>>());
        }

        if cfg!(not(feature = "small")) && (self.intent.refresh() || has_changed) {
            self.intent_gauges = self.read_only_gauges();
            self.intent_gauges.extend(self.fstab_gauges());
        }
        true
    }

    fn read_only_gauges(&self) -> Vec<IntentGauge> {
        let mut read_only = self.list.iter().filter(|mount| mount.readonly).peekable();
        if read_only.peek().is_none() {
            return Vec::new();
        }

        let causes = self.intent.read_only_causes();
        let gauge_of = |mount: &MountEntry| {
            let name = match causes.get(&mount.path)? {
                ReadOnlyCause::Unexpected => "strobe_filesystem_readonly_unexpected",
                ReadOnlyCause::Intended => "strobe_filesystem_readonly_intended",
            };
            Some(IntentGauge::new(column(name, &mount.labels(), GAUGE), mount.key(), true))
        };
        read_only.filter_map(gauge_of).collect()
    }

    fn fstab_gauges(&self) -> Vec<IntentGauge> {
        // A mount that the filter leaves out may still be the one that fstab asks for.
        let mut mounts = parse_mounts(&self.last);
        mounts.iter_mut().for_each(|mount| mount.rebase(&self.rootfs));
        let is_remote = |mount: &&MountEntry| !mount.answers_from_memory() && mount.point != "/";
        let points = MountPoints {
            all: mounts.iter().map(|mount| &*mount.path).collect(),
            remote: mounts.iter().filter(is_remote).map(|mount| &*mount.path).collect(),
        };

        let mut gauges = Vec::new();
        for required in self.intent.required_mounts(&points) {
            let path = required.point.as_os_str().as_bytes();
            let point = text(path);
            if !self.filter.excludes_point(&point) && !self.filter.excludes_kind(required.kind) {
                let column = column("strobe_fstab_mounted", &[("mountpoint", &point)], GAUGE);
                gauges.push(IntentGauge::new(column, path, required.is_mounted));
            }
        }
        gauges
    }

    fn is_ready(&self, now_ns: u64) -> bool {
        let Some(asked_ns) = self.asked_ns else { return false };
        WAIT_NS <= now_ns.saturating_sub(asked_ns) || self.pool.is_settled(now_ns)
    }

    fn put(&mut self, now_ns: u64, out: &mut ColumnValues) {
        (0..self.refused).for_each(|_| out.refuse());
        for IntentGauge { key, value, .. } in &self.intent_gauges {
            out.put(0, key, &[Some(*value)], CounterRepair::None);
        }

        let (list, mut hung) = (&self.list, 0);
        let answered = self.pool.answers(now_ns, |index, answer| {
            // The pool also lists calls that still hang on mounts that are gone.
            let Some(mount) = list.get(index) else { return };
            hung += u64::from(answer == StatfsResult::Hung);
            mount.put(answer, out);
        });
        if answered {
            self.hung = hung;
            return;
        }

        // A worker holds the pool's lock. The mounts are put without values, so that their columns stay.
        for mount in list {
            mount.put(StatfsResult::Pending, out);
        }
    }
}

impl IntentGauge {
    /// A mount's key has two zero bytes, and this one has one or three.
    fn new(column: Column, subject: &[u8], is_true: bool) -> Self {
        let key = [column.name.as_bytes(), subject].join(&0);
        Self { key, column, value: u64::from(is_true) }
    }
}

/// Returns the mounts that are reported. As in node_exporter, the filter sees the host's paths.
fn select_mounts(bytes: &[u8], rootfs: &Path, filter: &MountFilter) -> Vec<MountEntry> {
    let mut mounts = parse_mounts(bytes);
    mounts.retain_mut(|mount| {
        mount.rebase(rootfs);
        !filter.excludes_point(&mount.point) && !filter.excludes_kind(&mount.kind)
    });
    mounts
}

/// Returns every mount of the list, once.
pub(super) fn parse_mounts(bytes: &[u8]) -> Vec<MountEntry> {
    let (mut mounts, mut known) = (Vec::new(), HashSet::new());
    for line in lines(bytes) {
        let mut words = line.split(|byte| *byte == b' ');
        let mut word = || words.next().map(unescape_octal);
        let (Some(device), Some(path), Some(kind), Some(options)) =
            (word(), word(), word(), word())
        else {
            continue;
        };

        let key = key(&device, &path, &kind);
        let [device, point, kind] = [&device, &path, &kind].map(|bytes| text(bytes));

        // Equal mounts would be the same series, so only the first counts.
        if known.insert(key.clone()) {
            // Newer kernels leave an ext4 `rw` when it stops writing after an error, and add an option.
            let mut options = options.split(|byte| *byte == b',');
            let readonly = options.any(|option| option == b"ro" || option == b"emergency_ro");
            let path = PathBuf::from(OsStr::from_bytes(&path));
            mounts.push(MountEntry { device, point, path, kind, readonly, key });
        }
    }
    mounts
}

impl MountEntry {
    pub(super) fn key(&self) -> &[u8] {
        &self.key
    }

    /// Strips `rootfs`, under which a container sees the host's tree, from the mount point.
    pub(super) fn rebase(&mut self, rootfs: &Path) {
        let inner = self.path.strip_prefix(rootfs).ok().filter(|_| rootfs != Path::new("/"));
        if let Some(path) = inner.map(|inner| Path::new("/").join(inner)) {
            let bytes = path.as_os_str().as_bytes();
            self.key = key(self.device.as_bytes(), bytes, self.kind.as_bytes());
            self.point = text(bytes);
            self.path = path;
        }
    }

    /// Whether statfs on it needs no server and no other process.
    fn answers_from_memory(&self) -> bool {
        KINDS_TRUSTED.contains(&self.kind.as_str())
    }

    fn put(&self, answer: StatfsResult, out: &mut ColumnValues) {
        out.put(0, self.key(), &self.values(answer), CounterRepair::None);
    }

    /// Returns its values in the order of [`columns`](Self::columns).
    fn values(&self, answer: StatfsResult) -> [Option<u64>; COLUMN_NAMES.len()] {
        // Only a mount that needs a server or another process has the last column.
        let is_unresponsive = matches!(answer, StatfsResult::Disconnected | StatfsResult::Hung);
        let unresponsive = (!self.answers_from_memory()).then_some(u64::from(is_unresponsive));
        match answer {
            StatfsResult::Pending => [None; COLUMN_NAMES.len()],
            StatfsResult::Failed | StatfsResult::Disconnected | StatfsResult::Hung => {
                [Some(1), None, None, None, None, None, None, unresponsive]
            }
            StatfsResult::Space(space) => [
                Some(0),
                Some(u64::from(self.readonly)),
                Some(space.size_bytes),
                Some(space.free_bytes),
                Some(space.available_bytes),
                Some(space.files),
                Some(space.files_free),
                unresponsive,
            ],
        }
    }

    pub(super) fn columns(&self) -> Vec<Column> {
        COLUMN_NAMES.iter().map(|name| column(name, &self.labels(), GAUGE)).collect()
    }

    fn labels(&self) -> [(&'static str, &str); 3] {
        [("device", &self.device), ("fstype", &self.kind), ("mountpoint", &self.point)]
    }
}

/// Builds a mount's key from raw bytes, so that it differs even where two mounts get the same labels.
fn key(device: &[u8], path: &[u8], kind: &[u8]) -> Vec<u8> {
    [device, path, kind].join(&0)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Cuts the list to [`MOUNTS_MAX`]. Returns how many mounts were left out.
fn truncate_mounts(mounts: &mut Vec<MountEntry>) -> usize {
    let over = mounts.len().saturating_sub(MOUNTS_MAX);
    if 0 < over {
        // In-memory file systems are dropped first: a host of containers has thousands.
        let is_in_memory = |mount: &MountEntry| matches!(&*mount.kind, "tmpfs" | "ramfs");
        let others = mounts.iter().filter(|mount| !is_in_memory(mount)).count();
        let mut room = MOUNTS_MAX.saturating_sub(others);
        mounts.retain(|mount| {
            let stays = room > 0 || !is_in_memory(mount);
            room = room.saturating_sub(usize::from(is_in_memory(mount)));
            stays
        });
        mounts.truncate(MOUNTS_MAX);
    }
    over
}

const COLUMN_NAMES: [&str; 8] = [
    "node_filesystem_device_error",
    "node_filesystem_readonly",
    "node_filesystem_size_bytes",
    "node_filesystem_free_bytes",
    "node_filesystem_avail_bytes",
    "node_filesystem_files",
    "node_filesystem_files_free",
    "strobe_filesystem_unresponsive",
];
/// The kernel signals mounts that come, go and change, but not a file system that it makes read-only
/// after an error. So the list is read at least this often.
const LIST_NS: u64 = 30_000_000_000;
/// How long a row of file systems waits for the slowest of them.
const WAIT_NS: u64 = 900_000_000;
/// Two paths, each byte of them escaped, and options.
const LINE_BYTES_MAX: usize = 64 << 10;

const KINDS_TRUSTED: [&str; 10] =
    ["ext2", "ext3", "ext4", "xfs", "btrfs", "tmpfs", "ramfs", "vfat", "f2fs", "zfs"];
/// Each mount has eight columns.
const MOUNTS_MAX: usize = if cfg!(feature = "small") { 512 } else { 4096 };

#[cfg(test)]
mod tests {
    use super::*;

    /// A name in Latin-1 is no text: the file system is asked by its bytes.
    #[test]
    fn an_ext4_that_stopped_writing_is_read_only() {
        let table = b"a /a ext4 rw,errors=remount-ro 0 0\nb /b ext4 rw,emergency_ro 0 0\n";
        let found: Vec<bool> = parse_mounts(table).iter().map(|mount| mount.readonly).collect();
        assert_eq!(found, [false, true]);
    }

    #[test]
    fn a_mount_keeps_the_bytes_of_its_path() {
        let mounts = parse_mounts(b"/dev/sda /host/srv/B\xfcro\\040PC ext4 rw 0 0\n");
        let mut mount = mounts.into_iter().next().unwrap();
        mount.rebase(Path::new("/host"));
        assert_eq!(mount.path.as_os_str().as_bytes(), b"/srv/B\xfcro PC");
        assert_eq!(mount.point, "/srv/B\u{fffd}ro PC");
    }

    #[test]
    fn mounts_that_count() {
        let mounts = select_mounts(
            b"tmpfs /host/dev/shm tmpfs rw 0 0\n\
              proc /proc proc rw 0 0\n/dev/vda / ext4 rw,relatime 0 0\n/dev/vda / ext4 ro 0 0\n\
              //nas/a\\040b /srv/a\\040b cifs ro,nosuid 0 0\ntmpfs /dev/shm tmpfs rw 0 0\n\
              x /development ext4 rw 0 0\ntorn /half\nx /y\\999\\777 ext4 rw",
            Path::new("/host"),
            &MountFilter::default(),
        );
        let found: Vec<_> =
            mounts.iter().map(|m| (m.device.as_str(), m.point.as_str(), m.readonly)).collect();
        assert_eq!(
            found,
            [
                ("/dev/vda", "/", false),
                ("//nas/a b", "/srv/a b", true),
                ("x", "/development", false),
                ("x", "/y\\999\\777", false),
            ]
        );
    }

    #[cfg(feature = "inputs")]
    #[test]
    fn mounts_can_be_excluded_by_mount_point_and_by_type() {
        use crate::config::KEYS;
        use strobe_wire::settings::{Settings, SettingsFile};

        let filter = |text: &str| {
            let text = &format!("[agent.filesystem]\n{text}");
            let file = Some(SettingsFile { path: "f", text });
            MountFilter::of(&Settings::from_sources(KEYS, file, &|_| None, &[]).unwrap())
        };
        let table = b"a / ext4 rw\nb /dev/shm tmpfs rw\nc /mnt/x nfs4 rw\nd /snap squashfs ro\n";
        for (text, wanted) in [
            ("", "ac"),
            ("mount_points_exclude = '^/mnt($|/)'", "ab"),
            ("mount_points_exclude = ['default', '^/mnt/.{1,2}$']", "a"),
            ("mount_points_exclude = ''", "abc"),
            ("fs_types_exclude = 'nfs'", "ad"),
            ("fs_types_exclude = '^nfs4?$|default'", "a"),
        ] {
            let mounts = select_mounts(table, Path::new("/"), &filter(text).unwrap());
            assert_eq!(mounts.iter().map(|mount| &*mount.device).collect::<String>(), wanted);
        }

        let error = filter("fs_types_exclude = '(nfs'").unwrap_err().to_string();
        assert!(error.starts_with("f, line 2: `agent.filesystem.fs_types_exclude`"), "{error}");
    }

    #[test]
    fn of_too_many_mounts_those_in_memory_are_left_out_first() {
        let table: String =
            (0..MOUNTS_MAX).map(|number| format!("t /{number} tmpfs rw\n")).collect();
        let mut mounts = parse_mounts(format!("{table}a /a ext4 rw\nb /b xfs rw\n").as_bytes());
        assert_eq!(truncate_mounts(&mut mounts), 2);

        let last: Vec<_> = mounts.iter().skip(MOUNTS_MAX - 3).map(|mount| &*mount.point).collect();
        assert_eq!(last, [&format!("/{}", MOUNTS_MAX - 3), "/a", "/b"]);
    }
}
