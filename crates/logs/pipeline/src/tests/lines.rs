//! Line endings, encodings, holes, long lines and binary files.

use super::exactly_once::utf16;
use super::*;
use strobe_wire::logs::ENTRY_TEXT_BYTES_MAX;
use strobe_wire::random::SeededRandom;

#[test]
fn lines_lose_their_endings_and_nothing_else() {
    let reading = read(b"\xef\xbb\xbfone\r\n\n\x1b[31mtwo\rstill\n\xff\xfe\0\x01 bad\nlast");
    let texts: Vec<_> = reading.entries.iter().map(|entry| entry.text.as_slice()).collect();
    assert_eq!(texts, [&b"one"[..], b"", b"\x1b[31mtwo\rstill", b"\xff\xfe\0\x01 bad", b"last"]);
    let ends: Vec<_> = reading.entries.iter().map(|entry| entry.end).collect();
    assert_eq!(ends, [4, 5, 20, 29, 33]);
}

#[test]
fn utf16_is_converted_with_or_without_a_byte_order_mark() {
    for text in ["\u{feff}größe 🦀\r\n\u{10a}\u{a0d}\n", "größe 🦀\r\n\u{10a}\u{a0d}\n"] {
        for is_big_endian in [false, true] {
            assert_eq!(read(utf16(text, is_big_endian)).texts(), ["größe 🦀", "\u{10a}\u{a0d}"]);
        }
    }
    assert_eq!(read(b"\xff\xfe\x00\xd8a\0\n\0").texts(), ["\u{fffd}a"]);
}

#[test]
fn a_hole_is_skipped_and_ends_a_torn_line() {
    let mut reading = read([&[0; 5000][..], b"one\ntor", &[0; 100], b"two\n", &[0; 3]].concat());
    assert_eq!(reading.texts(), ["one", "tor", "two"]);
    assert_eq!(reading.decoder.state().file_offset(), 5114);
    assert_eq!(
        reading.decoder.take_counts(),
        DecoderCounts { skipped_nul_bytes: 5103, ..Default::default() }
    );
}

#[test]
fn a_line_of_100_mb_is_cut_and_reading_continues() {
    let mut reading = Reading::new(&PipelineOptions::default());
    let piece = vec![b'x'; 1 << 20];
    for _ in 0..100 {
        reading.push(&piece);
        assert_eq!(reading.entries.len(), 1);
        assert!(format!("{:?}", reading.decoder).len() < 2000, "the decoder holds none of it");
    }
    assert_eq!(reading.decoder.state().file_offset(), 100 << 20);

    reading.push("\nnext\n").flush();
    assert_eq!(reading.entries[0].text.len(), ENTRY_TEXT_BYTES_MAX);
    assert!(reading.entries[0].marks.is_truncated);
    assert_eq!(reading.entries[1].text, b"next");
    assert_eq!(reading.decoder.take_counts().cut_lines, 1);
}

#[test]
fn a_line_that_just_fits_is_not_marked() {
    let reading = read("x".repeat(ENTRY_TEXT_BYTES_MAX) + "\r\n");
    assert!(!reading.entries[0].marks.is_truncated);
}

#[test]
fn a_flushed_line_gains_only_its_rest() {
    let mut reading = Reading::new(&PipelineOptions::default());
    reading.push("a");
    assert!(reading.decoder.has_pending_line());
    reading.flush().push("bc\r").flush();
    assert!(!reading.decoder.has_pending_line());
    reading.push("\nde").flush().push("f\n").flush();
    assert_eq!(reading.texts(), ["a", "bc", "de", "f"]);
}

#[test]
fn binary_files_are_reported_and_not_emitted() {
    let mut random = SeededRandom::new(1);
    let noise: Vec<u8> = (0..5000).map(|_| random.byte()).collect();
    let logins = [&b"\x07\0\0\0\x10\x27\0\0pts/0"[..], &[0; 27], b"root", &[0; 300], b"\n\x65"]
        .concat()
        .repeat(9);
    let program = std::fs::read(std::env::current_exe().unwrap()).unwrap();

    for bytes in [&noise, &logins, &program[..65536], b"\x1f\x8b\x08\0tiny\n"] {
        let mut reading = read(bytes);
        assert_eq!(reading.entries, []);
        assert!(reading.decoder.take_counts().is_binary);
        assert_eq!(reading.decoder.state().file_offset(), bytes.len() as u64);
    }

    let forced = PipelineOptions { format: Some("plain".into()), ..Default::default() };
    assert_ne!(read_with(&forced, &noise).entries, []);
}

#[test]
fn text_with_separators_or_another_encoding_is_not_binary() {
    for line in [
        &b"8=FIX.4.2\x019=65\x0135=A\x01\n"[..],
        b"\xcf\xf0\xe8\xe2\xe5\xf2\n",
        b"\x1b[1ma\x08\x07\n",
    ] {
        assert_eq!(read(line.repeat(500)).entries.len(), 500);
    }
}

#[test]
fn an_idle_decoder_is_small() {
    assert!(size_of::<FileDecoder>() <= 512, "{}", size_of::<FileDecoder>());
}
