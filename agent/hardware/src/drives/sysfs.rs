//! What the kernel knows of drives without asking them: which there are, how they are attached, whether they rest.

use crate::bytes::text;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// How a drive is reached, or why it is not.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum DriveRoute {
    Nvme,
    Ata,
    Scsi,
    /// Some bridges hang at a command that they do not know.
    Usb,
    /// A volume of a RAID controller, which hides its drives.
    Raid,
    /// A disk of a hypervisor or a storage network.
    Virtual,
}

/// One drive's directories.
#[derive(Debug)]
pub(super) struct DriveFacts {
    pub(super) route: DriveRoute,
    device: PathBuf,
    /// That of its block device. An NVMe controller has one only if it has a single namespace.
    block: Option<PathBuf>,
}

/// The size of a drive.
#[derive(Debug)]
pub(super) struct DriveSize {
    pub(super) bytes: u128,
    pub(super) logical_block: u128,
    pub(super) physical_block: u128,
}

/// Returns the names of NVMe controllers and SCSI disks, which SATA disks are too.
pub(crate) fn list(sysfs: &Path) -> io::Result<Vec<String>> {
    let mut drives = names(&sysfs.join("block"))?;
    drives.retain(|name| name.starts_with("sd"));
    match names(&sysfs.join("class/nvme")) {
        Err(why) if why.kind() == ErrorKind::NotFound => {}
        controllers => drives.extend(controllers?),
    }
    Ok(drives)
}

impl DriveFacts {
    pub(super) fn find(sysfs: &Path, name: &str) -> Self {
        if name.starts_with("nvme") {
            let device = sysfs.join("class/nvme").join(name);
            let mut namespaces = names(&device).unwrap_or_default();
            namespaces.retain(|entry| entry.starts_with("nvme"));
            let block = namespaces.first().filter(|_| namespaces.len() == 1);
            let block = block.map(|namespace| device.join(namespace));

            let is_local = attribute(&device, "transport").is_none_or(|name| name == "pcie");
            let route = if is_local { DriveRoute::Nvme } else { DriveRoute::Virtual };
            return Self { route, device, block };
        }

        let block = sysfs.join("block").join(name);
        let device = block.join("device");
        Self { route: scsi_route(sysfs, &device), device, block: Some(block) }
    }

    pub(super) fn serial(&self) -> String {
        let from_vpd = || {
            let page = fs::read(self.device.join("vpd_pg80")).ok()?;
            text(&page, 4..page.len())
        };
        attribute(&self.device, "serial").or_else(from_vpd).unwrap_or_default()
    }

    /// Whether the kernel has powered it down. Any command would resume it.
    pub(super) fn is_suspended(&self) -> bool {
        let status = attribute(&self.device, "power/runtime_status");
        status.is_some_and(|status| status.starts_with("suspend"))
    }

    pub(super) fn is_rotating(&self) -> bool {
        self.route != DriveRoute::Nvme && self.number("queue/rotational") != Some(0)
    }

    /// Returns the sectors read and written since boot, which this program's commands do not change.
    pub(super) fn sectors_moved(&self) -> Option<u64> {
        let stat = attribute(self.block.as_ref()?, "stat")?;
        let field = |index| stat.split_whitespace().nth(index)?.parse::<u64>().ok();
        Some(field(2)?.wrapping_add(field(6)?))
    }

    /// Whether a request of the host waits for it.
    pub(super) fn has_requests_in_flight(&self) -> bool {
        let counts = self.block.as_ref().and_then(|block| attribute(block, "inflight"));
        counts.is_some_and(|counts| counts.split_whitespace().any(|count| count != "0"))
    }

    pub(super) fn size(&self) -> Option<DriveSize> {
        Some(DriveSize {
            bytes: self.number("size")?.checked_mul(512)?,
            logical_block: self.number("queue/logical_block_size").filter(|bytes| *bytes > 0)?,
            physical_block: self.number("queue/physical_block_size")?,
        })
    }

    fn number(&self, file: &str) -> Option<u128> {
        attribute(self.block.as_ref()?, file)?.parse().ok()
    }
}

/// Only drivers that are known to pass commands through are used.
fn scsi_route(sysfs: &Path, device: &Path) -> DriveRoute {
    // The link ends in the address, `host:channel:target:lun`.
    let link = fs::read_link(device).unwrap_or_default();
    let address = link.file_name().unwrap_or_default().to_string_lossy();
    let mut numbers = address.split(':');
    let host = sysfs.join(format!("class/scsi_host/host{}", numbers.next().unwrap_or("")));
    let channel = numbers.next().unwrap_or("");
    let driver = attribute(&host, "proc_name").unwrap_or_default();
    let vendor = attribute(device, "vendor").unwrap_or_default();

    let is_physical = match driver.as_str() {
        "usb-storage" | "uas" => return DriveRoute::Usb,
        name if name.starts_with("ums-") => return DriveRoute::Usb,
        _ if HYPERVISORS.contains(&vendor.as_str()) => return DriveRoute::Virtual,
        // These put drives in JBOD mode on the first channels, and volumes on the others.
        "megaraid_sas" => matches!(channel, "0" | "1"),
        // Volumes are on channel 1. The firmware makes NVMe drives look like SCSI disks, on channel 2 or beside the volumes.
        "mpt2sas" | "mpt3sas" | "mptsas" | "mpi3mr" => channel == "0" || vendor == TRANSLATED_NVME,
        "hpsa" | "smartpqi" => attribute(device, "raid_level").is_some_and(|level| level == "N/A"),
        "aacraid" | "arcmsr" | "3w-9xxx" | "3w-sas" | "3w-xxxx" | "hptiop" | "ipr" => false,
        // The kernel's ATA layer gives all its drives this vendor, whatever the adapter.
        _ if vendor == "ATA" => true,
        "scsi_debug" => true,
        _ if device.join("sas_address").exists() => true,
        _ => return DriveRoute::Virtual,
    };
    match (is_physical, vendor.as_str()) {
        (false, _) => DriveRoute::Raid,
        (true, "ATA") => DriveRoute::Ata,
        (true, _) => DriveRoute::Scsi,
    }
}

/// A missing file is a fact that this kernel or driver does not have.
fn attribute(dir: &Path, file: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&fs::read(dir.join(file)).ok()?).trim().to_owned())
}

fn names(dir: &Path) -> io::Result<Vec<String>> {
    let entries = fs::read_dir(dir)?;
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// The vendor of an NVMe drive behind a SCSI translation layer.
pub(super) const TRANSLATED_NVME: &str = "NVMe";
/// The vendors of virtual SCSI disks, which may hang on an emulated SAS adapter.
const HYPERVISORS: [&str; 5] = ["QEMU", "VMware", "VMware,", "VBOX", "Msft"];

#[cfg(test)]
mod tests {
    use super::*;

    fn route(driver: &str, address: &str, files: &[(&str, &str)]) -> DriveRoute {
        let sysfs = tempfile::tempdir().unwrap();
        let [host, device, block] = ["class/scsi_host/host4", address, "block/sda"].map(|dir| {
            fs::create_dir_all(sysfs.path().join(dir)).unwrap();
            sysfs.path().join(dir)
        });
        fs::write(host.join("proc_name"), driver).unwrap();
        files.iter().for_each(|(name, text)| fs::write(device.join(name), text).unwrap());
        std::os::unix::fs::symlink(device, block.join("device")).unwrap();

        assert_eq!(list(sysfs.path()).unwrap(), ["sda"]);
        DriveFacts::find(sysfs.path(), "sda").route
    }

    #[test]
    fn bridges_volumes_and_virtual_disks_get_no_commands() {
        use DriveRoute::{Ata, Raid, Scsi, Usb, Virtual};
        for (driver, address, vendor, wanted) in [
            ("ahci", "4:0:0:0", "ATA     \n", Ata),
            ("mpt3sas", "4:0:3:0", "ATA", Ata),
            ("mpt3sas", "4:0:3:0", "SEAGATE", Scsi),
            ("mpt3sas", "4:1:0:0", "LSI", Raid),
            ("mpt3sas", "4:2:0:0", "NVMe    \n", Scsi),
            ("mpi3mr", "4:1:0:0", "NVMe", Scsi),
            ("mpi3mr", "4:1:1:0", "BROADCOM", Raid),
            ("mptsas", "4:0:0:0", "VMware", Virtual),
            ("megaraid_sas", "4:0:8:0", "TOSHIBA", Scsi),
            ("megaraid_sas", "4:2:0:0", "DELL", Raid),
            ("smartpqi", "4:1:0:0", "HPE", Raid),
            ("aacraid", "4:0:0:0", "Adaptec", Raid),
            ("uas", "4:0:0:0", "ATA", Usb),
            ("virtio_scsi", "4:0:0:0", "Google", Virtual),
            ("iscsi_tcp", "4:0:0:1", "LIO-ORG", Virtual),
        ] {
            assert_eq!(route(driver, address, &[("vendor", vendor)]), wanted, "{driver} {vendor}");
        }
        assert_eq!(route("hpsa", "4:0:1:0", &[("vendor", "HP"), ("raid_level", "N/A\n")]), Scsi);
        assert_eq!(route("isci", "4:0:1:0", &[("vendor", "HGST"), ("sas_address", "0x5")]), Scsi);
    }
}
