//! Reads the host's page settings. A missing or malformed file counts as "none", never as an error.

use std::fs;
use std::path::Path;

/// One pool of hugetlb pages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HugetlbPool {
    /// Bytes of a page.
    pub page_bytes: usize,
    /// Pages in the pool.
    pub total: usize,
    /// Pages nobody uses.
    pub free: usize,
    /// Free pages that are already reserved for a mapping.
    pub reserved: usize,
}

/// The pools of /sys/kernel/mm/hugepages, smallest pages first.
#[must_use]
pub fn pools() -> Vec<HugetlbPool> {
    let Ok(entries) = fs::read_dir("/sys/kernel/mm/hugepages") else { return Vec::new() };

    // Inserting in order saves the small agent the code of a sort.
    let mut pools: Vec<HugetlbPool> = Vec::new();
    for pool in entries.flatten().filter_map(|entry| read_pool(&entry.path())) {
        pools.insert(pools.partition_point(|other| other.page_bytes <= pool.page_bytes), pool);
    }
    pools
}

/// Bytes of the default hugetlb page (`Hugepagesize` of /proc/meminfo).
#[must_use]
pub fn hugetlb_page_bytes() -> Option<usize> {
    let meminfo = fs::read_to_string("/proc/meminfo").ok()?;
    kib_field(&meminfo, "Hugepagesize:")
}

/// Bytes of a transparent huge page; 2 MiB where the kernel does not say.
#[must_use]
pub fn transparent_page_bytes() -> usize {
    let reported = read_number(Path::new("/sys/kernel/mm/transparent_hugepage/hpage_pmd_size"));
    reported.filter(|bytes| bytes.is_power_of_two()).unwrap_or(2 << 20)
}

/// Returns the selected value, the one in brackets, of /sys/kernel/mm/transparent_hugepage/`name`.
#[must_use]
pub fn transparent_setting(name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/sys/kernel/mm/transparent_hugepage/{name}")).ok()?;
    selected_value(&text).map(str::to_owned)
}

/// Whether a region that asks for transparent huge pages may have some.
pub(crate) fn transparent_allowed() -> bool {
    matches!(transparent_setting("enabled").as_deref(), Some("always" | "madvise"))
}

/// `AnonHugePages` of the mapping that holds `address`, in bytes.
pub(crate) fn anon_huge_bytes(address: usize) -> Option<usize> {
    let smaps = fs::read_to_string("/proc/self/smaps").ok()?;
    let mut lines = smaps.lines().skip_while(|line| !mapping_contains(line, address));
    lines.next()?;
    lines.find_map(|line| kib_field(line, "AnonHugePages:"))
}

/// Whether `address` lies in any mapping of this process.
#[cfg(test)]
pub(crate) fn is_mapped(address: usize) -> bool {
    let maps = fs::read_to_string("/proc/self/maps").unwrap();
    maps.lines().any(|line| mapping_contains(line, address))
}

/// Whether a line of maps or smaps (`from-to perms …`) is the head of a mapping over `address`.
fn mapping_contains(line: &str, address: usize) -> bool {
    let range = line.split(' ').next().and_then(|range| range.split_once('-'));
    let Some((from, to)) = range else { return false };
    match (usize::from_str_radix(from, 16), usize::from_str_radix(to, 16)) {
        (Ok(from), Ok(to)) => from <= address && address < to,
        _ => false,
    }
}

fn read_pool(path: &Path) -> Option<HugetlbPool> {
    let name = path.file_name()?.to_str()?;
    let kib: usize = name.strip_prefix("hugepages-")?.strip_suffix("kB")?.parse().ok()?;
    Some(HugetlbPool {
        page_bytes: kib.checked_mul(1024)?,
        total: read_number(&path.join("nr_hugepages"))?,
        free: read_number(&path.join("free_hugepages"))?,
        reserved: read_number(&path.join("resv_hugepages"))?,
    })
}

fn read_number(path: &Path) -> Option<usize> {
    fs::read_to_string(path).ok()?.trim().parse().ok()
}

fn selected_value(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once('[')?;
    rest.split_once(']').map(|(word, _)| word)
}

fn kib_field(text: &str, name: &str) -> Option<usize> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse::<usize>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_and_fields_are_read_as_the_kernel_writes_them() {
        assert_eq!(selected_value("always [madvise] never\n"), Some("madvise"));
        assert_eq!(selected_value("always madvise never"), None);
        assert_eq!(
            kib_field("A: 1 kB\nHugepagesize:    2048 kB\n", "Hugepagesize:"),
            Some(2 << 20)
        );
        assert_eq!(kib_field("Hugepagesize: lots\n", "Hugepagesize:"), None);
        assert_eq!(kib_field("Hugepagesize: 18446744073709551615 kB", "Hugepagesize:"), None);
    }

    #[test]
    fn a_mapping_holds_its_first_byte_and_not_its_end() {
        let line = "7f00-8000 rw-p 00000000 00:00 0";
        assert!(mapping_contains(line, 0x7f00) && mapping_contains(line, 0x7fff));
        assert!(!mapping_contains(line, 0x8000) && !mapping_contains(line, 0x7eff));
        assert!(!mapping_contains("AnonHugePages:         0 kB", 0) && !mapping_contains("", 0));
    }
}
