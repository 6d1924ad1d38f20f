//! The `mdadm` collector, which reads /proc/mdstat, and /sys/block/*/md for what that file does not tell.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE,
    ValueFormat, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::sysfs::list_names;
use crate::kernel::text::{lines, number, words};
use std::path::Path;
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("mdadm", discover)
    .watches("block")
    .fails_without_proc("mdstat")
    .may_hang()
    .help("disks and state of each software RAID");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.key));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_table(roots.procfs.join("mdstat"), FileShape::UNTIL_END, FORMAT, "");
    if found.is_empty() {
        return;
    }

    let base = roots.sysfs.join("block");
    for device in list_names(&base).iter().filter(|name| name.starts_with("md")) {
        let dir = base.join(device).join("md");

        // A striped array that has lost a disk is `broken`, while /proc/mdstat of Linux 6.1 still calls it active.
        let broken = column("strobe_md_broken", &[("device", device)], GAUGE);
        found.add_value(dir.join("array_state"), ValueFormat::Is("broken"), broken);

        // The small build learns of a lost member only from /proc/mdstat.
        if cfg!(not(feature = "small")) {
            add_members(&dir, device, found);
        }
    }
}

fn add_members(dir: &Path, device: &str, found: &mut DiscoveredFiles) {
    let column = |metric| column(metric, &[("device", device)], GAUGE);

    // An array that starts or changes its level has other files. In a reshape, the former number follows the new one.
    found.rediscover_on_change(|found| {
        found.add_value(
            dir.join("raid_disks"),
            ValueFormat::Leading(1),
            column("node_md_raid_disks"),
        );
        found.add_value(dir.join("degraded"), ValueFormat::Unsigned(1), column("node_md_degraded"));
        found.add_value(dir.join("level"), ValueFormat::Is("raid1"), column("strobe_md_mirror"));
    });

    // An array without redundancy has no such file, and node_exporter reports 0.
    if !dir.join("degraded").exists() {
        found.add_constant(0, column("node_md_degraded"));
    }

    // The kernel fails a member only at the next I/O to it. Until then, a pulled disk is a dangling link.
    let members = list_names(dir)
        .into_iter()
        .filter(|name| name.starts_with("dev-"))
        .map(|name| dir.join(name));
    let gone =
        members.filter(|member| !member.join("block").exists()).map(|member| member.join("state"));
    found.add_sum(
        gone.collect(),
        ValueFormat::Custom(is_in_sync),
        column("strobe_md_disks_missing"),
    );
}

/// Parses a member's comma-separated flags.
fn is_in_sync(flags: &[u8]) -> Option<u64> {
    Some(u64::from(contains(flags, "in_sync") && !contains(flags, "faulty")))
}

/// Parses `md1 : active raid1 sdb1[1] sda1[0](F)`, the line of size and state below it, and any line of
/// progress.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut lines = lines(bytes).peekable();
    while let Some(line) = lines.next() {
        let mut parts = words(line);
        let (Some(device), Some(b":"), Some(state)) = (parts.next(), parts.next(), parts.next())
        else {
            continue;
        };

        // The first and the last line of the file describe no array.
        if line.starts_with(b"Personalities") || line.starts_with(b"unused") {
            continue;
        }

        // An inactive array without members has no second line.
        let status = lines.next_if(|line| line.starts_with(b" ")).unwrap_or(b"");

        // Lines about a bitmap or a recovery may follow, up to the empty line between arrays.
        let mut progress: &[u8] = b"";
        while let Some(more) = lines.next_if(|line| line.starts_with(b" ")) {
            if ["recovery", "resync", "check"].iter().any(|word| contains(more, word)) {
                progress = more;
            }
        }
        let values = array_values(line, state, status, progress);
        out.put(0, device, &values, CounterRepair::None);
    }
}

/// Returns the values of one array in the order of [`METRICS`].
fn array_values(
    line: &[u8],
    state: &[u8],
    status: &[u8],
    progress: &[u8],
) -> [Option<u64>; METRICS.len()] {
    let count = |text: &str| {
        let found = line.windows(text.len()).filter(|part| *part == text.as_bytes()).count();
        u64::try_from(found).unwrap_or(u64::MAX)
    };
    let size = words(status).next().and_then(number);

    // `[2/1]` gives the required and the active disks. Striped and linear arrays lack it, because they
    // cannot lose a disk and go on; their members are counted instead.
    let ratio = words(status).find_map(|word| {
        let inner = word.strip_prefix(b"[")?.strip_suffix(b"]")?;
        let slash = inner.iter().position(|byte| *byte == b'/')?;
        Some((number(inner.get(..slash)?)?, number(inner.get(slash + 1..)?)?))
    });
    let (total, active) = match ratio {
        _ if contains(line, "raid0") || contains(line, "linear") => {
            (Some(count("[")), Some(count("[")))
        }
        _ if state == b"inactive" => (Some(0), Some(0)),
        Some((total, active)) => (Some(total), Some(active)),
        None => (None, None),
    };

    // One line may contain several of these words; the first of them here wins.
    let recovering = contains(progress, "recovery");
    let checking = contains(progress, "check") && !recovering;
    let resyncing = contains(progress, "resync") && !recovering && !checking;
    let synced = match progress {
        b"" => size,
        _ if contains(progress, "PENDING") || contains(progress, "DELAYED") => Some(0),
        // The progress in blocks stands as `(16775552/1855870912)`.
        _ => words(progress).find_map(|word| {
            let inner = word.strip_prefix(b"(")?;
            let slash = inner.iter().position(|byte| *byte == b'/')?;
            number(inner.get(..slash)?)
        }),
    };

    // The container of IMSM or DDF arrays is always inactive. An array in it has `external:/md127/0`.
    let is_container = contains(status, "external:imsm") || contains(status, "external:ddf");
    let is_unassembled = state == b"inactive" && 0 < count("[") && !is_container;

    // At most one state is 1: an array that is being synced does not count as active.
    let busy = !progress.is_empty();
    let flag = |truth: bool| Some(u64::from(truth));
    [
        total,
        active,
        Some(count("(F)")),
        Some(count("(S)")),
        flag(state == b"active" && !busy),
        flag(state == b"inactive" && !busy),
        flag(recovering),
        flag(resyncing),
        flag(checking),
        size,
        synced,
        flag(is_unassembled),
    ]
}

fn columns(device: &str) -> Vec<Column> {
    METRICS.map(|(name, state)| column(name, &[("device", device), ("state", state)], GAUGE)).into()
}

fn contains(line: &[u8], word: &str) -> bool {
    line.windows(word.len()).any(|part| part == word.as_bytes())
}

const METRICS: [(&str, &str); 12] = [
    ("node_md_disks_required", ""),
    ("node_md_disks", "active"),
    ("node_md_disks", "failed"),
    ("node_md_disks", "spare"),
    ("node_md_state", "active"),
    ("node_md_state", "inactive"),
    ("node_md_state", "recovering"),
    ("node_md_state", "resync"),
    ("node_md_state", "check"),
    ("node_md_blocks", ""),
    ("node_md_blocks_synced", ""),
    ("strobe_md_inactive", ""),
];
