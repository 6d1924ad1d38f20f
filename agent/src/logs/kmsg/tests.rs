//! A FIFO stands for the device here. tests/e2e/cross boots a kernel whose log can be written to.

use super::config::KmsgConfig;
use super::record::KernelMessage;
use crate::logs::record_sink::{RecordSink, RunningInput};
use proptest::prelude::*;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use strobe_test_support::TestDir;
use strobe_wire::logs::LogLevel;

fn config(dir: &Path) -> KmsgConfig {
    KmsgConfig { rootfs: dir.into(), procfs: dir.into(), journal_directories: Vec::new() }
}

fn create(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Runs the input on a kernel whose buffer has these messages, until the sink has `total`.
fn run(dir: &Path, boot: u8, buffer: &str, sink: &mut RecordSink, total: usize) {
    let boot_id = format!("{boot:08x}-1111-2222-3333-444444444444\n");
    create(&dir.join("sys/kernel/random/boot_id"), &boot_id);
    let path = config(dir).path();
    fs::create_dir_all(dir.join("dev")).unwrap();
    let _ = nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU);
    let mut device = fs::File::options().read(true).write(true).open(path).unwrap();
    device.write_all(buffer.as_bytes()).unwrap();

    let input = RunningInput::start(dir, |context| super::start(&config(dir), context));
    input.deliver_until(sink, |sink| sink.records.len() >= total);
}

#[test]
fn each_message_is_stored_once_and_losses_are_marked() {
    let dir = TestDir::new("kmsg");
    let mut sink = RecordSink::default();
    let first = "3,40,5,-;a\n SUBSYSTEM=block\n DEVICE=b8:0\n30,41,6,-;b\n";
    run(&dir, 1, first, &mut sink, 2);
    assert_eq!(sink.records[0].labels, "input=kmsg service_name=kernel");
    assert_eq!(sink.records[0].level, LogLevel::Error);
    assert_eq!(sink.records[1].labels, "input=kmsg service_name=kmsg");

    let early_position = fs::read(dir.join("kmsg")).unwrap();
    run(&dir, 1, &format!("{first}6,42,7,-;c\n"), &mut sink, 3);
    assert_eq!((sink.duplicates, sink.marked_lost()), (0, 0));

    // As after a crash, the position is behind.
    fs::write(dir.join("kmsg"), early_position).unwrap();
    run(&dir, 1, "6,42,7,-;c\n6,50,8,-;d\n", &mut sink, 4);
    assert_eq!(sink.marked_lost(), 7);

    run(&dir, 2, "6,2,1,-;e\n", &mut sink, 5);
    assert_eq!(sink.texts(), ["a", "b", "c", "d", "e"]);
    assert_eq!(sink.marked_lost(), 9);
}

#[test]
fn it_is_left_to_a_journal_that_is_collected_and_has_the_messages() {
    let dir = TestDir::new("kmsg-journal");
    let both = KmsgConfig { journal_directories: vec![dir.join("journal")], ..config(&dir) };
    create(&dir.join("journal/0123/system.journal"), "");
    assert!(!both.is_in_journal());

    create(&dir.join("run/systemd/journal/kernel-seqnum"), "");
    assert!(both.is_in_journal());
    assert!(!config(&dir).is_in_journal());
}

#[test]
fn escapes_are_undone_once() {
    let message = KernelMessage::parse(br"4,7,9,c,caller=T1;a;b\x0a\xc3\xa9\x5cx41\xZ").unwrap();
    assert_eq!(message.text, "a;b\né\\x41\\xZ".as_bytes());
    assert_eq!((message.sequence, message.time_ns, message.severity), (7, 9000, 4));
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(71),
        ..ProptestConfig::default()
    })]

    #[test]
    fn any_text_survives_and_any_cut_is_harmless(text: Vec<u8>, cut: prop::sample::Index) {
        let escaped = text.iter().map(|&byte| match byte {
            b' '..=b'~' if byte != b'\\' => char::from(byte).to_string(),
            _ => format!("\\x{byte:02x}"),
        });
        let line = format!("6,1,2,-;{}", String::from_iter(escaped)).into_bytes();
        prop_assert_eq!(KernelMessage::parse(&line).unwrap().text, text);

        let length = cut.index(line.len());
        prop_assert_eq!(KernelMessage::parse(&line[..length]).is_some(), length >= 8);
    }
}
