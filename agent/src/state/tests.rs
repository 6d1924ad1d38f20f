//! Disks that are copied, and hardware that changes.

use super::*;
use crate::machine::HardwarePart;
use strobe_test_support::TestDir;

fn fresh_dir(name: &str) -> TestDir {
    TestDir::new(name).absent()
}

fn machine(id: Option<&str>) -> MachineIdentity {
    MachineIdentity { id: id.map(str::to_owned), hardware: Vec::new() }
}

/// With a machine-id that is always the same, as on a copied disk.
fn with(hardware: &[(HardwarePart, &str)]) -> MachineIdentity {
    let fact = |(part, text): &(HardwarePart, &str)| HardwareFact {
        part: *part,
        text: (*text).to_owned(),
    };
    MachineIdentity { hardware: hardware.iter().map(fact).collect(), ..machine(Some("m1")) }
}

fn text(dir: &Path) -> String {
    fs::read_to_string(dir.join(HOST_FILE)).unwrap()
}

#[test]
fn the_id_stays_and_the_boot_changes() {
    let dir = fresh_dir("stays");
    let first = StateDirectory::open(&dir, &machine(Some("m1"))).unwrap();
    assert!(matches!(StateDirectory::open(&dir, &machine(Some("m1"))), Err(StateError::Locked(_))));
    let (host, boot) = (first.host, first.boot);
    drop(first);
    for id in [Some("m1"), None] {
        let again = StateDirectory::open(&dir, &machine(id)).unwrap();
        assert_eq!((again.host, again.cloned_from), (host, None));
        assert_ne!(again.boot, boot);
    }
    assert!(!text(&dir).contains("m1"));
}

#[test]
fn a_cloned_disk_gets_an_id_of_its_own_once() {
    let dir = fresh_dir("clone");
    let original = StateDirectory::open(&dir, &machine(Some("m1"))).unwrap().host;
    fs::write(dir.join("identity.pem"), "the original's").unwrap();
    let clone = StateDirectory::open(&dir, &machine(Some("m2"))).unwrap();
    assert_ne!(clone.host, original);
    assert_eq!(clone.cloned_from, Some(original));
    assert!(clone.identity().unwrap().is_none());
    let host = clone.host;
    drop(clone);
    let again = StateDirectory::open(&dir, &machine(Some("m2"))).unwrap();
    assert_eq!((again.host, again.cloned_from), (host, Some(original)));
}

/// An image with the machine-id in it is started on many machines. They must be told apart even if no two run at once.
#[test]
fn a_copy_on_other_hardware_is_a_clone_though_its_machine_id_is_the_same() {
    let (here, there) = (fresh_dir("here"), fresh_dir("there"));
    let first = with(&[
        (HardwarePart::Board, "uuid-1"),
        (HardwarePart::Link, "02:01"),
        (HardwarePart::Link, "02:02"),
    ]);
    let original = StateDirectory::open(&here, &first).unwrap().host;
    fs::create_dir_all(&there).unwrap();
    fs::copy(here.join(HOST_FILE), there.join(HOST_FILE)).unwrap();
    fs::write(there.join("identity.pem"), "the original's").unwrap();
    let second = with(&[(HardwarePart::Board, "uuid-2"), (HardwarePart::Link, "02:03")]);
    let clone = StateDirectory::open(&there, &second).unwrap();
    assert_eq!(clone.cloned_from, Some(original));
    assert_ne!(clone.host, original);
    assert!(clone.identity().unwrap().is_none(), "it has to enrol for itself");
    let host = clone.host;
    drop(clone);
    // Each stays what it is.
    assert_eq!(StateDirectory::open(&there, &second).unwrap().host, host);
    assert_eq!(StateDirectory::open(&here, &first).unwrap().host, original);
    for secret in ["uuid-1", "02:01"] {
        assert!(!text(&here).contains(secret), "the file tells nobody the hardware");
    }
}

#[test]
fn hardware_that_changes_by_parts_is_the_same_host() {
    let dir = fresh_dir("parts");
    let start = with(&[(HardwarePart::Board, "uuid-1"), (HardwarePart::Link, "02:01")]);
    let host = StateDirectory::open(&dir, &start).unwrap().host;
    let steps: [&[(HardwarePart, &str)]; 7] = [
        // The card is replaced, then another comes.
        &[(HardwarePart::Board, "uuid-1"), (HardwarePart::Link, "02:02")],
        &[
            (HardwarePart::Board, "uuid-1"),
            (HardwarePart::Link, "02:03"),
            (HardwarePart::Link, "02:02"),
        ],
        // Not as root: the board cannot be read, and is still known.
        &[(HardwarePart::Link, "02:03")],
        // Nothing can be seen, as in a container.
        &[],
        &[(HardwarePart::Board, "uuid-1")],
        // Another board with a card of before.
        &[(HardwarePart::Board, "uuid-2"), (HardwarePart::Link, "02:03")],
        &[(HardwarePart::Board, "uuid-2"), (HardwarePart::Link, "02:04")],
    ];
    for hardware in steps {
        let state = StateDirectory::open(&dir, &with(hardware)).unwrap();
        assert_eq!((state.host, state.cloned_from), (host, None), "{hardware:?}");
    }
    // What was replaced counts no more.
    let former = StateDirectory::open(&dir, &start).unwrap();
    assert_eq!(former.cloned_from, Some(host));
}

#[test]
fn a_state_of_before_hardware_was_known_learns_it() {
    let dir = fresh_dir("before");
    let host = StateDirectory::open(&dir, &machine(Some("m1"))).unwrap().host;
    let lines: String = text(&dir)
        .lines()
        .filter(|line| !line.starts_with("hardware"))
        .map(|line| format!("{line}\n"))
        .collect();
    fs::write(dir.join(HOST_FILE), lines).unwrap();
    assert_eq!(
        StateDirectory::open(&dir, &with(&[(HardwarePart::Link, "02:01")])).unwrap().host,
        host
    );
    let other = StateDirectory::open(&dir, &with(&[(HardwarePart::Link, "02:02")])).unwrap();
    assert_eq!(other.cloned_from, Some(host));
}

#[test]
fn a_broken_file_is_named_and_never_replaced() {
    let dir = fresh_dir("broken");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join(HOST_FILE), "id = \"x\"\n").unwrap();
    assert!(matches!(
        StateDirectory::open(&dir, &MachineIdentity::default()),
        Err(StateError::Content(_))
    ));
    assert_eq!(text(&dir), "id = \"x\"\n");
}
