//! Keys, messages, and a store in an encrypted directory.

use super::pages::{ByteRun, PagedFile, PagedWriter, encrypted_bytes};
use super::{DirectoryKeys, KEYRING_FILES, KeyAccess, MasterKeys};
use crate::test_fixtures::{HOST, Place, T0, dump, files, settle, write, write_one};
use crate::{OpenedStore, check};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_wire::ids::HostId;

/// Master keys that each repeat one hexadecimal digit.
fn masters(digits: &str) -> MasterKeys {
    let lines = digits.chars().map(|digit| digit.to_string().repeat(64) + "\n");
    MasterKeys::parse(&lines.collect::<String>()).unwrap()
}

fn unlock(place: &Place, digits: &str) -> std::io::Result<Arc<DirectoryKeys>> {
    fs::create_dir_all(&place.0).unwrap();
    DirectoryKeys::unlock(&place.0, masters(digits), KeyAccess::Maintain)
}

fn message(keys: &DirectoryKeys) -> Vec<u8> {
    keys.encryptor().unwrap().encrypt(b"here", b"secret")
}

fn opens(keys: &DirectoryKeys, message: &[u8]) -> bool {
    keys.decryptor().decrypt(b"here", message.to_vec()).is_ok_and(|plain| plain == b"secret")
}

fn stored(place: &Place) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = [files(&place.0.join("wal"), "log"), files(&place.0.join("segments"), "seg")];
    paths.concat().into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

fn readable_files(place: &Place) -> usize {
    stored(place).values().filter(|bytes| bytes.windows(8).any(|it| it == b"instance")).count()
}

fn flip(path: &Path, at: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// Fills a segment of several pages, and leaves further rows in the WAL.
fn fill(place: &Place) {
    let (_, mut writer, _) = place.open();
    (1..100).for_each(|host| write(&mut writer, HostId(host), 0..40));
    settle(&mut writer, T0 + 640_000);
    write(&mut writer, HOST, 700..1000);
}

/// The message was made with Node.js' `crypto` from the description in `message.rs`.
#[test]
fn a_message_of_another_implementation_opens() {
    use base64::Engine as _;
    let message = base64::prelude::BASE64_STANDARD
        .decode("f1NFMRUbziAMNBkIBwcHBwcHBwcHBwcHBwcHBwAAAAWpmaX6GLoA0YYElq1UBG/dswkWZmsp")
        .unwrap();
    let key = masters("1").0.remove(0);
    let mut decryptor = super::Decryptor::new(Arc::new([(key.id, key)].into()));
    assert_eq!(decryptor.decrypt(b"here", message).unwrap(), b"secret");
}

#[test]
fn every_change_to_a_message_is_noticed() {
    let place = Place::new("changed-message");
    let keys = unlock(&place, "1").unwrap();
    let message = message(&keys);
    assert!(opens(&keys, &message));

    for at in 0..message.len() {
        let mut changed = message.clone();
        changed[at] ^= 1;
        assert!(!opens(&keys, &changed) && !opens(&keys, &message[..at]), "byte {at}");
    }
    assert!(keys.decryptor().decrypt(b"elsewhere", message).is_err());
}

#[test]
fn no_key_stream_repeats_over_restarts() {
    let (place, mut seen) = (Place::new("nonces"), BTreeSet::new());
    for _ in 0..20 {
        let mut encryptor = unlock(&place, "1").unwrap().encryptor().unwrap();
        for _ in 0..20 {
            let mut zeros = [0; 16];
            encryptor.encrypt_in_place(b"", &mut zeros);
            assert!(seen.insert(zeros));
        }
    }
}

#[test]
fn a_retired_key_opens_nothing_newer_even_with_an_old_keyring() {
    let (place, stolen) = (Place::new("rotation"), Place::new("rotation-stolen"));
    let keys = unlock(&place, "1").unwrap();
    let old = message(&keys);
    assert!(keys.change_masters(masters("3")).is_err(), "no key in common");
    assert!(keys.change_masters(masters("21")).unwrap());
    assert!(!keys.change_masters(masters("12")).unwrap(), "the order does not matter");

    fs::create_dir_all(&stolen.0).unwrap();
    fs::copy(place.0.join("keyring"), stolen.0.join("keyring")).unwrap();
    assert!(keys.change_masters(masters("2")).unwrap());
    let new = message(&keys);

    let why = unlock(&place, "1").unwrap_err().to_string();
    assert!(why.contains(&format!("with key {}", masters("2").ids()[0])), "{why}");
    let (keys, thief) = (unlock(&place, "2").unwrap(), unlock(&stolen, "1").unwrap());
    assert!(opens(&keys, &old) && opens(&keys, &new));
    assert!(opens(&thief, &old) && !opens(&thief, &new));
}

#[test]
fn a_broker_that_keeps_an_old_key_does_not_expose_the_others() {
    let places = ["ahead", "behind", "outside"].map(Place::new);
    let all = [(0, "2"), (1, "12"), (2, "1")].map(|(at, keys)| unlock(&places[at], keys).unwrap());
    let mut shared = BTreeMap::new();
    for keys in &all {
        shared.extend(keys.exchange(&shared).unwrap().add);
    }

    let message = message(&all[0]);
    assert_eq!(all.map(|keys| opens(&keys, &message)), [true, true, false]);
}

#[test]
fn one_damaged_copy_of_the_keyring_is_repaired_and_two_are_refused() {
    let place = Place::new("keyring");
    let message = message(&unlock(&place, "1").unwrap());
    for name in KEYRING_FILES {
        flip(&place.0.join(name), 22);
        assert!(opens(&unlock(&place, "1").unwrap(), &message));
    }

    KEYRING_FILES.iter().for_each(|name| flip(&place.0.join(name), 22));
    assert!(unlock(&place, "1").unwrap_err().to_string().contains("damaged"));
}

#[test]
fn errors_about_a_key_file_name_the_line_and_never_the_key() {
    let line = MasterKeys::generate_line().unwrap();
    let keys = MasterKeys::parse(&format!("# ours\r\n\r\n  {line}{line}")).unwrap();
    assert!(matches!(keys.ids()[..], [id] if line.contains(&id.to_string())));
    assert_eq!(format!("{keys:?}"), format!("MasterKeys([SecretKey({})])", keys.ids()[0]));

    let why = MasterKeys::parse(&format!("{line}hunter2")).unwrap_err();
    assert!(why.starts_with("line 2 is not a valid key") && !why.contains("hunter2"), "{why}");
    assert!(MasterKeys::parse("# none").unwrap_err().starts_with("the file contains no key"));
}

#[test]
fn a_plain_store_is_converted_and_reads_the_same() {
    let place = Place::new("conversion");
    fill(&place);
    let before = dump(&place.open().0);
    assert!(2 <= readable_files(&place));

    unlock(&place, "1").unwrap();
    let (store, mut writer, _) = place.open();
    assert_eq!(store.files_to_encrypt(), stored(&place).len());
    assert_eq!(dump(&store), before);
    settle(&mut writer, T0 + 1_000_000);
    assert_eq!((store.files_to_encrypt(), readable_files(&place)), (0, 0));
    assert_eq!(dump(&store), before);

    drop((store, writer));
    assert_eq!(dump(&place.open().0), before);
    assert_eq!(check(&place.0).unwrap().damage, [""; 0]);
}

#[test]
fn without_its_keys_a_store_is_refused_and_left_as_it_is() {
    let place = Place::new("keyless");
    unlock(&place, "1").unwrap();
    fill(&place);
    let before = stored(&place);
    assert_eq!(readable_files(&place), 0);
    assert!(300 < check(&place.0).unwrap().wal_records);

    DirectoryKeys::forget(&place.0);
    for why in [OpenedStore::open(place.config(), T0).unwrap_err(), check(&place.0).unwrap_err()] {
        assert!(why.to_string().contains("encryption_key_file is not set"), "{why}");
    }
    assert!(stored(&place) == before);
}

#[test]
fn a_torn_or_discarded_commit_costs_no_other() {
    let place = Place::new("torn-pack");
    unlock(&place, "1").unwrap();
    let (_, mut writer, _) = place.open();
    write_one(&mut writer, 50);
    writer.discard();
    write(&mut writer, HOST, 0..3);
    let whole = usize::try_from(writer.synced().offset).unwrap();
    write(&mut writer, HOST, 3..4);
    drop(writer);

    let (path, bytes) = stored(&place).pop_first().unwrap();
    for length in (whole + 1..bytes.len()).step_by(13) {
        fs::write(&path, &bytes[..length]).unwrap();
        let (store, _, recovery) = place.open();
        assert_eq!((dump(&store)[0].1.len(), recovery.damage.len()), (3, 1));
    }
}

#[test]
fn a_damaged_page_is_reported_and_the_others_are_kept() {
    let place = Place::new("damaged-page");
    unlock(&place, "1").unwrap();
    fill(&place);
    let (path, bytes) = stored(&place).pop_first().unwrap();

    // The first page's magic and key id, a page in the middle, and the footer.
    for at in [0, 5, 9000, bytes.len() - 1] {
        flip(&path, at);
        let report = check(&place.0).unwrap();
        assert!(!report.damage.is_empty() && 70 < report.blocks, "byte {at}: {report:?}");
        flip(&path, at);
    }
}

#[test]
fn segments_are_handed_over_between_stores_with_different_keys() {
    let (there, here) = (Place::new("handed-from"), Place::new("handed-to"));
    unlock(&there, "1").and_then(|_| unlock(&here, "2")).unwrap();
    fill(&there);
    let ((from, mut leaving, _), (to, mut staying, _)) = (there.open(), here.open());
    leaving.complete(T0 + 1_000_000).unwrap();

    for listing in from.segment_listings(9) {
        let sent = from.sent_segment(listing.id, 9).unwrap().unwrap();
        let mut incoming = to.incoming_segment(2, listing.id).unwrap();
        while incoming.bytes() < sent.bytes {
            incoming.append(&sent.read(incoming.bytes(), 5000).unwrap()).unwrap();
        }
        incoming.finish(sent.checksum).unwrap();
    }
    staying.adopt(2, from.whole_from(), T0 + 1_000_000).unwrap();
    assert_eq!((dump(&to), readable_files(&here)), (dump(&from), 0));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(17), ..ProptestConfig::default() })]

    #[test]
    fn any_part_of_a_paged_file_reads_back(
        length in prop_oneof![1..20_000_usize, 8191..8194_usize],
        [piece, from, count] in [1..9000_usize, 0..20_000, 0..20_000],
    ) {
        let place = Place::new("pages");
        unlock(&place, "1").unwrap();
        let plain: Vec<u8> = (0..251).cycle().take(length).collect();
        let path = place.0.join("file");
        let mut writer = PagedWriter::create(&path).unwrap();
        plain.chunks(piece).for_each(|piece| writer.write_all(piece).unwrap());
        writer.finish().unwrap();
        assert_eq!(path.metadata().unwrap().len(), encrypted_bytes(length as u64));

        let unlinked = PagedFile::unlinked(&place.0.join("young")).unwrap();
        let start = unlinked.write_item(b"first", 0).unwrap();
        let end = unlinked.write_item(&plain, start).unwrap();
        assert_eq!(end - start, encrypted_bytes(length as u64));

        let (from, mut out) = (from % length, vec![0; count % length]);
        for (file, start) in [(PagedFile::open(&path).unwrap(), 0), (unlinked, start)] {
            out.fill(255);
            let read = file.read_item(ByteRun { start, bytes: length as u64 }, from as u64, &mut out);
            assert_eq!(read.ok().map(|()| &out[..]), plain.get(from..from + out.len()));
        }
    }

    #[test]
    fn a_key_reads_the_same_in_both_notations(key: [u8; 32], comment in "[^\n]*") {
        use base64::Engine as _;
        let hex = key.map(|byte| format!("{byte:02X}")).concat();
        let text = format!("{hex} #{comment}\n{}", base64::prelude::BASE64_STANDARD.encode(key));
        let keys = MasterKeys::parse(&text).unwrap().0;
        assert!(keys.len() == 1 && keys[0].bytes == key);
    }
}
