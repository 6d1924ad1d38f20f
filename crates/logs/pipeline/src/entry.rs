//! What a decoder is given with the bytes of a file, and what it returns.

use strobe_wire::logs::PlacedEntry;

/// When bytes were read and written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadTimes {
    /// The wall clock.
    pub now_ns: i64,
    /// The file's modification time.
    pub modified_ns: i64,
    /// The reader had reached the end of the file a moment ago, so these bytes are new. Otherwise they are a backlog.
    pub is_live: bool,
}

/// What the reader of a file has found out about the times of its lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TimeHints {
    /// The writer's zone, if it is not the host's.
    pub zone_offset_s: Option<i32>,
    /// `None` if the lines are read as they are written.
    pub unwatched: Option<UnwatchedWrites>,
    /// How much has been added since the reader was last at the end. `None` for what the file came with.
    pub appended_bytes: Option<u64>,
}

/// The part of a file that was written while its reader was stopped or behind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnwatchedWrites {
    /// None of it is older.
    pub since_ns: i64,
    /// The file's size at its modification time.
    pub end_offset: u64,
}

/// An entry, and the source of the file that it belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DecodedEntry<'a> {
    /// The source.
    pub channel: OutputChannel,
    /// The entry. It may begin after the end of the channel's previous one, and then needs a new run.
    pub placed: PlacedEntry<'a>,
}

/// One of the sources in a file. Each has positions of its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum OutputChannel {
    /// The lines of an ordinary file, and the malformed lines of a container's log.
    Plain,
    /// A container's standard output.
    Stdout,
    /// A container's standard error.
    Stderr,
}

/// What a decoder met since it was last asked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DecoderCounts {
    /// Lines that were too long.
    pub cut_lines: u64,
    /// Bytes in holes.
    pub skipped_nul_bytes: u64,
    /// Timestamps that were replaced because they are in the future or before the year 2000.
    pub implausible_times: u64,
    /// The file is binary, and nothing more of it is decoded. This stays set.
    pub is_binary: bool,
}

impl ReadTimes {
    /// Returns the latest time at which the bytes can have been written.
    pub(crate) fn written_ns(self) -> i64 {
        // Some file systems and archives have no modification times.
        if self.is_live || self.modified_ns <= 0 {
            return self.now_ns;
        }
        self.modified_ns.min(self.now_ns)
    }
}
