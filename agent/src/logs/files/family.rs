//! The files of one family as they are now, and which generation each of them is.

use super::content::LogContent;
use super::file_system::{FileStat, is_absent};
use super::generation::{FilePlace, FilePresence, GenerationKey};
use super::names::{Compression, LogFileName};
use super::problems::ProblemKind;
use super::scan::LogDirectoryListing;
use super::selection::SelectedFile;
use super::state::TailState;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_wire::shared_sort::SharedSort;

/// One attempt to match a family's files with its generations.
#[derive(Debug)]
pub(super) struct FamilyMatch {
    pub(super) base: Arc<Path>,
    /// The file at `base` first, then the others from the oldest to the newest.
    pub(super) members: Vec<FamilyMember>,
    /// The generations that have been found.
    pub(super) found: BTreeSet<GenerationKey>,
    /// A file that no generation was found in has appeared under a rotated name.
    pub(super) has_missed_generation: bool,
}

#[derive(Debug)]
pub(super) struct FamilyMember {
    pub(super) path: Arc<Path>,
    pub(super) name: LogFileName,
    pub(super) stat: FileStat,
    pub(super) selected: Option<SelectedFile>,
    pub(super) status: MemberStatus,
    pub(super) kinship: MemberKinship,
}

/// What ties a file to a family. See `relatives.rs`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum MemberKinship {
    /// It has the family's name, or one that rotation makes of that.
    Named,
    /// Its name is only similar.
    Relative,
    /// It is a relative, and the family has been seen to roll to such paths.
    Rolled,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum MemberStatus {
    Unknown,
    Known(GenerationKey),
    /// Another hard link to a generation, or a file of another family.
    Ignored,
    Unreadable,
}

/// A file changed while the family was matched, so conclusions may be wrong. The attempt is repeated.
#[derive(Debug)]
pub(super) struct FamilyChangedError;

impl TailState {
    /// Describes the listed files, and those to which generations have been moved under other names. Returns
    /// `None` if one cannot be examined.
    pub(super) fn collect_family(
        &mut self,
        base: Arc<Path>,
        paths: Vec<PathBuf>,
        listing: &LogDirectoryListing,
    ) -> Result<Option<FamilyMatch>, FamilyChangedError> {
        let mut members = Vec::new();
        for path in paths {
            match self.fs.stat(&path) {
                Ok(stat) => members.extend(self.member(&base, &path, stat)),
                Err(error) => return self.check_failure(&path, &error).map(|()| None),
            }
        }
        let relatives = base.file_name().and_then(|name| listing.relatives.get(name));
        self.add_relatives(&base, relatives.map_or(&[], Vec::as_slice), &mut members)?;
        self.add_unlisted_originals(&base, &mut members);

        let listed: BTreeSet<u64> = members.iter().map(|member| member.stat.inode).collect();
        for key in self.table.family(&base).to_vec() {
            let place = &self.table[key].place;
            let Some(inode) = place.inode.filter(|inode| !listed.contains(inode)) else { continue };
            let renamed = listing.inodes.get(&inode).map(|name| base.with_file_name(name));
            let moved = self.handles.get(key).and_then(|handle| handle.content.file.current_path());
            for path in [Some(place.path.to_path_buf()), moved, renamed].into_iter().flatten() {
                let is_of_another =
                    self.table.at_path(&path).is_some_and(|other| self.table[other].family != base);
                let stat =
                    self.fs.stat(&path).ok().filter(|stat| stat.inode == inode && !is_of_another);
                if let Some(member) = stat.and_then(|stat| self.member(&base, &path, stat)) {
                    // It counts only if it turns out to be this generation.
                    members.push(FamilyMember { status: MemberStatus::Ignored, ..member });
                    break;
                }
            }
        }

        members.shared_sort_by_key(|member| {
            (member.path != base, member.stat.stamp.modified_ns, member.name.age_rank)
        });
        Ok(Some(FamilyMatch {
            base,
            members,
            found: BTreeSet::new(),
            has_missed_generation: false,
        }))
    }

    pub(super) fn open_member(&mut self, member: &FamilyMember) -> io::Result<LogContent> {
        let file = self.fs.open(&member.path, member.stat.inode)?;
        // A later file under the same name may have got the same inode number.
        if file.stat()?.birth_ns != member.stat.birth_ns {
            return Err(io::ErrorKind::NotFound.into());
        }
        Ok(LogContent::new(file, member.name.compression))
    }

    /// Reports a failed call on a member, unless it failed because the file has been renamed meanwhile.
    pub(super) fn check_failure(
        &mut self,
        path: &Path,
        error: &io::Error,
    ) -> Result<(), FamilyChangedError> {
        if is_absent(error) {
            return Err(FamilyChangedError);
        }
        self.problems.report_error(path, ProblemKind::File, error);
        Ok(())
    }

    pub(super) fn place_of(&self, member: &FamilyMember) -> FilePlace {
        FilePlace {
            path: Arc::clone(&member.path),
            inode: Some(member.stat.inode),
            birth_ns: member.stat.birth_ns,
            mount_id: self.fs.mount_id(&member.path),
        }
    }

    /// Records that a member is this generation.
    pub(super) fn place_at(&mut self, key: GenerationKey, member: &FamilyMember) {
        let place = self.place_of(member);
        let known = &self.table[key].place;
        let has_moved = known.path != place.path;
        if has_moved {
            let level =
                if self.table[key].is_rotated { log::Level::Debug } else { log::Level::Info };
            let evidence = if known.inode == place.inode { "inode" } else { "content" };
            log::log!(
                level,
                "log file {} was rotated to {}, which has its {evidence}",
                known.path.display(),
                place.path.display()
            );
        } else if self.table[key].run.device.is_none() && !self.table[key].is_rotated {
            log::info!(
                "log file {} is resumed at byte {}, its saved position",
                place.path.display(),
                self.table[key].read_end()
            );
        }
        if has_moved || known.inode != place.inode || self.table.at_path(&place.path) != Some(key) {
            self.table.set_place(key, place);
        }

        let generation = &mut self.table[key];
        generation.run.presence = FilePresence::Present;
        generation.run.device = Some(member.stat.device);
        generation.run.is_rewritten = false;
        if has_moved {
            generation.is_rotated = true;
            generation.run.active_ms = self.now.monotonic_ms;
        }
    }

    /// A rotation may have begun since the listing. An archive would then be taken for the only copy of its lines,
    /// and its original, once that is listed, for a new generation.
    fn add_unlisted_originals(&mut self, base: &Arc<Path>, members: &mut Vec<FamilyMember>) {
        let listed: BTreeSet<&Path> = members.iter().map(|member| &*member.path).collect();
        let archives = members.iter().filter(|it| it.name.compression != Compression::None);
        let originals = archives.map(|archive| (archive.path.with_extension(""), archive.kinship));
        let unlisted: BTreeMap<PathBuf, _> =
            originals.filter(|(it, _)| !listed.contains(&**it)).collect();
        for (path, kinship) in unlisted {
            if let Ok(stat) = self.fs.stat(&path) {
                members.extend(
                    self.member(base, &path, stat).map(|it| FamilyMember { kinship, ..it }),
                );
            }
        }
    }

    pub(super) fn member(
        &mut self,
        base: &Arc<Path>,
        path: &Path,
        stat: FileStat,
    ) -> Option<FamilyMember> {
        let selected = self.selection.select(&self.globs, path);
        if !stat.file_type.is_file() {
            // A wildcard also matches directories, but a path without one is meant to be a file.
            let is_named = |selected: &SelectedFile| {
                *self.globs.glob(selected.glob).text == *selected.filename.as_os_str()
            };
            match selected {
                Some(selected) if stat.file_type.is_dir() && is_named(&selected) => {
                    self.problems.report(
                        path,
                        ProblemKind::Skipped,
                        "it is a directory; add /*.log to select its files",
                    );
                }
                Some(_) if !stat.file_type.is_dir() && !stat.file_type.is_symlink() => {
                    self.problems.report(path, ProblemKind::Skipped, "it is not a regular file");
                }
                _ => {}
            }
            return None;
        }

        let name = LogFileName::parse(path.file_name()?);
        let path = if *path == **base { Arc::clone(base) } else { path.into() };
        Some(FamilyMember {
            path,
            name,
            stat,
            selected,
            status: MemberStatus::Unknown,
            kinship: MemberKinship::Named,
        })
    }
}

impl FamilyMatch {
    /// Returns the path that a member had before rotation: `app-20260131.log` for `app-20260131.log.1` if that file
    /// exists, and otherwise the family's.
    pub(super) fn original_name_of(&self, member: &FamilyMember) -> PathBuf {
        let unnumbered = self.base.with_file_name(&member.name.unnumbered);
        let is_other = *unnumbered != *member.path && *unnumbered != *self.base;
        let is_followed =
            |other: &FamilyMember| *other.path == *unnumbered && other.selected.is_some();
        if is_other && self.members.iter().any(is_followed) {
            unnumbered
        } else {
            self.base.to_path_buf()
        }
    }

    /// Returns the plain files of which a member may be a copy.
    pub(super) fn originals_of(&self, member: &FamilyMember) -> Vec<&FamilyMember> {
        let original = self.original_name_of(member);
        let modified_ns = member.stat.stamp.modified_ns;
        let is_original = |other: &&FamilyMember| {
            if other.name.compression != Compression::None || other.path == member.path {
                return false;
            }
            match *other.path == *original {
                true => other.stat.birth_ns <= modified_ns,
                false => {
                    member.name.compression.is_readable_archive()
                        && other.stat.stamp.modified_ns <= modified_ns
                }
            }
        };

        // In a large family of plain files, only the first member can be the original.
        let is_simple = member.name.compression == Compression::None && *original == *self.base;
        let (first, rest) = self.members.split_at(self.members.len().min(1));
        let newest = rest.iter().rev().take(if is_simple { 0 } else { usize::MAX });
        first.iter().chain(newest).filter(is_original).take(ORIGINALS_MAX).collect()
    }

    /// Returns the indexes of the archives whose uncompressed original still exists. They may be half written.
    pub(super) fn compressed_twins(&self) -> BTreeSet<usize> {
        let plain =
            self.members.iter().filter(|member| member.name.compression == Compression::None);
        let originals: BTreeSet<&Path> =
            plain.map(|member| &*member.path).filter(|path| **path != *self.base).collect();
        let is_twin = |member: &FamilyMember| {
            member.name.compression != Compression::None
                && originals.contains(&*member.path.with_extension(""))
        };
        self.members
            .iter()
            .enumerate()
            .filter(|(_, member)| is_twin(member))
            .map(|(index, _)| index)
            .collect()
    }
}

const ORIGINALS_MAX: usize = 4;
