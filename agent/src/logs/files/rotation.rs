//! Works out what rotation has done to a family, from its files alone. Events only say when to look, so it makes no
//! difference whether the agent was running meanwhile.
//!
//! 1. A file is a known generation if it has its inode and still begins with its content.
//! 2. A generation that was not found that way is looked for by content: it may have been copied or compressed.
//! 3. The other files are new generations (`adoption.rs`), unless they are another family's (`relatives.rs`).
//! 4. A generation that stays missing is gone, and what was unread is lost.

mod replacement;

use super::family::{FamilyChangedError, FamilyMatch, FamilyMember, MemberKinship, MemberStatus};
use super::file_system::{FileStat, is_absent};
use super::fingerprint::{ContentMatch, Fingerprint};
use super::generation::{
    FileLoss, FilePlace, FilePresence, GenerationKey, GenerationRole, LossCause,
};
use super::handles::HandleNeed;
use super::names::Compression;
use super::relatives::is_relative;
use super::state::TailState;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use strobe_wire::shared_sort::SharedSort;

impl TailState {
    pub(super) fn match_family(
        &mut self,
        family: &mut FamilyMatch,
    ) -> Result<(), FamilyChangedError> {
        let unseen = self.unseen_generations(family);
        let mut members = std::mem::take(&mut family.members);
        for member in &mut members {
            if let Err(error) = self.match_by_inode(family, member) {
                self.check_failure(&member.path, &error)?;
                member.status = MemberStatus::Unreadable;
            }
        }
        family.members = members;
        self.confirm_relatives(family);

        // An open file that was empty at the last look could not be recognised in its archive, and both would be read.
        for key in self.missing_generations(family) {
            let is_open = self.handles.get(key).is_some_and(|it| !it.content.is_compressed);
            if is_open && self.table[key].fingerprint.end == 0 {
                self.keep_deleted(key);
            }
        }

        let missing = self.missing_generations(family);
        for wanted in [ContentMatch::Same, ContentMatch::Shorter] {
            for &key in &missing {
                self.match_by_content(family, key, wanted)?;
            }
        }
        for &key in &missing {
            self.match_longer_copy(family, key)?;
        }
        self.confirm_relatives(family);
        self.offer_unknown(family);
        self.match_strangers(family)?;
        self.adopt_unknown(family)?;

        for key in self.missing_generations(family) {
            // Nothing shows what was written to it while the agent was stopped.
            if unseen.contains(&key) {
                self.table.edit(key).has_unseen_writes = true;
            }
            if self.was_adopted_anew(family, key) {
                self.table.edit(key).has_unseen_writes = false;
            }
            self.handle_missing(family, key);
        }
        Ok(())
    }

    /// Returns the generations that were being written when the agent stopped, and have not been seen since.
    fn unseen_generations(&self, family: &FamilyMatch) -> BTreeSet<GenerationKey> {
        let is_unseen = |&key: &GenerationKey| {
            let generation = &self.table[key];
            let FilePlace { path, inode, .. } = &generation.place;
            // A cleanup removes the files of past days, which are finished although they were never renamed.
            let is_finished =
                || *path != family.base && self.stopped_ns - generation.stamp.modified_ns > DAY_NS;
            generation.run.device.is_none()
                && !generation.run.was_missing
                && !generation.is_rotated
                && inode.is_some()
                && generation.compression() == Compression::None
                && !is_finished()
        };
        self.table.family(&family.base).iter().copied().filter(is_unseen).collect()
    }

    /// A generation that was empty when it was last seen cannot be recognised in its copy, which is read as a new
    /// generation. Rotation removes the oldest file first, so that copy exists if an older generation still does.
    fn was_adopted_anew(&self, family: &FamilyMatch, key: GenerationKey) -> bool {
        let generation = &self.table[key];
        let found = || family.found.iter().filter_map(|&other| self.table.get(other));
        generation.fingerprint.end == 0
            && found().any(|it| it.sequence < generation.sequence)
            && found().any(|it| it.sequence > generation.sequence && it.is_rotated)
    }

    /// Returns those with the longest fingerprint first: a generation that is only a header matches any file.
    fn missing_generations(&self, family: &FamilyMatch) -> Vec<GenerationKey> {
        let is_missing = |key: &GenerationKey| {
            !family.found.contains(key) && self.table[*key].run.presence != FilePresence::Gone
        };
        let mut keys: Vec<_> =
            self.table.family(&family.base).iter().copied().filter(is_missing).collect();
        keys.shared_sort_by_key(|&key| {
            let generation = &self.table[key];
            (
                generation.role != GenerationRole::Read,
                Reverse(generation.fingerprint.end),
                generation.sequence,
            )
        });
        keys
    }

    fn match_by_inode(
        &mut self,
        family: &mut FamilyMatch,
        member: &mut FamilyMember,
    ) -> io::Result<()> {
        let mount_id = self.fs.mount_id(&member.path);
        for key in self.table.with_inode(member.stat.inode) {
            let generation = &self.table[key];
            let is_own = generation.family == family.base;
            if !generation.has_inode_of(&member.stat, mount_id)
                || !is_own && member.status == MemberStatus::Ignored
            {
                continue;
            }
            if family.found.contains(&key) || !is_own && self.is_other_link(key, member) {
                member.status = MemberStatus::Ignored;
                if !is_own && member.selected.is_some() {
                    self.other_links.insert(key, Arc::clone(&family.base));
                    self.refresh(key);
                }
                return Ok(());
            }

            // A relative stays in the family that has its inode.
            let owner = Arc::clone(&self.table[key].family);
            if !is_own && member.kinship != MemberKinship::Named {
                member.status = MemberStatus::Ignored;
                continue;
            }
            if !is_own
                && is_relative(member.path.file_name().unwrap_or_default(), &owner)
                && !self.is_declined(member)
            {
                if self.table.at_path(&member.path) != Some(key) {
                    self.offer(member, Some(owner), Arc::clone(&family.base));
                }
                member.status = MemberStatus::Ignored;
                return Ok(());
            }

            // An empty file of another family may just have left its inode number to this one.
            let generation = &self.table[key];
            let is_recognisable = is_own
                || generation.stamp.size > 0 && generation.stamp == member.stat.stamp
                || generation.fingerprint.end > 0
                || self.handles.get(key).is_some();
            if !is_recognisable || generation.compression() != member.name.compression {
                continue;
            }

            // Even if it cannot be read now, it is not missing.
            family.found.insert(key);
            if self.verify_at(key, member)? {
                if !is_own {
                    self.table.set_family(key, &family.base);
                }
                member.status = MemberStatus::Known(key);
                self.enqueue(key);
                return Ok(());
            }
            family.found.remove(&key);
            self.handles.close(key);
            self.table.forget_inode(key);
            self.unsettle_after(&Arc::clone(&self.table[key].family), MISSING_GRACE_MS);
        }
        Ok(())
    }

    fn is_other_link(&mut self, key: GenerationKey, member: &FamilyMember) -> bool {
        let path = &self.table[key].place.path;
        *path != member.path
            && self.fs.stat(path).is_ok_and(|stat| {
                stat.inode == member.stat.inode && stat.device == member.stat.device
            })
    }

    /// Returns whether a member with the generation's inode still has its content. If so, it is placed there.
    fn verify_at(&mut self, key: GenerationKey, member: &FamilyMember) -> io::Result<bool> {
        let generation = &self.table[key];
        let is_unchanged = generation.stamp == member.stat.stamp;
        let is_plain = member.name.compression == Compression::None;
        // While the deleted original is still read, the stamp is its own and not the archive's.
        let is_original_open = !is_plain && self.handles.is_deleted(key);
        if is_original_open || is_unchanged && (!is_plain || generation.run.is_verified) {
            self.place_at(key, member);
            return Ok(true);
        }

        let known = generation.fingerprint;
        if !is_plain {
            let is_same = member.stat.stamp.size >= generation.stamp.size
                && (known.end == 0
                    || known.compare(&mut self.open_member(member)?)? == ContentMatch::Same);
            if is_same {
                self.place_at(key, member);
                self.table.edit(key).stamp = member.stat.stamp;
                self.reopen_archive(key);
            }
            return Ok(is_same);
        }

        if self.handles.get(key).is_none() {
            let content = self.open_member(member)?;
            self.handles.insert(key, content);
        }
        if let Some(handle) =
            self.handles.get_mut(key).filter(|handle| handle.need == HandleNeed::Deleted)
            && handle.content.file.stat()?.inode == member.stat.inode
        {
            handle.need = HandleNeed::Idle;
        }
        let is_same = self.observe(key)?;
        if is_same {
            self.place_at(key, member);
            self.problems.clear(&member.path);
        }
        Ok(is_same)
    }

    pub(super) fn match_by_content(
        &mut self,
        family: &mut FamilyMatch,
        key: GenerationKey,
        wanted: ContentMatch,
    ) -> Result<(), FamilyChangedError> {
        if family.found.contains(&key)
            || self.table.get(key).is_none_or(|generation| generation.fingerprint.end == 0)
        {
            return Ok(());
        }
        let twins = family.compressed_twins();
        for (index, member) in family.members.iter_mut().enumerate() {
            if twins.contains(&index) || !self.can_be_copy(&family.base, key, member, wanted) {
                continue;
            }
            if self.move_if_matching(key, member, wanted)? {
                family.found.insert(key);
                break;
            }
        }
        Ok(())
    }

    /// Makes a member the generation's file, if its content compares as wanted.
    fn move_if_matching(
        &mut self,
        key: GenerationKey,
        member: &mut FamilyMember,
        wanted: ContentMatch,
    ) -> Result<bool, FamilyChangedError> {
        let fingerprint = self.table[key].fingerprint;
        let compared =
            self.open_member(member).and_then(|mut content| fingerprint.compare(&mut content));
        match compared
            .and_then(|found| Ok(found == wanted && self.move_to_copy(key, member, wanted)?))
        {
            Ok(true) => {}
            Ok(false) => return Ok(false),
            Err(error) if member.kinship == MemberKinship::Relative && !is_absent(&error) => {
                return Ok(false);
            }
            Err(error) => {
                self.check_failure(&member.path, &error)?;
                member.status = MemberStatus::Unreadable;
                return Ok(false);
            }
        }

        if let MemberStatus::Known(copy) = member.status {
            self.forget(copy);
        }
        self.place_at(key, member);
        member.status = MemberStatus::Known(key);
        self.enqueue(key);
        Ok(true)
    }

    fn can_be_copy(
        &self,
        base: &Arc<Path>,
        key: GenerationKey,
        member: &FamilyMember,
        wanted: ContentMatch,
    ) -> bool {
        let generation = &self.table[key];
        let is_free = match member.status {
            MemberStatus::Unknown => true,
            MemberStatus::Known(other) => {
                generation.role == GenerationRole::Read
                    && self.table[other].role == GenerationRole::Copy
            }
            MemberStatus::Ignored | MemberStatus::Unreadable => false,
        };
        if !is_free
            || member.name.compression == Compression::Unsupported
            || member.stat.stamp.size == 0
        {
            return false;
        }

        // A job that dates its files may remove the last one, and write the same line to the next.
        let stem = generation.place.path.file_stem().unwrap_or_default().as_encoded_bytes();
        let is_next_run = !generation.is_rotated
            && generation.place.path != *base
            && member.name.is_dated
            && member.name.compression == Compression::None
            && !member.name.unnumbered.as_encoded_bytes().starts_with(stem);
        if is_next_run && generation.fingerprint.end < DISTINCTIVE_BYTES_MIN {
            return false;
        }

        // Where the name is no evidence, the times have to fit a copy, which is made after the last write.
        let is_stranger = generation.family != *base;
        if is_stranger || member.kinship == MemberKinship::Relative {
            let FileStat { stamp, birth_ns, .. } = member.stat;
            let written_ns = generation.stamp.modified_ns;
            let is_archive = member.name.compression.is_readable_archive();
            let is_distinctive = generation.fingerprint.end >= DISTINCTIVE_BYTES_MIN;

            // The next run of a program may print the same banner to another file.
            let is_whole = stamp.size == generation.stamp.size
                && birth_ns >= written_ns
                && (is_distinctive
                    || !is_stranger && base.parent().is_some_and(|it| member.path.starts_with(it)));
            let is_copy = is_archive
                || is_whole
                || stamp.modified_ns < birth_ns
                || generation.fingerprint.end >= REPLACED_BYTES_MIN
                || !is_stranger && is_distinctive && birth_ns >= written_ns;
            return wanted == ContentMatch::Same
                && is_copy
                && stamp.modified_ns > written_ns - RECENT_NS;
        }

        // A new file under the original name is a new generation even if it begins alike. Only if it repeats a lot
        // has it replaced the old one, as with rsync or an editor.
        let is_original_name = member.path == generation.family
            || member.path == generation.place.path && !generation.is_rotated;
        if is_original_name {
            return wanted == ContentMatch::Same
                && generation.fingerprint.end >= REPLACED_BYTES_MIN
                && !generation.is_rotated;
        }

        // A copy is shorter only if the original was still written to after it was made.
        let was_written = !generation.is_rotated
            || generation.place.inode.is_none()
            || self.handles.get(key).is_some();
        let age_ns = member.stat.stamp.modified_ns.saturating_sub(generation.stamp.modified_ns);
        wanted == ContentMatch::Same || was_written && age_ns < COPY_DELAY_NS_MAX
    }

    /// Prepares a generation for being read from its copy.
    fn move_to_copy(
        &mut self,
        key: GenerationKey,
        member: &FamilyMember,
        found: ContentMatch,
    ) -> io::Result<bool> {
        let mut content = self.open_member(member)?;
        let is_open = self.keep_deleted(key);
        if is_open && content.is_compressed {
            // The writer may not have noticed the rotation yet, and the deleted file is cheaper to read.
            self.table.edit(key).stamp = member.stat.stamp;
            return Ok(true);
        }

        let generation = &self.table[key];
        let mut fingerprint = generation.fingerprint;
        if found == ContentMatch::Shorter || !content.is_compressed {
            // The listing may be from before the copy was complete.
            let end = content.written_end(0, content.file.stat()?.stamp.size)?;
            let Some(taken) = Fingerprint::take(&mut content, end)? else { return Ok(false) };
            fingerprint = taken;
        }
        let has_same_length =
            content.is_compressed && content.has_inflated_length(generation.end)?;
        let lost_bytes =
            generation.unread_bytes().min(generation.end.saturating_sub(fingerprint.end));

        self.handles.close(key);
        let generation = self.table.edit(key);
        generation.fingerprint = fingerprint;
        generation.stamp = member.stat.stamp;
        generation.has_unseen_writes = false;
        generation.examined_size = 0;
        generation.run.recopied_since_ms = None;
        match content.is_compressed {
            false => generation.end = fingerprint.end,
            // Reading a shorter archive reports the loss.
            true if has_same_length || found == ContentMatch::Shorter => {}
            true => self.reopen_archive(key),
        }
        if lost_bytes > 0 && !content.is_compressed {
            self.record_loss(key, FileLoss { cause: LossCause::ShortCopy, bytes: lost_bytes });
        }
        Ok(true)
    }

    /// Goes on reading a deleted file through its descriptor. Returns false if there is none.
    fn keep_deleted(&mut self, key: GenerationKey) -> bool {
        let Some(handle) = self.handles.get_mut(key) else { return false };
        if handle.content.is_compressed || self.table[key].role != GenerationRole::Read {
            return false;
        }
        if std::mem::replace(&mut handle.need, HandleNeed::Deleted) != HandleNeed::Deleted {
            self.table[key].run.active_ms = self.now.monotonic_ms;
        }
        self.polled.insert(key);
        if !self.observe(key).unwrap_or(true) {
            self.handles.close(key);
        }
        self.handles.is_deleted(key)
    }

    fn handle_missing(&mut self, family: &FamilyMatch, key: GenerationKey) {
        if let Some(other) = self.other_links.remove(&key) {
            self.unsettle(&other);
        }
        let now_ms = self.now.monotonic_ms;
        let run = &mut self.table.edit(key).run;
        let since_ms = match run.presence {
            FilePresence::Missing { since_ms } => since_ms,
            _ => now_ms,
        };
        run.presence = FilePresence::Missing { since_ms };
        self.note_missing(key);
        if self.keep_deleted(key) {
            return;
        }

        // It may be in a file that cannot be read, or on a file system that is not mounted at present.
        let place = &self.table[key].place;
        let is_hidden =
            family.members.iter().any(|member| {
                member.status == MemberStatus::Unreadable && member.path != family.base
            }) || self.fs.mount_id(&place.path) != place.mount_id;
        let grace_ms = if is_hidden { HIDDEN_GRACE_MS } else { MISSING_GRACE_MS };
        match (since_ms + grace_ms).checked_sub(now_ms) {
            None | Some(0) => self.give_up(key),
            Some(left_ms) => self.unsettle_after(&family.base, left_ms),
        }
    }

    /// Stops following a generation, and reports what was unread.
    pub(super) fn give_up(&mut self, key: GenerationKey) {
        let generation = &self.table[key];
        if generation.role == GenerationRole::Read && !generation.is_rotated {
            log::info!(
                "log file {} was deleted, truncated or moved away after {} bytes",
                generation.place.path.display(),
                generation.read_end()
            );
        }
        let is_text = generation.role == GenerationRole::Read && !generation.is_binary;
        if generation.has_unread() || is_text && generation.has_unseen_writes {
            self.record_loss(
                key,
                FileLoss { cause: LossCause::Vanished, bytes: generation.unread_bytes() },
            );
        }

        self.handles.close(key);
        self.polled.remove(&key);
        self.table.forget_inode(key);
        let generation = self.table.edit(key);
        generation.role = GenerationRole::Skip;
        generation.fingerprint = Fingerprint::default();
        generation.run.presence = FilePresence::Gone;
        self.enqueue(key);
    }

    pub(super) fn forget(&mut self, key: GenerationKey) {
        self.handles.close(key);
        self.polled.remove(&key);
        self.other_links.remove(&key);
        self.table.remove(key);
    }
}

/// A directory listing can miss a file that is being renamed.
const MISSING_GRACE_MS: u64 = 1000;
const HIDDEN_GRACE_MS: u64 = 24 * 3600 * 1000;
const REPLACED_BYTES_MIN: u64 = 16 << 10;
const COPY_DELAY_NS_MAX: i64 = 60_000_000_000;
const DAY_NS: i64 = 86_400_000_000_000;
/// Less may be equal by chance, in logs that have nothing to do with each other.
pub(super) const DISTINCTIVE_BYTES_MIN: u64 = 256;
const RECENT_NS: i64 = 2_000_000_000;
