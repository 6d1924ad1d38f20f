//! Identifies this machine by `/etc/machine-id` and by hardware that a copy of its disk would not share.
//!
//! ```text
//! board  /sys/class/dmi/id/{product_uuid,product_serial,board_serial}   read by root alone
//!        /sys/firmware/devicetree/base/serial-number
//! link   permanent addresses of links with a device                     read by anybody
//! ```
//!
//! Disks are not used, because they are what gets copied. Vendors' placeholders (`Default string`, a UUID
//! of zeros) are left out, as are addresses that were generated or set by software.

use crate::kernel::sysfs::{list_names, read_text};
use std::fs;
use std::path::Path;
use strobe_wire::shared_sort::SharedSort;

/// What identifies the hardware that an agent runs on.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MachineIdentity {
    /// The content of `/etc/machine-id`, if there is one.
    pub id: Option<String>,
    /// Its hardware identifiers, in the order in which they were found.
    pub hardware: Vec<HardwareFact>,
}

/// One identifier of the hardware.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HardwareFact {
    /// The kind of hardware. Only facts of the same kind are compared.
    pub part: HardwarePart,
    /// The serial number, UUID or address.
    pub text: String,
}

/// A part of the hardware.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HardwarePart {
    /// The machine itself.
    Board,
    /// A network card.
    Link,
}

impl MachineIdentity {
    /// Reads the identifiers that are accessible below the host's `/` and its sysfs.
    #[must_use]
    pub fn read(rootfs: &Path, sysfs: &Path) -> Self {
        let id = fs::read_to_string(rootfs.join("etc/machine-id")).ok();
        let id = id.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
        let mut hardware: Vec<_> =
            BOARD.iter().filter_map(|path| read_board_fact(&sysfs.join(path))).collect();
        let links = sysfs.join("class/net");
        hardware
            .extend(list_names(&links).iter().filter_map(|name| read_link_fact(&links.join(name))));
        hardware.truncate(FACTS_MAX);
        Self { id, hardware }
    }
}

impl HardwarePart {
    /// Returns the name used in `host.toml`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Board => "board",
            Self::Link => "link",
        }
    }
}

fn read_board_fact(path: &Path) -> Option<HardwareFact> {
    let text = read_text(path)?.trim_matches(['\0', ' ']).to_ascii_lowercase();
    let mut letters: Vec<_> = text.bytes().filter(u8::is_ascii_alphanumeric).collect();
    letters.shared_sort_by(Ord::cmp);
    letters.dedup();

    // Placeholders are repetitive, or are words without a digit, or are known.
    let is_filled_in = SERIAL_LETTERS_MIN <= letters.len()
        && text.bytes().any(|byte| byte.is_ascii_digit())
        && !PLACEHOLDER_SERIALS.contains(&text.as_str());
    is_filled_in.then_some(HardwareFact { part: HardwarePart::Board, text })
}

fn read_link_fact(dir: &Path) -> Option<HardwareFact> {
    // Virtual links have no device.
    if !dir.join("device").exists() {
        return None;
    }

    // A bond gives its members one address; their own is kept beside it.
    let own = read_text(&dir.join("bonding_slave/perm_hwaddr"));

    // Type 0 is the kernel's `NET_ADDR_PERM`.
    let permanent = || read_text(&dir.join("addr_assign_type")).is_some_and(|how| how == "0");
    let text = own.or_else(|| read_text(&dir.join("address")).filter(|_| permanent()))?;
    let is_any = text.bytes().any(|byte| byte.is_ascii_hexdigit() && byte != b'0');
    is_any.then_some(HardwareFact { part: HardwarePart::Link, text })
}

const BOARD: [&str; 4] = [
    "class/dmi/id/product_uuid",
    "class/dmi/id/product_serial",
    "class/dmi/id/board_serial",
    "firmware/devicetree/base/serial-number",
];
/// The least number of distinct characters in a serial number, which rules out all zeros and all `f`.
const SERIAL_LETTERS_MIN: usize = 3;
/// Texts that many boards have in common.
const PLACEHOLDER_SERIALS: [&str; 3] =
    ["03000200-0400-0500-0006-000700080009", "0123456789", "123456789"];
/// On a machine with many network cards, the first ones are enough.
const FACTS_MAX: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_filled_in_or_somebody_made_up_tells_nothing() {
        let root = std::env::temp_dir().join(format!("strobe-machine-{}", std::process::id()));
        let put = |path: &str, text: &str| {
            let path = root.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        assert_eq!(MachineIdentity::read(&root, &root), MachineIdentity::default());
        put("etc/machine-id", "m1\n");
        put("class/dmi/id/product_uuid", "4C4C4544-0042-3510-8054-B4C04F564433\n");
        put("class/dmi/id/product_serial", "Default string\n");
        put("class/dmi/id/board_serial", "00000000\n");
        put("firmware/devicetree/base/serial-number", "10000000abcd1234\0");
        for (name, how, address) in [
            ("eth0", "0", "02:fc:00:00:00:05"),
            ("eth1", "3", "02:fc:00:00:00:06"),
            ("eth2", "0", "00:00:00:00:00:00"),
            ("eth3", "1", "02:fc:00:00:00:09"),
            ("veth", "0", "02:fc:00:00:00:07"),
        ] {
            put(&format!("class/net/{name}/addr_assign_type"), how);
            put(&format!("class/net/{name}/address"), address);
            if name != "veth" {
                put(&format!("class/net/{name}/device/uevent"), "");
            }
        }
        put("class/net/eth1/bonding_slave/perm_hwaddr", "02:fc:00:00:00:08\n");
        let found = MachineIdentity::read(&root, &root);
        let texts: Vec<_> =
            found.hardware.iter().map(|fact| (fact.part.word(), fact.text.as_str())).collect();
        let wanted = [
            ("board", "4c4c4544-0042-3510-8054-b4c04f564433"),
            ("board", "10000000abcd1234"),
            ("link", "02:fc:00:00:00:05"),
            ("link", "02:fc:00:00:00:08"),
        ];
        assert_eq!((found.id.as_deref(), &*texts), (Some("m1"), &wanted[..]));
        fs::remove_dir_all(&root).unwrap();
    }
}
