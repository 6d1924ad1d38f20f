//! A file that is replaced by a longer copy of itself, under its own name.

use super::{
    ContentMatch, FamilyChangedError, FamilyMatch, FamilyMember, FilePresence, GenerationKey,
    GenerationRole, MISSING_GRACE_MS, MemberStatus, REPLACED_BYTES_MIN, TailState,
};
use crate::logs::files::generation::Generation;

impl TailState {
    /// A small file that is nowhere else has been replaced by a copy, if the new file under its name has more after
    /// the same lines, or has its modification time.
    pub(super) fn match_longer_copy(
        &mut self,
        family: &mut FamilyMatch,
        key: GenerationKey,
    ) -> Result<(), FamilyChangedError> {
        let is_wanted = |it: &&Generation| {
            it.role == GenerationRole::Read
                && !it.is_rotated
                && !it.run.is_rewritten
                && it.fingerprint.end > 0
        };
        let Some(generation) =
            self.table.get(key).filter(is_wanted).filter(|_| !family.found.contains(&key))
        else {
            return Ok(());
        };
        let Some(member) = family.members.iter_mut().find(|it| it.path == generation.place.path)
        else {
            return Ok(());
        };

        // `cp` truncates first, and the empty file may have been taken for a new generation.
        let is_free = match member.status {
            MemberStatus::Known(other) => {
                self.table[other].id.is_none() && self.table[other].loss.is_none()
            }
            status => status == MemberStatus::Unknown,
        };
        let is_latest =
            self.table.family(&family.base).iter().map(|&it| &self.table[it]).all(|it| {
                it.filename != generation.filename
                    || it.sequence <= generation.sequence
                    || it.id.is_none()
            });
        let is_kept = member.stat.stamp == generation.stamp
            && member.stat.stamp.modified_ns < member.stat.changed_ns;
        let is_copy = member.stat.stamp.size > generation.stamp.size || is_kept;
        if is_free
            && is_latest
            && is_copy
            && self.move_if_matching(key, member, ContentMatch::Same)?
        {
            log::info!(
                "log file {} was replaced by a copy, and is resumed after the lines that it repeats",
                member.path.display()
            );
            family.found.insert(key);
        } else if is_free && is_latest && self.is_being_copied_again(key, member) {
            if let MemberStatus::Known(empty) =
                std::mem::replace(&mut member.status, MemberStatus::Ignored)
            {
                family.found.remove(&empty);
                self.forget(empty);
            }
            self.unsettle_after(&family.base, MISSING_GRACE_MS / 4);
        }
        Ok(())
    }

    /// Returns whether to wait for a file that repeats the generation's beginning and still grows, as under `scp`.
    fn is_being_copied_again(&mut self, key: GenerationKey, member: &FamilyMember) -> bool {
        let known = self.table[key].fingerprint;
        let size = member.stat.stamp.size;
        if !(REPLACED_BYTES_MIN..known.end).contains(&size)
            || !matches!(
                self.open_member(member).and_then(|mut it| known.compare(&mut it)),
                Ok(ContentMatch::Shorter)
            )
        {
            return false;
        }

        let now_ms = self.now.monotonic_ms;
        let Generation { examined_size, run, .. } = &mut self.table[key];
        if now_ms < *run.recopied_since_ms.get_or_insert(now_ms) + RECOPY_MS_MAX
            && std::mem::replace(examined_size, size) != size
        {
            run.presence = FilePresence::Missing { since_ms: now_ms };
        }
        matches!(run.presence, FilePresence::Missing { since_ms } if now_ms < since_ms + MISSING_GRACE_MS)
    }
}

const RECOPY_MS_MAX: u64 = 60_000;
