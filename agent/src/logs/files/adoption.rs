//! Decides what a file is that matches no generation: a new log, a generation that was written and rotated unseen, a
//! copy of another file, or history from before the configuration.

use super::family::{FamilyChangedError, FamilyMatch, FamilyMember, MemberKinship, MemberStatus};
use super::fingerprint::{ContentMatch, Fingerprint};
use super::generation::{Generation, GenerationKey, GenerationRole, ReadPosition, UNKNOWN_END};
use super::names::Compression;
use super::rotation::DISTINCTIVE_BYTES_MIN;
use super::selection::SelectedFile;
use super::state::TailState;
use crate::logs::config::StartPosition;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use strobe_log_pipeline::DecoderState;

/// The stream that a new generation joins.
struct StreamChoice {
    selected: SelectedFile,
    /// Its present content is older than the configuration, and not wanted.
    is_skipped: bool,
    /// It has a rotated name of the stream's file.
    is_rotated: bool,
}

impl TailState {
    pub(super) fn adopt_unknown(
        &mut self,
        family: &mut FamilyMatch,
    ) -> Result<(), FamilyChangedError> {
        let twins = family.compressed_twins();
        for index in (0..family.members.len()).filter(|index| !twins.contains(index)) {
            let Some(member) = family.members.get(index) else { continue };
            let adopted = match member.status {
                MemberStatus::Unknown => self.adopt(family, member),
                MemberStatus::Known(key) if self.table[key].role == GenerationRole::Copy => self
                    .review_copy(family, member, key)
                    .map(|()| self.release_relative(member, key)),
                _ => continue,
            };

            let status = match adopted {
                Ok(None) => MemberStatus::Ignored,
                Ok(Some(key)) => {
                    let generation = &self.table[key];
                    let is_missed = generation.has_unread()
                        || generation.compression() == Compression::Unsupported;
                    family.has_missed_generation |= generation.is_rotated && is_missed;
                    family.found.insert(key);
                    MemberStatus::Known(key)
                }
                Err(error) => {
                    self.check_failure(&member.path, &error).map(|()| MemberStatus::Unreadable)?
                }
            };
            if let Some(member) = family.members.get_mut(index) {
                member.status = status;
            }
        }

        // The current file comes after all rotated ones, unless reading it has begun.
        for member in &family.members {
            if let MemberStatus::Known(key) = member.status
                && !self.table[key].is_rotated
                && self.table[key].id.is_none()
                && family.has_missed_generation
            {
                self.table.edit(key).sequence = self.table.next_number();
            }
        }
        Ok(())
    }

    fn adopt(
        &mut self,
        family: &FamilyMatch,
        member: &FamilyMember,
    ) -> io::Result<Option<GenerationKey>> {
        let Some(choice) = self.choose_stream(family, member) else { return Ok(None) };
        if self.table.len() >= GENERATIONS_MAX {
            return Err(io::Error::other(format!(
                "more than {GENERATIONS_MAX} files are selected"
            )));
        }

        let SelectedFile { filename, glob } = choice.selected;
        let filename = if filename == family.base { Arc::clone(&family.base) } else { filename };
        let mut generation =
            Box::new(Generation::new(Arc::clone(&family.base), filename, self.place_of(member)));
        generation.stamp = member.stat.stamp;
        generation.is_rotated = choice.is_rotated;
        generation.run.source = glob.source;
        let previous = self
            .table
            .family(&family.base)
            .last()
            .map(|&key| &self.table[key])
            .filter(|it| it.filename == generation.filename);
        generation.run.zone_offset_s = previous.and_then(|it| it.run.zone_offset_s);
        generation.run.unread_since_ns = match (self.stopped_ns, member.stat.birth_ns) {
            _ if member.stat.birth_ns > self.started_ns => self.now.wall_ns,
            (0, 0) => member.stat.stamp.modified_ns,
            (0, birth_ns) => birth_ns,
            (stopped_ns, _) => stopped_ns,
        };
        generation.run.device = Some(member.stat.device);
        generation.run.active_ms = self.now.monotonic_ms;

        let key = GenerationKey(self.table.next_number());
        generation.sequence = key.0;
        match member.name.compression {
            Compression::Unsupported => generation.role = GenerationRole::Skip,
            archive if archive.is_readable_archive() && choice.is_skipped => {
                generation.role = GenerationRole::Skip;
            }
            _ => self.examine(family, member, key, &mut generation)?,
        }
        if member.kinship == MemberKinship::Relative && generation.role != GenerationRole::Copy {
            self.handles.close(key);
            return Ok(None);
        }
        if generation.role == GenerationRole::Copy && !choice.is_rotated {
            self.unsettle_after(&family.base, COPY_MS_MAX);
        }
        log_adoption(&generation, choice.is_skipped);
        if choice.is_skipped && generation.role == GenerationRole::Read {
            let emitted = generation.end;
            generation.committed =
                ReadPosition { resume: DecoderState::at_offset(emitted), emitted };
        }

        self.table.insert(key, generation);
        self.table.unsaved.insert(key);
        self.problems.clear(&member.path);
        self.enqueue(key);
        Ok(Some(key))
    }

    /// Turns a copy into a generation of its own when it no longer repeats its original.
    fn review_copy(
        &mut self,
        family: &FamilyMatch,
        member: &FamilyMember,
        key: GenerationKey,
    ) -> io::Result<()> {
        let generation = &self.table[key];
        if generation.examined_size == member.stat.stamp.size {
            self.review_unchanged_copy(family, member, key);
            return Ok(());
        }

        let mut examined = Generation::new(
            Arc::clone(&family.base),
            Arc::clone(&generation.filename),
            self.place_of(member),
        );
        self.examine(family, member, key, &mut examined)?;
        let sequence = self.table.next_number();
        let generation = self.table.edit(key);
        generation.role = examined.role;
        generation.fingerprint = examined.fingerprint;
        generation.end = examined.end;
        generation.examined_size = examined.examined_size;
        generation.sequence = sequence;
        generation.run.active_ms = self.now.monotonic_ms;
        self.unsettle_after(&family.base, COPY_MS_MAX);
        self.enqueue(key);
        Ok(())
    }

    /// It stays a copy, also when its original is gone. But two workers may begin `w.log` and `w.1.log` alike, and a
    /// rotation would have truncated the original by now.
    fn review_unchanged_copy(
        &mut self,
        family: &FamilyMatch,
        member: &FamilyMember,
        key: GenerationKey,
    ) {
        let generation = &self.table[key];
        let has_own_name = member.name.is_infix || member.kinship == MemberKinship::Relative;
        if !has_own_name || generation.is_rotated || generation.end >= DISTINCTIVE_BYTES_MIN {
            return;
        }
        match (generation.run.active_ms + COPY_MS_MAX).checked_sub(self.now.monotonic_ms) {
            None | Some(0) => {
                self.table.edit(key).role = GenerationRole::Read;
                log_adoption(&self.table[key], false);
                self.enqueue(key);
            }
            Some(left_ms) => self.unsettle_after(&family.base, left_ms),
        }
    }

    /// Leaves a relative to its own family if it has turned out to be no copy. Otherwise returns the key.
    fn release_relative(
        &mut self,
        member: &FamilyMember,
        key: GenerationKey,
    ) -> Option<GenerationKey> {
        if member.kinship != MemberKinship::Relative || self.table[key].role == GenerationRole::Copy
        {
            return Some(key);
        }
        self.forget(key);
        self.offer(member, None, member.path.with_file_name(&member.name.base).into());
        None
    }

    /// Takes the fingerprint of a new generation, and finds out whether it is a copy.
    fn examine(
        &mut self,
        family: &FamilyMatch,
        member: &FamilyMember,
        key: GenerationKey,
        generation: &mut Generation,
    ) -> io::Result<()> {
        let mut content = self.open_member(member)?;
        let end = content.written_end(0, member.stat.stamp.size)?;
        generation.fingerprint = Fingerprint::take_first(&mut content, end, member.stat.stamp)?
            .ok_or(ErrorKind::NotFound)?;
        generation.end = if content.is_compressed { UNKNOWN_END } else { end };
        generation.run.is_verified = true;

        for original in family.originals_of(member) {
            let original = match original.status {
                MemberStatus::Known(key) if self.table[key].role == GenerationRole::Read => key,
                MemberStatus::Unreadable => {
                    return Err(io::Error::other(
                        "the file that it may be a copy of cannot be read",
                    ));
                }
                _ => continue,
            };
            let is_copy =
                generation.fingerprint.compare(self.open(original)?)? == ContentMatch::Same;

            // If the original has been truncated meanwhile, this file is what is left of it.
            if !self.observe(original)? {
                self.table[original].run.is_verified = false;
                return Err(ErrorKind::NotFound.into());
            }
            if is_copy {
                generation.role = GenerationRole::Copy;
                generation.examined_size = member.stat.stamp.size;
                return Ok(());
            }
        }

        self.handles.close(key);
        if !content.is_compressed {
            self.handles.insert(key, content);
        }
        Ok(())
    }

    /// Returns `None` if no glob selects the file or the name that it had before rotation.
    fn choose_stream(&self, family: &FamilyMatch, member: &FamilyMember) -> Option<StreamChoice> {
        match member.kinship {
            MemberKinship::Named => {}
            MemberKinship::Relative => {
                let own = || {
                    self.selection
                        .select(&self.globs, &member.path.with_file_name(&member.name.base))
                };
                let selected =
                    member.selected.clone().or_else(own).filter(|_| self.is_offered(member))?;
                return Some(StreamChoice { selected, is_skipped: false, is_rotated: false });
            }
            MemberKinship::Rolled => {
                let selected = self.selection.select(&self.globs, &family.base)?;
                let is_skipped =
                    member.stat.stamp.modified_ns < self.glob_ages.get(&selected.glob)?.since_ns;
                return Some(StreamChoice { selected, is_skipped, is_rotated: true });
            }
        }

        let original = family.original_name_of(member);
        let origin = match member.path == family.base {
            true => None,
            false => self.selection.select(&self.globs, &original),
        };
        let link =
            || self.selection.link_into_family(&family.base).filter(|_| member.name.is_dated);
        let origin = origin.or_else(|| link().filter(|_| member.selected.is_none()));

        let glob = member.selected.as_ref().or(origin.as_ref())?.glob;
        let age = self.glob_ages.get(&glob)?;
        let Some(selected) = member.selected.clone() else {
            let is_skipped = age.is_new || member.stat.stamp.modified_ns < age.since_ns;
            return Some(StreamChoice { selected: origin?, is_skipped, is_rotated: true });
        };

        // A file that is moved in keeps its modification time, but not its change time.
        let is_history = age.is_new || member.stat.changed_ns < age.since_ns;
        let is_skipped = is_history && self.globs.source(glob.source).from == StartPosition::End;
        // In the middle of a rotation no file has the original name, but earlier generations show the stream.
        let is_of_origin = |&key: &GenerationKey| {
            origin.as_ref().is_some_and(|origin| self.table[key].filename == origin.filename)
        };
        let has_original = self.table.at_path(&original).is_some()
            || self.table.family(&family.base).iter().any(is_of_origin);
        let is_own_name = member.name.is_infix && original == *family.base;
        Some(match origin.filter(|_| has_original && !is_history && !is_own_name) {
            Some(selected) => StreamChoice { selected, is_skipped, is_rotated: true },
            None => StreamChoice { selected, is_skipped, is_rotated: false },
        })
    }
}

fn log_adoption(generation: &Generation, is_skipped: bool) {
    let decision = match generation.role {
        _ if generation.compression() == Compression::Unsupported => {
            "is skipped: only gzip, xz and zstd archives can be read"
        }
        _ if is_skipped && generation.is_rotated => {
            "is skipped: it was rotated before its glob was configured"
        }
        _ if is_skipped => "was found, and is read from its end (from = \"end\")",
        GenerationRole::Copy => {
            "is skipped for now: it repeats another file, as the copy of a rotation does"
        }
        _ if generation.is_rotated => "was rotated before it was seen, and is read from its start",
        _ => "was found, and is read from its start",
    };
    log::info!("log file {} {decision}", generation.place.path.display());
}

/// How long after the end of its copy a rotation has truncated the original.
const COPY_MS_MAX: u64 = 2000;
/// A generation takes about 500 bytes of memory.
const GENERATIONS_MAX: usize = 100_000;
