//! The spool of a host with many large sections.

use super::*;

const SECTIONS: u64 = 20;

/// Spools `seconds` of sections whose 400 counters each grow by a little. Returns the frames.
fn fill(world: &mut World, seconds: u64) -> Vec<Vec<u8>> {
    let section = |number: u64| {
        let column = |at: u64| Column {
            name: format!("node_network_{}_total", at % 16),
            labels: Labels::of(&[("device", &format!("cali{:011x}", number * 25 + at / 16))]),
            kind: ColumnKind::Counter { scale: 0 },
        };
        let columns = (0..400).map(column).collect();
        world.table.publish(&Arc::new(Schema { section: format!("net.{number}"), columns }))
    };
    let schemas: Vec<SchemaId> = (0..SECTIONS).map(section).collect();

    let mut frames = Vec::new();
    for second in 0..seconds {
        for &schema in &schemas {
            world.seq += 1;
            let header = FrameHeader {
                kind: FrameKind::Row,
                host: HOST,
                boot: world.boot,
                seq: Seq(world.seq),
                wall_ns: second.cast_signed() * 1_000_000_000,
                boottime_ns: second * 1_000_000_000,
                schema,
            };
            let values: Vec<u64> =
                (0..400).map(|at| u64::from(at % 4 == 0) * at * second).collect();
            let row = RowPayload { values: &values, valid: &[0xff; 50], scores: &[] };
            let mut frame = vec![0; FRAME_BYTES_MAX];
            let length = frame::seal_row(&mut frame, &header, &row).unwrap();
            frame.truncate(length);
            world.spool.put(&frame, &world.table);
            frames.push(frame);
        }
        world.spool.flush(now());
    }
    frames
}

/// Returns the rows that are left, after checking them against what was put.
fn rows(spool: &mut Spool, frames: &[Vec<u8>]) -> Vec<SpoolMark> {
    let mut marks = Vec::new();
    spool.rewind();
    while let Some(next) = spool.next() {
        if let SpooledItem::Frame { schema: Some(_), bytes, mark } = next {
            assert_eq!(bytes, frames[usize::try_from(mark.seq).unwrap() - 1]);
            marks.push(mark);
        }
    }
    marks
}

fn world(folder: &Folder, disk_bytes_max: u64) -> World {
    World::new(&SpoolConfig { disk_bytes_max, ..folder.config() })
}

/// Rows are stored as deltas, and a file must have room for them beside its schemas.
#[test]
fn it_holds_five_times_its_size_and_resumes_in_the_middle_of_a_file() {
    let folder = Folder::new("dense");
    let mut world = world(&folder, 8 << 20);
    let frames = fill(&mut world, 640);
    assert!(5 * (8 << 20) < frames.iter().map(Vec::len).sum::<usize>());
    assert_eq!(world.spool.counters.snapshot().lost, 0);

    let marks = rows(&mut world.spool, &frames);
    assert_eq!(marks.len(), frames.len());
    marks[..5003].iter().for_each(|mark| world.spool.release(*mark));
    world.spool.close(now());
    world.next_boot();
    assert_eq!(rows(&mut world.spool, &frames), marks[5003..]);
    assert_eq!(orphans(&mut world.spool), 0);
}

#[test]
fn thinned_rows_keep_their_values() {
    let folder = Folder::new("dense-thinned");
    let mut world = world(&folder, 2 << 20);
    let frames = fill(&mut world, 400);
    let kept = rows(&mut world.spool, &frames);
    assert_eq!(kept.len() as u64 + world.spool.counters.snapshot().lost, frames.len() as u64);
    assert!(kept.len() < frames.len() / 2);
    assert_eq!(orphans(&mut world.spool), 0);
}

#[test]
fn a_damaged_delta_costs_at_most_a_minute_of_its_section() {
    let folder = Folder::new("dense-damaged");
    let mut world = world(&folder, 8 << 20);
    let frames = fill(&mut world, 300);
    let path = world.config.dir.join("0000000000000001.log");
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.len() * 3 / 4;
    bytes[at] ^= 1;
    fs::write(&path, bytes).unwrap();

    world.next_boot();
    let lost = frames.len() - rows(&mut world.spool, &frames).len();
    assert!((1..=60).contains(&lost), "{lost}");
}

/// The golden file has packed schemas, whole rows and deltas. It is never made again.
#[test]
fn a_spool_with_deltas_is_what_it_was() {
    let folder = Folder::new("dense-golden");
    let mut world = world(&folder, 64 << 10);
    for _ in 0..3 {
        world.put(20);
    }
    let written = fs::read(world.config.dir.join("0000000000000001.log")).unwrap();
    let golden =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/golden/v2/spool/0000000000000001.log");
    assert!(written == fs::read(golden).unwrap());

    world.next_boot();
    assert_eq!(seqs(&take(&mut world.spool, usize::MAX)), all(1, 1..=60));
}
