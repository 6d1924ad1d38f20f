//! The ring with real threads.

use super::*;
use std::sync::atomic::Ordering::Relaxed;

#[test]
fn a_record_is_refused_above_its_limit_until_the_reader_releases() {
    let ring = RecordRing::new(64).unwrap();
    assert_eq!(ring.push(&[1; 24], 8), Some(4));
    assert_eq!(ring.push(&[2; 17], 7), None);
    assert_eq!(ring.push(&[3; 17], 8), Some(8));

    let mut reader = RingReader::default();
    let mut record = Vec::new();
    assert!(reader.pop(&ring, &mut record));
    assert_eq!(ring.push(&[4], 8), None);
    reader.release(&ring);
    assert_eq!(ring.push(&[4], 8), Some(6));
}

/// The ring is small, so that it wraps and fills all the time.
#[test]
fn each_writers_records_arrive_whole_once_and_in_order() {
    const WRITERS: u8 = 4;
    let rounds = std::env::var("STROBE_ROUNDS").map_or(20_000, |text| text.parse().unwrap());
    let record_of = |writer: u8, number: usize| {
        let filling = (0..number % 61).map(move |at| (number + at).to_le_bytes()[0]);
        Vec::from_iter([writer].into_iter().chain(filling))
    };
    let ring = std::sync::Arc::new(RecordRing::new(4096).unwrap());
    for writer in 0..WRITERS {
        let ring = ring.clone();
        std::thread::spawn(move || {
            for record in (0..rounds).map(|number| record_of(writer, number)) {
                while ring.push(&record, ring.capacity()).is_none() {
                    std::thread::yield_now();
                }
            }
        });
    }

    let mut reader = RingReader::default();
    let mut record = Vec::new();
    let mut counts = [0; WRITERS as usize];
    while counts.iter().sum::<usize>() < usize::from(WRITERS) * rounds {
        if !reader.pop(&ring, &mut record) {
            std::thread::yield_now();
            continue;
        }
        let count = &mut counts[usize::from(record[0])];
        assert_eq!(record, record_of(record[0], *count));
        *count += 1;
        reader.release(&ring);
    }
    assert!(ring.words.iter().all(|word| word.load(Relaxed) == 0));
}
