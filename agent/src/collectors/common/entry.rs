//! The entry by which a collector describes itself to the sampler, `--costs`, `doctor` and the docs.
//!
//! An entry is a constant: one of three constructors, followed by whatever differs from its defaults.

use super::discovered_files::DiscoveredFiles;
use super::listed_file::ListedFile;
use super::roots::FileRoots;
use super::stateful::PolledSource;

/// One collector: its name, its defaults, and where its values come from.
#[derive(Debug)]
pub struct Collector {
    /// Its name, which is node_exporter's where that has the same collector.
    pub name: &'static str,
    /// Whether it is on unless the configuration says otherwise.
    pub on: bool,
    /// The default time between two readings; 0 is every tick.
    pub interval_ms: u64,
    pub(crate) source: CollectorSource,
    // The rest is explained at the methods that set it.
    pub(crate) section: &'static str,
    pub(crate) absence: AbsencePolicy,
    pub(crate) may_hang: bool,
    pub(crate) cpu_budget: CpuBudget,
    pub(crate) has_source: fn(&FileRoots) -> bool,
    pub(crate) parent: Option<&'static str>,
    pub(crate) is_scored: bool,
    pub(crate) is_numbered: bool,
    pub(crate) read_order: u8,
    pub(crate) root_only: &'static [RootOnlyFile],
    // Only the docs' table shows these two, so they take no room in a program.
    #[cfg(test)]
    pub(crate) help: &'static str,
    #[cfg(test)]
    pub(crate) is_large_build_only: bool,
}

/// How a collector finds what it reads. Each variant has a constructor of [`Collector`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum CollectorSource {
    ListedFiles(&'static [ListedFile]),
    Discovered { discover: fn(&FileRoots, &mut DiscoveredFiles), watched: Option<&'static str> },
    Polled(fn(&FileRoots) -> Box<dyn PolledSource>),
}

/// Whether a collector that finds nothing on a host has failed. Each follows node_exporter in this.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AbsencePolicy {
    IsFine,
    /// It is fine too if its source exists and lists nothing.
    MayBeEmpty,
    Fails,
    /// It has failed unless this path exists below /proc: an empty list is a valid answer.
    NeedsProc(&'static str),
    /// The same for a path below /sys.
    NeedsSys(&'static str),
}

/// How much CPU time a collector may use before it is read less often. The sampler's governor has the figures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CpuBudget {
    /// The CPU budget of one reading.
    PerReading,
    /// A share of a core.
    Share,
    /// A larger one, for a collector whose work grows with the host's workload.
    LargeShare,
}

/// A file that only root may read on most kernels.
#[derive(Debug)]
pub(crate) struct RootOnlyFile {
    /// Relative to /sys.
    pub(crate) path: &'static str,
    /// What `doctor` says is missing when access is denied.
    pub(crate) consequence: &'static str,
}

impl Collector {
    /// A collector of fixed files of /proc, which `doctor` checks. By default it is on, is read every tick,
    /// and fails if its files are absent.
    pub(crate) const fn listed(name: &'static str, files: &'static [ListedFile]) -> Self {
        Self::new(name, CollectorSource::ListedFiles(files))
    }

    /// A collector whose `discover` looks for what this host has. By default it is on, is read every 15 s
    /// into a section of its own, and succeeds if it finds nothing.
    pub(crate) const fn discovered(
        name: &'static str,
        discover: fn(&FileRoots, &mut DiscoveredFiles),
    ) -> Self {
        let source = CollectorSource::Discovered { discover, watched: None };
        Self::new(name, source).every(SLOW_MS).succeeds_if_absent()
    }

    /// A collector that is polled at every tick and keeps its own schedule, so it takes no interval.
    pub(crate) const fn polled(
        name: &'static str,
        start: fn(&FileRoots) -> Box<dyn PolledSource>,
    ) -> Self {
        Self::new(name, CollectorSource::Polled(start))
    }

    const fn new(name: &'static str, source: CollectorSource) -> Self {
        Self {
            name,
            on: true,
            interval_ms: 0,
            source,
            section: name,
            absence: AbsencePolicy::Fails,
            may_hang: false,
            cpu_budget: CpuBudget::PerReading,
            has_source: |_| true,
            parent: None,
            is_scored: true,
            is_numbered: false,
            read_order: u8::MAX,
            root_only: &[],
            #[cfg(test)]
            help: "",
            #[cfg(test)]
            is_large_build_only: false,
        }
    }

    /// Says in a few words what it reports, for the table in docs/reference/collectors.md.
    #[cfg_attr(not(test), expect(unused_variables, reason = "only the docs' test reads it"))]
    pub(crate) const fn help(self, help: &'static str) -> Self {
        Self {
            #[cfg(test)]
            help,
            ..self
        }
    }

    /// Makes it run only with `--collector.NAME`.
    pub(crate) const fn off_by_default(self) -> Self {
        Self { on: false, ..self }
    }

    /// Sets the default time between two readings.
    pub(crate) const fn every(self, interval_ms: u64) -> Self {
        Self { interval_ms, ..self }
    }

    /// Shares rows with the other collectors of `section`, which must have the same default interval. On any
    /// other interval it has a section of its own. Files of every tick use [`ListedFile::tick_section`].
    pub(crate) const fn in_section(self, section: &'static str) -> Self {
        Self { section, ..self }
    }

    /// Repeats discovery as soon as this directory of sysfs lists other names.
    pub(crate) const fn watches(self, directory: &'static str) -> Self {
        let CollectorSource::Discovered { discover, .. } = self.source else {
            panic!("only a discovered collector can watch a directory");
        };
        Self { source: CollectorSource::Discovered { discover, watched: Some(directory) }, ..self }
    }

    /// Reports success on a host where it finds nothing.
    pub(crate) const fn succeeds_if_absent(self) -> Self {
        Self { absence: AbsencePolicy::IsFine, ..self }
    }

    /// Reports success also while its source has no values.
    pub(crate) const fn may_be_empty(self) -> Self {
        Self { absence: AbsencePolicy::MayBeEmpty, ..self }
    }

    /// Reports failure on a host where it finds nothing.
    pub(crate) const fn fails_if_absent(self) -> Self {
        Self { absence: AbsencePolicy::Fails, ..self }
    }

    /// Reports failure if it finds nothing and /proc does not have `path` either.
    pub(crate) const fn fails_without_proc(self, path: &'static str) -> Self {
        Self { absence: AbsencePolicy::NeedsProc(path), ..self }
    }

    /// Reports failure if it finds nothing and /sys does not have `path` either.
    pub(crate) const fn fails_without_sys(self, path: &'static str) -> Self {
        Self { absence: AbsencePolicy::NeedsSys(path), ..self }
    }

    /// Reads it on another thread, into a section of its own. This is for every collector whose files can reach a
    /// driver, a device or a file system other than /proc, /sys and /run.
    pub(crate) const fn may_hang(self) -> Self {
        Self { may_hang: true, ..self }
    }

    /// Does [`Self::may_hang`], and allows it a share of a core.
    pub(crate) const fn expensive(self) -> Self {
        Self { cpu_budget: CpuBudget::Share, ..self.may_hang() }
    }

    /// Leaves it out unless the configuration has given it something to read.
    pub(crate) const fn only_if(self, has_source: fn(&FileRoots) -> bool) -> Self {
        Self { has_source, ..self }
    }

    /// Makes the flags and the interval of the collector `parent` apply to it too.
    pub(crate) const fn part_of(self, parent: &'static str) -> Self {
        Self { parent: Some(parent), ..self }
    }

    /// Gives its columns no anomaly scores. In a set that follows what is busy, every column would be new.
    pub(crate) const fn unscored(self) -> Self {
        Self { is_scored: false, ..self }
    }

    /// Says that it may hang and has a numbered source. It is read while that has something, and may use a larger
    /// share of a core. The small build has no such sources.
    pub(crate) const fn numbered(self) -> Self {
        let has_source = |_: &FileRoots| cfg!(not(feature = "small"));
        Self { is_numbered: true, cpu_budget: CpuBudget::LargeShare, has_source, ..self.may_hang() }
    }

    /// Pins its place in the rows of every tick, where schema ids depend on it, and in `doctor`'s report.
    /// A new collector needs none, and comes after those that have one.
    pub(crate) const fn read_order(self, read_order: u8) -> Self {
        Self { read_order, ..self }
    }

    /// Has `doctor` warn if the agent may not read these files.
    pub(crate) const fn root_only(self, root_only: &'static [RootOnlyFile]) -> Self {
        Self { root_only, ..self }
    }

    /// Leaves its code out of the small build, which still knows its name but never finds anything.
    ///
    /// Entries are evaluated at compile time, so the source that is replaced here is never linked.
    pub(crate) const fn large_build_only(self) -> Self {
        Self {
            #[cfg(feature = "small")]
            source: CollectorSource::Discovered { discover: |_, _| {}, watched: None },
            #[cfg(test)]
            is_large_build_only: true,
            ..self
        }
    }

    /// Returns whether the configuration may give it an interval.
    pub(crate) fn has_interval(&self) -> bool {
        !matches!(self.source, CollectorSource::Polled(_))
    }

    /// Returns its fixed files; none unless it was made by [`Self::listed`].
    pub(crate) fn listed_files(&self) -> &'static [ListedFile] {
        match self.source {
            CollectorSource::ListedFiles(files) => files,
            CollectorSource::Discovered { .. } | CollectorSource::Polled(_) => &[],
        }
    }
}

impl AbsencePolicy {
    pub(crate) fn is_fine(self, roots: &FileRoots) -> bool {
        match self {
            Self::IsFine | Self::MayBeEmpty => true,
            Self::Fails => false,
            Self::NeedsProc(path) => roots.procfs.join(path).exists(),
            Self::NeedsSys(path) => roots.sysfs.join(path).exists(),
        }
    }
}

pub(crate) const SECOND_MS: u64 = 1000;
/// The usual interval of what is not read every tick.
pub(crate) const SLOW_MS: u64 = 15 * SECOND_MS;
pub(crate) const MINUTE_MS: u64 = 60 * SECOND_MS;
pub(crate) const HOUR_MS: u64 = 60 * MINUTE_MS;
/// The section of kernel-wide counters, which cost more to read than all the rest of a tick (`--costs`).
pub(crate) const KERNEL_SECTION: &str = "kernel";
