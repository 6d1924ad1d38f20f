//! One log file from its creation until its last copy is gone, under whatever names and inodes it has meanwhile.

#![deny(clippy::indexing_slicing)]

use super::file_system::{FileStamp, FileStat};
use super::fingerprint::Fingerprint;
use super::names::Compression;
use crate::logs::queue::BatchNumber;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;
use strobe_log_pipeline::SenderClock;
use strobe_log_pipeline::{DecoderState, FileDecoder};
use strobe_wire::logs::{LogLabel, LogSourceId, varint};

/// Names a generation in the table and in the checkpoint.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct GenerationKey(pub(super) u64);

/// A file's content, where it is, and how far it has been delivered. All but `run` is in the checkpoint.
#[derive(Debug)]
pub(super) struct Generation {
    /// The path before rotation, without symbolic links. Generations that share it are a family.
    pub(super) family: Arc<Path>,
    /// The `filename` label: the path that a glob matched.
    pub(super) filename: Arc<Path>,
    /// Where it was last seen.
    pub(super) place: FilePlace,
    pub(super) stamp: FileStamp,
    pub(super) fingerprint: Fingerprint,
    /// The length of the content, as far as it has been seen; [`UNKNOWN_END`] for an archive.
    pub(super) end: u64,
    /// Generations of one stream are read in this order.
    pub(super) sequence: u64,
    pub(super) role: GenerationRole,
    /// The size at which a copy was found to be one.
    pub(super) examined_size: u64,
    /// It is no longer under the name at which it was written.
    pub(super) is_rotated: bool,
    pub(super) is_binary: bool,
    /// There is evidence that it was written to after it was last seen.
    pub(super) has_unseen_writes: bool,
    /// It is assigned just before the first read, so that ids sort like the generations.
    pub(super) id: Option<LogSourceId>,
    pub(super) docker_name: Option<Box<str>>,
    pub(super) committed: ReadPosition,
    /// A loss whose gap marker has not been acknowledged.
    pub(super) loss: Option<FileLoss>,
    pub(super) run: GenerationRun,
}

#[derive(Clone, Debug)]
pub(super) struct FilePlace {
    pub(super) path: Arc<Path>,
    /// `None` once the inode is known to hold other content.
    pub(super) inode: Option<u64>,
    pub(super) birth_ns: i64,
    pub(super) mount_id: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum GenerationRole {
    Read,
    /// So far it only repeats the beginning of another file, as the copy of `copytruncate` does.
    Copy,
    /// An archive that is older than the configuration, or has an unsupported format.
    Skip,
}

/// How far a generation has been turned into entries.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReadPosition {
    pub(super) resume: DecoderState,
    /// All before this offset has been emitted. It is after `resume` if the last line has no newline.
    pub(super) emitted: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct FileLoss {
    pub(super) cause: LossCause,
    /// 0 if the amount is unknown.
    pub(super) bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LossCause {
    Vanished,
    ShortCopy,
    DamagedArchive,
    OversizedArchive,
}

/// What is known of a generation only while the agent runs.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(super) struct GenerationRun {
    /// The index of its source in the configuration.
    pub(super) source: usize,
    pub(super) presence: FilePresence,
    /// `None` until it has been seen by this process.
    pub(super) device: Option<u64>,
    /// Its content has been compared since the last event on its name.
    pub(super) is_verified: bool,
    pub(super) is_id_durable: bool,
    /// inotify has reported a write since the last look.
    pub(super) has_write_event: bool,
    /// Its file was truncated, and the same bytes were written again.
    pub(super) is_rewritten: bool,
    /// Its unread bytes were written after this time.
    pub(super) unread_since_ns: i64,
    /// The zone of its writer, if that is not the host's, and the `end` at which that was last checked.
    pub(super) zone_offset_s: Option<i32>,
    pub(super) zone_evidence: SenderClock,
    /// Where the unread part began, if a writer has added it to the file.
    pub(super) appended_from: Option<u64>,
    /// The length that its archive claims to have.
    pub(super) inflated_end: u64,
    /// The previous process had already seen it go.
    pub(super) was_missing: bool,
    /// Since when a file under its name repeats its beginning.
    pub(super) recopied_since_ms: Option<u64>,
    pub(super) zone_checked_end: u64,
    /// The `end` of its fingerprint in the checkpoint.
    pub(super) saved_end: u64,
    /// When it last grew or was moved.
    pub(super) active_ms: u64,
    /// Since when it has had unread bytes.
    pub(super) behind_since_ms: Option<u64>,
    /// The latest time that a line without a timestamp can have been given.
    pub(super) written_ns: i64,
    /// When its archive first failed to decompress.
    pub(super) damaged_ms: Option<u64>,
    pub(super) is_loss_sent: bool,
    /// The last batch that has entries of it, until that is acknowledged.
    pub(super) unacknowledged: Option<BatchNumber>,
    /// `None` while `committed` says all.
    pub(super) reader: Option<Box<FileReader>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum FilePresence {
    #[default]
    Present,
    /// Not found, but a rotation may be under way.
    Missing { since_ms: u64 },
    /// It is forgotten when all of it has been acknowledged.
    Gone,
}

#[derive(Debug)]
pub(super) struct FileReader {
    pub(super) decoder: FileDecoder,
    /// The next byte for the decoder.
    pub(super) offset: u64,
    pub(super) labels: Vec<LogLabel>,
    /// What was read last looks like a full output buffer, so the writer holds the rest of its last line.
    pub(super) is_at_buffer_end: bool,
}

impl Generation {
    /// Returns a generation that has not been read.
    pub(super) fn new(family: Arc<Path>, filename: Arc<Path>, place: FilePlace) -> Self {
        Self {
            family,
            filename,
            place,
            stamp: FileStamp::default(),
            fingerprint: Fingerprint::default(),
            end: 0,
            sequence: 0,
            role: GenerationRole::Read,
            examined_size: 0,
            is_rotated: false,
            is_binary: false,
            has_unseen_writes: false,
            id: None,
            docker_name: None,
            committed: ReadPosition::default(),
            loss: None,
            run: GenerationRun::default(),
        }
    }

    pub(super) fn compression(&self) -> Compression {
        Compression::of(self.place.path.file_name().unwrap_or_default())
    }

    /// Returns the offset up to which it has been read, by this process or an earlier one.
    pub(super) fn read_end(&self) -> u64 {
        let offset = self.run.reader.as_ref().map(|reader| reader.offset);
        offset.unwrap_or_else(|| self.committed.resume.file_offset()).max(self.committed.emitted)
    }

    pub(super) fn has_unread(&self) -> bool {
        self.role == GenerationRole::Read && !self.is_binary && self.read_end() < self.end
    }

    /// Returns the number of unread bytes, or 0 if that is unknown.
    pub(super) fn unread_bytes(&self) -> u64 {
        if self.has_unread() && self.end != UNKNOWN_END { self.end - self.read_end() } else { 0 }
    }

    /// Returns whether the decoder holds text that it has not emitted.
    pub(super) fn has_pending_text(&self) -> bool {
        let decoder = self.run.reader.as_ref().map(|reader| &reader.decoder);
        decoder.is_some_and(|decoder| decoder.has_pending_record() || decoder.has_pending_line())
    }

    /// Returns whether it ends within a container's line, whose rest may be in the next generation.
    pub(super) fn has_partial_line(&self) -> bool {
        self.run.reader.as_ref().is_some_and(|reader| reader.decoder.has_partial_line())
    }

    /// Returns whether a file can be this generation, judging by its inode alone.
    pub(super) fn has_inode_of(&self, stat: &FileStat, mount_id: u32) -> bool {
        let place = &self.place;
        place.inode == Some(stat.inode)
            && (place.mount_id == mount_id || self.run.device == Some(stat.device))
            && (place.birth_ns == stat.birth_ns || place.birth_ns == 0 || stat.birth_ns == 0)
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        for path in [&self.family, &self.filename, &self.place.path] {
            let is_repeated = !std::ptr::eq(path, &self.family) && *path == self.family;
            varint::put_bytes(out, if is_repeated { b"" } else { path.as_os_str().as_bytes() });
        }
        let flags =
            [self.is_rotated, self.is_binary, self.has_unseen_writes, self.place.inode.is_some()];
        out.extend(flags.map(u8::from));
        out.extend([self.role as u8, self.loss.map_or(u8::MAX, |loss| loss.cause as u8)]);
        varint::put(out, self.loss.map_or(0, |loss| loss.bytes));

        varint::put(out, self.place.inode.unwrap_or(0));
        varint::put_signed(out, self.place.birth_ns);
        varint::put(out, self.place.mount_id.into());
        varint::put(out, self.stamp.size);
        varint::put_signed(out, self.stamp.modified_ns);
        self.fingerprint.encode(out);
        varint::put(out, self.end);
        varint::put(out, self.examined_size);
        varint::put(out, self.sequence);
        out.extend(self.id.unwrap_or_default().0.to_le_bytes());
        varint::put_bytes(out, self.docker_name.as_deref().unwrap_or_default().as_bytes());
        self.committed.resume.encode(out);
        varint::put(out, self.committed.emitted);

        // Records of older versions end here, and those versions ignore the rest.
        out.push((self.run.presence != FilePresence::Present).into());
        if let Some(offset_s) = self.run.zone_offset_s {
            varint::put_signed(out, offset_s.into());
        }
    }

    pub(super) fn decode(input: &mut &[u8]) -> Option<Self> {
        let to_path = |bytes| Arc::<Path>::from(Path::new(OsStr::from_bytes(bytes)));
        let family = to_path(varint::take_bytes(input).filter(|path| path.starts_with(b"/"))?);
        let or_family = |bytes: &'_ [u8]| match bytes {
            [] => Arc::clone(&family),
            _ => Path::new(OsStr::from_bytes(bytes)).into(),
        };
        let filename = or_family(varint::take_bytes(input)?);
        let path = or_family(varint::take_bytes(input)?);
        let &[is_rotated, is_binary, has_unseen_writes, has_inode, role, cause] =
            input.split_off(..6)?
        else {
            return None;
        };
        let bytes = varint::take(input)?;

        let place = FilePlace {
            path,
            inode: Some(varint::take(input)?).filter(|_| has_inode != 0),
            birth_ns: varint::take_signed(input)?,
            mount_id: u32::try_from(varint::take(input)?).ok()?,
        };
        Some(Self {
            stamp: FileStamp {
                size: varint::take(input)?,
                modified_ns: varint::take_signed(input)?,
            },
            fingerprint: Fingerprint::decode(input)?,
            end: varint::take(input)?,
            examined_size: varint::take(input)?,
            sequence: varint::take(input).filter(|&sequence| sequence < u64::MAX / 2)?,
            id: Some(LogSourceId(u128::from_le_bytes(input.split_off(..16)?.try_into().ok()?)))
                .filter(|id| id.0 != 0),
            docker_name: Some(varint::take_text(input)?)
                .filter(|name| !name.is_empty())
                .map(Box::from),
            committed: ReadPosition {
                resume: DecoderState::decode(input)?,
                emitted: varint::take(input)?,
            },
            role: *ROLES.get(usize::from(role))?,
            loss: CAUSES.get(usize::from(cause)).map(|&cause| FileLoss { cause, bytes }),
            is_rotated: is_rotated != 0,
            is_binary: is_binary != 0,
            has_unseen_writes: has_unseen_writes != 0,
            run: GenerationRun {
                was_missing: input.split_off_first() == Some(&1),
                zone_offset_s: varint::take_signed(input).and_then(|it| it.try_into().ok()),
                ..GenerationRun::default()
            },
            ..Self::new(family, filename, place)
        })
    }
}

impl FileLoss {
    /// Returns the text of its gap marker.
    pub(super) fn describe(self, filename: &Path) -> String {
        let filename = filename.display();
        let why = match self.cause {
            LossCause::Vanished => {
                "the file was deleted, truncated or rotated away before it was read"
            }
            LossCause::ShortCopy => "they were written after the file was copied for rotation",
            LossCause::DamagedArchive => "its compressed copy is incomplete or corrupt",
            LossCause::OversizedArchive => "its compressed copy expands to an implausible size",
        };
        match self.bytes {
            0 => format!("an unknown number of lines of {filename} may have been lost: {why}"),
            bytes => format!("about {bytes} bytes of {filename} were lost: {why}"),
        }
    }
}

/// The `end` of an archive that has not been read to its end.
pub(super) const UNKNOWN_END: u64 = u64::MAX;
const ROLES: [GenerationRole; 3] =
    [GenerationRole::Read, GenerationRole::Copy, GenerationRole::Skip];
const CAUSES: [LossCause; 4] = [
    LossCause::Vanished,
    LossCause::ShortCopy,
    LossCause::DamagedArchive,
    LossCause::OversizedArchive,
];
