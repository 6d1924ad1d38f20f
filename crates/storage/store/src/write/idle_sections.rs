//! The idle sections of one source. Every change is passed on to the [`IdleDirectory`].
//!
//! Only sections of pushed series are listed there. Hosts share their schemas, so a query reads each of those once.

use super::idle_directory::{IdleDirectory, ListedSection};
use super::revision::Revision;
use super::section::IdleSection;
use crate::TimeRange;
use crate::names::LabelFilter;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, Weak};

/// Sections by their schemas' ids. `S` is the source that has them.
#[derive(Debug)]
pub(crate) struct IdleSections<S> {
    sections: BTreeMap<u64, IdleSection>,
    /// `None` in a source that another broker has sent.
    link: Option<DirectoryLink<S>>,
    unlisted_count: usize,
    /// Taken after a section was last listed.
    listed_at: Revision,
    is_awake: bool,
}

/// A source's connection to its store's directory.
#[derive(Debug)]
pub(crate) struct DirectoryLink<S> {
    pub(crate) directory: Arc<IdleDirectory<S>>,
    pub(crate) id: u128,
    pub(crate) source: Weak<S>,
    pub(crate) filter: LabelFilter,
}

impl<S> IdleSections<S> {
    pub(super) fn linked(link: DirectoryLink<S>) -> Self {
        Self { link: Some(link), ..Self::default() }
    }

    /// Returns the sections that a snapshot of the directory from `taken_at` may lack. The default stands for none.
    pub(crate) fn unlisted(
        &self,
        taken_at: Revision,
    ) -> impl Iterator<Item = (&u64, &IdleSection)> {
        let is_outdated = taken_at <= self.listed_at;
        let count = if is_outdated { usize::MAX } else { self.unlisted_count };
        self.sections
            .iter()
            .filter(move |(_, section)| is_outdated || section.group.is_none())
            .take(count)
    }

    pub(crate) fn listed_count(&self) -> usize {
        self.sections.len() - self.unlisted_count
    }

    /// Adds a section that is not idle yet.
    pub(super) fn insert(&mut self, id: u64, mut section: IdleSection) {
        if let Some(link) = self.link.as_ref().filter(|_| section.is_remote) {
            link.list(id, &mut section);
            self.listed_at = Revision::next();
        } else {
            self.unlisted_count += 1;
            self.wake_source();
        }
        self.sections.insert(id, section);
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<IdleSection> {
        let section = self.sections.remove(&id)?;
        match self.link.as_ref().zip(section.group) {
            Some((link, group)) => link.directory.unlist(&link.source, id, group),
            None => self.unlisted_count -= 1,
        }
        Some(section)
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(&IdleSection) -> bool) {
        let gone = self.sections.iter().filter(|(_, section)| !is_kept(section));
        for id in Vec::from_iter(gone.map(|(id, _)| *id)) {
            self.remove(id);
        }
    }

    /// Returns `false` if the section is unknown.
    pub(super) fn widen(&mut self, id: u64, span: TimeRange) -> bool {
        let Some(section) = self.sections.get_mut(&id) else { return false };
        if !section.span.covers(span) {
            section.span = section.span.joined(span);
            if let Some(link) = self.link.as_ref().filter(|_| section.is_remote) {
                link.list(id, section);
            }
        }
        true
    }

    /// Call it when the source's labels have changed, since indexes have those too.
    pub(crate) fn list_again(&mut self) {
        let Some(link) = &self.link else { return };
        for (id, section) in self.sections.iter_mut().filter(|(_, section)| section.is_remote) {
            link.list(*id, section);
        }
    }

    /// Call it before the source gets a series that is in no listed section.
    pub(super) fn wake_source(&mut self) {
        if let Some(link) = self.link.as_ref().filter(|_| !self.is_awake) {
            link.directory.wake(link.id, &link.source, &link.filter);
            self.is_awake = true;
        }
    }

    /// Call it when the source has nothing but these sections.
    pub(super) fn mark_idle(&mut self) {
        if let Some(link) = self.link.as_ref().filter(|_| self.is_awake && self.unlisted_count == 0)
        {
            link.directory.put_to_sleep(link.id);
            self.is_awake = false;
        }
    }
}

impl<S> Default for IdleSections<S> {
    fn default() -> Self {
        Self {
            sections: BTreeMap::new(),
            link: None,
            unlisted_count: 0,
            listed_at: Revision::default(),
            is_awake: false,
        }
    }
}

impl<S> Deref for IdleSections<S> {
    type Target = BTreeMap<u64, IdleSection>;

    fn deref(&self) -> &Self::Target {
        &self.sections
    }
}

impl<S> DirectoryLink<S> {
    fn list(&self, schema: u64, section: &mut IdleSection) {
        let IdleSection { span, metrics, metrics_hash, group, .. } = *section;
        let listed =
            ListedSection { source: self.source.clone(), schema, span, metrics, metrics_hash };
        section.group = Some(self.directory.list(listed, group));
    }
}
