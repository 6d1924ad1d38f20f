//! The rules in force, parsed. A file is parsed again only when its text has changed.

use super::heap_release::HeapRelease;
use std::collections::HashMap;
use std::sync::Arc;
use strobe_rules::rule_file::{
    RecordingRules, RuleFile, RuleFileError, RuleGroup, check_together, recording_cycles,
};
use strobe_rules::rule_state::RuleSettings;

/// All rule files at one moment, with the settings that they are evaluated under.
#[derive(Debug, Default)]
pub struct RuleSet {
    /// That of the documents which it was made from; `None` before the first ones.
    pub(crate) generation: Option<u64>,
    pub(crate) settings: RuleSettings,
    pub(crate) default_interval_ms: i64,
    pub(crate) recording_rules: RecordingRules,
    pub(crate) files: Vec<Arc<LoadedRuleFile>>,
    /// The default rules that stay on without the others. No list of rules has them, which thus equals Prometheus'.
    pub(crate) safeguards: Option<Arc<LoadedRuleFile>>,
    pub(crate) warnings: Vec<String>,
    pub(crate) cycles: Vec<String>,
}

/// A rule file before it is parsed.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct RuleFileSource {
    pub(crate) name: String,
    pub(crate) text: Arc<str>,
    pub(crate) origin: RuleFileOrigin,
}

/// Where a rule file comes from, and so where it is changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RuleFileOrigin {
    BuiltIn,
    /// A broker's files, or the fleet's configuration.
    Configured,
    /// The dashboard, or `strobe rules apply`.
    Applied,
}

/// A rule file with its groups.
#[derive(Debug)]
pub(crate) struct LoadedRuleFile {
    pub(crate) source: RuleFileSource,
    /// If there is an error, the last version that had none.
    pub(crate) parsed: RuleFile,
    pub(crate) error: Option<String>,
    /// Stands last, since fields are dropped in order.
    _release: HeapRelease,
}

impl RuleSet {
    /// Parses `texts`, apart from those that `previous` has already, and the one that is `checked`.
    pub(crate) fn load(
        texts: Vec<RuleFileSource>,
        previous: &Self,
        checked: Option<&Arc<LoadedRuleFile>>,
    ) -> Self {
        let known: HashMap<_, _> =
            previous.files.iter().map(|file| (&file.source.name, file)).collect();
        let load = |source: RuleFileSource| {
            let before = known.get(&source.name).copied();
            match before.into_iter().chain(checked).find(|file| file.source == source) {
                Some(file) => Arc::clone(file),
                None => Arc::new(LoadedRuleFile::stored(source, before.map(|file| &file.parsed))),
            }
        };
        let files: Vec<_> = texts.into_iter().map(load).collect();

        // Unchanged files are checked too, since a conflict or a cycle may span several files.
        let parsed: Vec<_> = files.iter().map(|file| file.parsed.clone()).collect();
        let own_warnings =
            files.iter().flat_map(|file| file.error.iter().chain(&file.parsed.warnings));
        let warnings = own_warnings.cloned().chain(check_together(&parsed)).collect();
        let groups = parsed.iter().flat_map(|file| &file.groups);
        let recording_rules = groups.flat_map(|group| &group.rules).collect();
        let cycles = recording_cycles(&parsed);
        Self { recording_rules, files, warnings, cycles, ..Self::default() }
    }

    /// Returns the groups of all files.
    pub fn groups(&self) -> impl Iterator<Item = &RuleGroup> {
        self.files.iter().flat_map(|file| &file.parsed.groups)
    }

    pub(crate) fn evaluated_groups(&self) -> impl Iterator<Item = &RuleGroup> {
        self.groups().chain(self.safeguards.iter().flat_map(|file| &file.parsed.groups))
    }

    /// Returns how often a group is evaluated.
    pub fn interval_ms(&self, group: &RuleGroup) -> i64 {
        group.interval_ms.unwrap_or(self.default_interval_ms)
    }
}

impl LoadedRuleFile {
    /// Parses a file that is to be stored, and refuses what the engine cannot evaluate.
    pub(crate) fn parse(source: RuleFileSource, before: Option<&RuleFile>) -> Self {
        Self::read(source, before, RuleFile::parse)
    }

    /// Parses a stored file. An older version may have accepted a rule that fails, which must not stop the others.
    fn stored(source: RuleFileSource, before: Option<&RuleFile>) -> Self {
        Self::read(source, before, RuleFile::parse_stored)
    }

    fn read(
        source: RuleFileSource,
        before: Option<&RuleFile>,
        parse: fn(&str, &[u8]) -> Result<RuleFile, RuleFileError>,
    ) -> Self {
        // The YAML tree is freed now, and the rules when the file is replaced.
        let [_now, _release] = [(); 2].map(|()| HeapRelease::after_parsing(&source.text));
        match parse(&source.name, source.text.as_bytes()) {
            Ok(parsed) => Self { source, parsed, error: None, _release },

            // Files are checked before they are stored, but perhaps by a broker of a newer version.
            Err(why) => {
                let groups = before.map(|file| file.groups.clone()).unwrap_or_default();
                let parsed = RuleFile { name: source.name.clone(), groups, warnings: Vec::new() };
                Self { source, parsed, error: Some(why.to_string()), _release }
            }
        }
    }

    pub(crate) fn is_editable(&self) -> bool {
        self.source.origin == RuleFileOrigin::Applied
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_rule_that_cannot_be_evaluated_leaves_the_rest_of_its_file_in_force() {
        let text = "groups: [{name: g, rules: [{alert: A, expr: 'start_timestamp(a)'}, {alert: B, expr: b}]}]";
        let source = || RuleFileSource {
            name: "old.yml".to_owned(),
            text: text.into(),
            origin: RuleFileOrigin::Applied,
        };
        assert!(LoadedRuleFile::parse(source(), None).error.is_some());

        let rule_set = RuleSet::load(vec![source()], &RuleSet::default(), None);
        assert_eq!(rule_set.files[0].parsed.rules().count(), 2);
        assert!(rule_set.warnings[0].starts_with("old.yml:1:"), "{:?}", rule_set.warnings);
    }
}
