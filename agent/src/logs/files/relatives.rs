//! Rotated files whose names do not show that they are: log4j's `app-1.log.gz`, winston's `app1.log`, and files in
//! other directories.
//!
//! `app-1.log` may be what became of `app.log`, or the log of another worker. So it is a *relative* of that family, and
//! joins it only on evidence: a generation's inode or content, or the pattern of a path to which one has been rolled.
//!
//! A relative that a glob selects would also begin a family of its own. That first *offers* it to the other:
//!
//! ```text
//! own family: unknown file ──offer──▶ other family ──claims it──▶ it stays there
//!                  adopts it ◀──declines──┘
//! ```

use super::family::{FamilyChangedError, FamilyMatch, FamilyMember, MemberKinship, MemberStatus};
use super::file_system::ListedName;
use super::fingerprint::ContentMatch;
use super::generation::{FilePresence, GenerationKey, GenerationRole};
use super::names::{Compression, former_names, is_archive_directory, rolling_pattern};
use super::state::{FileOffer, TailState};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

impl TailState {
    /// Adds a family's relatives to its members. `listed` are those in its own directory.
    pub(super) fn add_relatives(
        &mut self,
        base: &Arc<Path>,
        listed: &[ListedName],
        members: &mut Vec<FamilyMember>,
    ) -> Result<(), FamilyChangedError> {
        let (Some(own), Some(name)) = (base.parent(), base.file_name()) else { return Ok(()) };
        if self.table.family(base).is_empty() {
            return Ok(());
        }
        let mut found: BTreeMap<PathBuf, u64> =
            listed.iter().map(|it| (own.join(&it.name), it.inode)).collect();
        for directory in self.other_directories(base, members) {
            let entries = self.fs.list(&directory).unwrap_or_default();
            // A file under the original name shows that the directory has a family of its own.
            if entries.iter().all(|entry| entry.name != name) {
                let related = entries
                    .iter()
                    .filter(|it| it.file_type.is_file() && is_relative(&it.name, base));
                found.extend(related.map(|it| (directory.join(&it.name), it.inode)));
            }
        }

        members.iter().for_each(|member| _ = found.remove(&*member.path));
        for (path, inode) in found {
            let other = |path: &Path| {
                self.table.at_path(path).map(|key| &self.table[key]).filter(|it| it.family != *base)
            };
            let is_archive = Compression::of(path.as_os_str()) != Compression::None;
            if other(&path).is_some_and(|it| it.place.inode == Some(inode))
                || is_archive && other(&path.with_extension("")).is_some()
            {
                continue;
            }
            match self.fs.stat(&path) {
                Ok(stat) => members.extend(
                    self.member(base, &path, stat)
                        .map(|it| FamilyMember { kinship: MemberKinship::Relative, ..it }),
                ),
                Err(error) if super::file_system::is_absent(&error) => {
                    return Err(FamilyChangedError);
                }
                Err(_) => {}
            }
        }
        Ok(())
    }

    /// Marks the relatives whose paths have a pattern to which the family is known to roll.
    pub(super) fn confirm_relatives(&self, family: &mut FamilyMatch) {
        if family.members.iter().all(|member| member.kinship != MemberKinship::Relative) {
            return;
        }
        let generations = self.table.family(&family.base).iter().map(|&key| &self.table[key]);
        let rolled = generations.filter(|it| {
            it.is_rotated && it.role == GenerationRole::Read && it.place.path != family.base
        });
        let patterns: BTreeSet<_> =
            rolled.clone().map(|it| rolling_pattern(&it.place.path)).collect();

        // An older file may have been read, and forgotten, before the pattern was known.
        let since_ns = rolled.map(|it| it.stamp.modified_ns).fold(self.stopped_ns, i64::min);
        for member in
            family.members.iter_mut().filter(|member| member.kinship == MemberKinship::Relative)
        {
            if member.stat.stamp.modified_ns >= since_ns
                && patterns.contains(&rolling_pattern(&member.path))
            {
                member.kinship = MemberKinship::Rolled;
            }
        }
    }

    /// Holds back the unknown files that may be another family's.
    pub(super) fn offer_unknown(&mut self, family: &mut FamilyMatch) {
        let twins = family.compressed_twins();
        let has_base = family.members.first().is_some_and(|it| it.path == family.base)
            || self.table.at_path(&family.base).is_some();
        for (index, member) in family.members.iter_mut().enumerate() {
            if member.status != MemberStatus::Unknown
                || member.kinship != MemberKinship::Named
                || twins.contains(&index)
            {
                continue;
            }
            if self.is_declined(member) || self.glob_ages.values().all(|age| age.is_new) {
                continue;
            }

            let mut names = former_names(member.path.file_name().unwrap_or_default());
            names.retain(|name| !has_base || Some(&**name) != family.base.file_name());
            let to = names.iter().find_map(|name| self.table.nearest_family(name, &family.base));

            // Content that is older than its file comes from somewhere. By the next check it is missing there.
            let is_moved = member.name.compression.is_readable_archive()
                || member.stat.stamp.modified_ns < member.stat.birth_ns;
            if to.is_some()
                || is_moved
                    && self.table.family(&family.base).is_empty()
                    && (!has_base || member.path == family.base)
            {
                self.offer(member, to, Arc::clone(&family.base));
                member.status = MemberStatus::Ignored;
            }
        }
    }

    /// Has `to` look at a file. Without one, `from` is free to adopt it at the next check.
    pub(super) fn offer(&mut self, member: &FamilyMember, to: Option<Arc<Path>>, from: Arc<Path>) {
        self.unsettle(to.as_ref().unwrap_or(&from));
        let offer = FileOffer { stat: member.stat, to, from, made_ms: self.now.monotonic_ms };
        self.offers.insert(Arc::clone(&member.path), offer);
    }

    pub(super) fn is_declined(&self, member: &FamilyMember) -> bool {
        self.offers.get(&member.path).is_some_and(|offer| offer.to.is_none() && offer.is_of(member))
    }

    pub(super) fn is_offered(&self, member: &FamilyMember) -> bool {
        self.offers.get(&member.path).is_some_and(|offer| offer.to.is_some() && offer.is_of(member))
    }

    /// Declines what a family has been offered and has not claimed.
    pub(super) fn answer_offers(&mut self, base: &Arc<Path>, members: &[FamilyMember]) {
        let is_claimed = |path: &Path| {
            let is_known = |it: &&FamilyMember| matches!(it.status, MemberStatus::Known(_));
            members
                .iter()
                .filter(is_known)
                .any(|it| *it.path == *path || *it.path == *path.with_extension(""))
        };
        let Self { offers, unsettled, now, .. } = self;
        offers.retain(|path, offer| {
            if offer.to.take_if(|to| to.as_os_str() == base.as_os_str()).is_none() {
                return true;
            }
            offer.made_ms = now.monotonic_ms;
            let is_declined = !is_claimed(path);
            if is_declined {
                unsettled.insert(Arc::clone(&offer.from), 0);
            }
            is_declined
        });
    }

    /// Forgets the offers that are done with. One to a family that cannot be matched counts as declined.
    pub(super) fn expire_offers(&mut self) {
        let Self { offers, unsettled, now, .. } = self;
        offers.retain(|_, offer| {
            let is_old = now.monotonic_ms >= offer.made_ms + OFFER_MS;
            let is_unanswered = offer.to.take_if(|_| is_old).is_some();
            if is_unanswered {
                unsettled.insert(Arc::clone(&offer.from), 0);
            }
            !is_old || is_unanswered
        });
    }

    /// Looks for the missing generations of other families, whatever their names, among the unknown files.
    pub(super) fn match_strangers(
        &mut self,
        family: &mut FamilyMatch,
    ) -> Result<(), FamilyChangedError> {
        let is_unknown = |it: &FamilyMember| {
            it.status == MemberStatus::Unknown && it.kinship == MemberKinship::Named
        };
        if !family.members.iter().any(is_unknown) {
            return Ok(());
        }
        for key in self.recently_missing.clone() {
            let Some(generation) = self.table.get(key) else { continue };
            let is_missing = matches!(generation.run.presence, FilePresence::Missing { .. });
            if is_missing
                && generation.family != family.base
                && generation.role == GenerationRole::Read
            {
                self.match_by_content(family, key, ContentMatch::Same)?;
                if family.found.contains(&key) {
                    self.table.set_family(key, &family.base);
                }
            }
        }
        Ok(())
    }

    pub(super) fn note_missing(&mut self, key: GenerationKey) {
        if !self.recently_missing.contains(&key) {
            self.recently_missing.truncate(MISSING_MAX - 1);
            self.recently_missing.push_front(key);
        }
    }

    /// Returns the directories besides its own in which a family may have files.
    fn other_directories(
        &mut self,
        base: &Arc<Path>,
        members: &[FamilyMember],
    ) -> BTreeSet<PathBuf> {
        let own = base.parent().unwrap_or(base);
        let offered = self.offers.iter().filter(|(_, offer)| {
            offer.to.as_ref().is_some_and(|to| to.as_os_str() == base.as_os_str())
        });
        let mut paths: Vec<PathBuf> = offered.map(|(path, _)| path.to_path_buf()).collect();
        let mut has_left = false;
        for &key in self.table.family(base) {
            let generation = &self.table[key];
            paths.push(generation.place.path.to_path_buf());

            let is_in = |it: &FamilyMember| {
                generation.has_inode_of(&it.stat, generation.place.mount_id)
                    && it.stat.stamp.size >= generation.fingerprint.end
            };
            if generation.place.path == *base
                && generation.run.presence != FilePresence::Gone
                && !members.iter().any(is_in)
            {
                has_left = true;
                // The kernel knows where an open file went, also if it was deleted there.
                paths.extend(
                    self.handles.get(key).and_then(|handle| handle.content.file.last_path()),
                );
            }
        }

        let mut directories: BTreeSet<PathBuf> =
            paths.iter().filter_map(|path| Some(path.parent()?.to_owned())).collect();
        if has_left {
            let children = self.archive_directories(own);
            directories.extend(children.iter().flat_map(|child| self.archive_directories(child)));
            directories.extend(children);
        }
        directories.remove(own);
        directories
    }

    /// Returns the last few subdirectories that are named like an archive or a date.
    fn archive_directories(&mut self, directory: &Path) -> Vec<PathBuf> {
        let is_date = |name: &OsStr| {
            name.as_encoded_bytes().iter().all(|it| it.is_ascii_digit() || b"-_.".contains(it))
        };
        let mut entries = self.fs.list(directory).unwrap_or_default();
        entries.retain(|it| {
            it.file_type.is_dir() && (is_date(&it.name) || is_archive_directory(&it.name))
        });
        let paths: BTreeSet<PathBuf> =
            entries.iter().map(|entry| directory.join(&entry.name)).collect();
        paths.into_iter().rev().take(SUBDIRECTORIES_MAX).collect()
    }
}

impl FileOffer {
    fn is_of(&self, member: &FamilyMember) -> bool {
        self.stat.inode == member.stat.inode && self.stat.birth_ns == member.stat.birth_ns
    }
}

/// Returns whether a file of this name may have been rolled from `base`.
pub(super) fn is_relative(name: &OsStr, base: &Path) -> bool {
    former_names(name).iter().any(|former| Some(&**former) == base.file_name())
}

const OFFER_MS: u64 = 5000;
const MISSING_MAX: usize = 16;
const SUBDIRECTORIES_MAX: usize = 8;
