//! Seeded entries and filters. The stored fixtures were made from [`fixture`], so its entries must never change.

use strobe_wire::logs::{EntryMarks, LogEntry, LogLevel, LogMetadata, MetadataField};
use strobe_wire::random::SeededRandom;

use crate::filter::{LineCondition, LineTest};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SampleEntry {
    pub time_ns: i64,
    pub span: u64,
    pub flags: u8,
    pub metadata: Vec<u8>,
    pub text: Vec<u8>,
}

/// SplitMix64.
pub(super) struct SampleRandom(pub(super) SeededRandom);

impl SampleEntry {
    pub(super) fn line(time_ns: i64, text: impl Into<Vec<u8>>) -> Self {
        let text = text.into();
        Self { time_ns, span: text.len() as u64 + 1, flags: 0, metadata: Vec::new(), text }
    }

    pub(super) fn of(entry: &LogEntry<'_>) -> Self {
        let LogEntry { time_ns, span, metadata, text, .. } = *entry;
        Self { time_ns, span, flags: entry.flags(), metadata: metadata.0.into(), text: text.into() }
    }

    pub(super) fn as_entry(&self) -> LogEntry<'_> {
        LogEntry {
            time_ns: self.time_ns,
            span: self.span,
            level: LogLevel::from_flags(self.flags),
            marks: EntryMarks::from_flags(self.flags),
            metadata: LogMetadata(&self.metadata),
            text: &self.text,
        }
    }

    pub(super) fn with_field(mut self, name: &str, value: &str) -> Self {
        MetadataField { name, value }.append_to(&mut self.metadata);
        self
    }
}

/// SplitMix64, from which the released blocks in `tests/fuzz/seeds/log_block` were made. It must never change.
struct ReleasedSequence(u64);

impl ReleasedSequence {
    fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }
}

impl SampleRandom {
    pub(super) fn chunks(&mut self) -> Vec<Vec<SampleEntry>> {
        let shapes: Vec<Vec<usize>> = (0..=self.0.index(5))
            .map(|_| (0..self.0.index(9)).map(|_| self.0.index(PIECES.len() + 14)).collect())
            .collect();
        (0..=self.0.index(3)).map(|_| self.chunk(&shapes)).collect()
    }

    /// Returns tests for parts of the entries' text, so that many match, and many nearly do.
    pub(super) fn conditions(&mut self, entries: &[&SampleEntry]) -> Vec<LineCondition> {
        (0..=self.0.index(4) / 3)
            .map(|_| LineCondition {
                any_of: (0..=self.0.index(4) / 3).map(|_| self.test(entries)).collect(),
                is_negated: self.0.index(4) == 0,
            })
            .collect()
    }

    fn chunk(&mut self, shapes: &[Vec<usize>]) -> Vec<SampleEntry> {
        let unit = [1, 1_000, 1_000_000, 1_000_000_000][self.0.index(4)];
        let mut time_ns = [START_NS, START_NS, -START_NS, i64::MAX - 9][self.0.index(4)];
        let count = [0, 1, 8, 30, 140][self.0.index(5)];
        let rarity = [3, 1000][self.0.index(2)];
        (0..count)
            .map(|_| {
                time_ns = time_ns.wrapping_add((i64::from(self.0.byte()) - 20) * unit);
                let shape = &shapes[self.0.index(shapes.len())];
                let text: Vec<_> = shape.iter().map(|&piece| self.piece(piece, time_ns)).collect();
                let mut entry = SampleEntry::line(time_ns, text.concat());
                if self.0.index(rarity) == 0 {
                    entry.flags = self.0.byte() % 64;
                    entry.span = (self.0.bits() >> self.0.index(64)).max(1);
                }
                while self.0.index(rarity) == 0 {
                    let piece = self.0.index(PIECES.len() + 14);
                    let value = String::from_utf8_lossy(&self.piece(piece, time_ns)).into_owned();
                    entry = entry.with_field(["pid", "", "unit_1"][self.0.index(3)], &value);
                }
                entry
            })
            .collect()
    }

    fn piece(&mut self, piece: usize, time_ns: i64) -> Vec<u8> {
        let Some(kind) = piece.checked_sub(PIECES.len()) else { return PIECES[piece].into() };
        let few = SeededRandom::new(self.0.below(3)).bits();
        let text = match kind {
            0 => format!("{}", self.0.bits() >> self.0.index(64)),
            1 => format!("{:04}", self.0.index(20_000)),
            2 => format!(
                "{}.{:0width$}",
                self.0.index(20),
                self.0.index(300),
                width = self.0.index(20)
            ),
            3 => format!("{:016x}", self.0.bits()),
            4 => format!("{few:016x}{few:x}"),
            5 => uuid(few),
            6 => uuid(self.0.bits()),
            7 => clock(time_ns),
            8 => format!("{:02}:{:02}:{:02}", self.0.index(26), self.0.index(62), self.0.index(62)),
            9 => format!(
                "12:00:00{}{}",
                [".", ","][self.0.index(2)],
                self.0.bits() >> self.0.index(64)
            ),
            10 => format!("10.0.{}.{}", self.0.index(2), self.0.index(3)),
            11 => format!("error{}x{}", self.0.index(2), self.0.index(2)),
            12 => format!("{}", self.0.index(3)),
            _ => return (0..self.0.index(6)).map(|_| self.0.byte()).collect(),
        };
        text.into()
    }

    fn test(&mut self, entries: &[&SampleEntry]) -> LineTest {
        let needle = self.needle(entries);
        let first = regex::escape(&String::from_utf8_lossy(&needle));
        let second = regex::escape(&String::from_utf8_lossy(&self.needle(entries)));
        LineTest::Regex(match self.0.index(16) {
            0 | 1 => format!("(?i){}", first.to_uppercase()),
            2 => format!("{first}.*{second}"),
            3 => format!("(?i)({first})|{second}"),
            4 => format!("^{first}"),
            5 => format!(".*({first})+(?:{second})?"),
            6 => format!("{first}[0-9](?-u:[a-c\\xff])?\\b"),
            7 => format!("({first}){{2}}"),
            8 => ["(?i)disk", "(?i)ошибка", "[äд]", "\\d\\d:", "", "[^\\s\\S]"][self.0.index(6)]
                .into(),
            _ => return LineTest::Contains(needle),
        })
    }

    fn needle(&mut self, entries: &[&SampleEntry]) -> Vec<u8> {
        let Some(entry) = entries.get(self.0.index(entries.len().max(1))) else {
            return Vec::new();
        };
        let rest = &entry.text[self.0.index(entry.text.len() / 2 + 1)..];
        let length = [1, 2, 3, 5, 9, 20, 63, 64, 65, 100][self.0.index(10)];
        let mut needle = rest[..rest.len().min(length)].to_vec();
        if let Some(last) = needle.last_mut().filter(|_| self.0.index(6) == 0) {
            *last ^= 1;
        }
        needle
    }
}

/// Returns entries that use every type of column and every way to store integers.
pub(super) fn fixture() -> Vec<Vec<SampleEntry>> {
    let mut random = ReleasedSequence(1);
    let requests = (0..300_u32).map(|index| {
        let time_ns = START_NS + i64::from(index) * 1_000_000_000 + i64::from(random.bits().to_le_bytes()[0]) * 1_000_000;
        let trace = ReleasedSequence(u64::from(index / 4 - index % 2 * (index / 4).min(1))).bits();
        let text = format!(
            "{} host-1a2 request {index:05} took {}.{:02} ms, trace {trace:016x} user {} status {} at 01:02:0{},5",
            clock(time_ns),
            random.bits() >> (40 + random.bits() % 20),
            random.bits() % 100,
            uuid(ReleasedSequence(random.bits() % 5).bits()),
            [200, 404, 50_000][usize::try_from(random.bits() % 3).unwrap()],
            index / 100,
        );
        SampleEntry::line(time_ns, text)
    });
    let requests = requests.collect();

    let odd =
        SampleEntry { span: 1, flags: 5 | 8, ..SampleEntry::line(-7, *b"a\xff\n\tat 10.0.0.1") };
    let gap = SampleEntry { flags: 16, ..SampleEntry::line(START_NS + 1, "lost 12 bytes") };
    vec![requests, Vec::new(), vec![odd.with_field("pid", "12").with_field("unit", ""), gap]]
}

pub(super) fn clock(time_ns: i64) -> String {
    let ms = time_ns.rem_euclid(86_400_000_000_000) / 1_000_000;
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}

fn uuid(bits: u64) -> String {
    let short = bits & 0xffff;
    format!("{:08x}-{short:04x}-4abc-{short:04x}-{:012x}", bits >> 32, bits >> 16)
}

pub(super) const START_NS: i64 = 1_700_000_000_000_000_000;
const PIECES: [&str; 18] = [
    " ",
    " ",
    " ",
    ":",
    ".",
    "-",
    "\n",
    "a",
    "e",
    "Error ",
    " took ",
    "ms",
    "0",
    "aaa",
    "di\u{17f}\u{212a}",
    " Disk",
    "Ошибка",
    "\u{e4}\u{f4}",
];
