//! Finds the templates of a block whose lines cannot have a value that a query needs. They are then not parsed.

#![deny(clippy::indexing_slicing)]

use super::templates::{LineTemplate, TemplatePart, TemplateTable};
use crate::block::string_list::StringList;
use crate::filter::NeededValue;
use memchr::memmem::Finder;
use strobe_wire::logs::EntryMarks;

/// The strings of a block's dictionary that a template needs.
#[derive(Debug, Default)]
pub(super) struct NeededStrings {
    /// For each needed value and each string, whether a template with that string may have the value.
    marks: Vec<Vec<bool>>,
}

impl NeededStrings {
    pub(super) fn new(values: &[&NeededValue], strings: &StringList) -> Self {
        let marks = values.iter().filter_map(|value| value.fixed_texts()).map(|any_of| {
            let mut marks = vec![false; strings.len()];
            // An escape can spell any text.
            for text in any_of.iter().chain([&Finder::new(b"\\")]) {
                for string in text.find_iter(strings.bytes()).map(|at| strings.index_at(at)) {
                    marks.get_mut(string).into_iter().for_each(|mark| *mark = true);
                }
            }
            marks
        });
        Self { marks: marks.collect() }
    }

    /// Returns whether the query drops all lines of a template.
    pub(super) fn excludes(&self, table: &TemplateTable, template: &LineTemplate) -> bool {
        let lacks = |marks: &Vec<bool>| {
            table.parts(template).iter().all(|part| match *part {
                TemplatePart::Fixed(string) => marks.get(string as usize) == Some(&false),
                TemplatePart::Column(_) => true,
            })
        };
        self.marks.iter().any(lacks) && !EntryMarks::from_flags(template.role).is_gap
    }
}
