//! The format that /proc/net/rpc/nfs and nfsd share. A line is a word and its numbers; in `proc4` and its like
//! the first number says how many follow.

use super::column::{COUNTER, column};
use super::column_values::{ColumnValues, CounterRepair};
use crate::kernel::text::{lines, number, words};
use strobe_wire::schema::{Column, ColumnKind};

/// Describes one line of the file.
pub(crate) struct RpcLine {
    word: &'static str,
    fields: RpcFields,
}

enum RpcFields {
    /// A protocol version and the names of its methods in order; those called `""` are not reported.
    Methods(&'static str, &'static [&'static str]),
    Named(&'static [RpcField]),
}

/// Describes one number of a line.
pub(crate) struct RpcField {
    index: usize,
    metric: &'static str,
    kind: ColumnKind,
    label: Option<(&'static str, &'static str)>,
}

impl RpcLine {
    /// A line whose numbers each have a metric of their own.
    pub(crate) const fn named(word: &'static str, fields: &'static [RpcField]) -> Self {
        Self { word, fields: RpcFields::Named(fields) }
    }

    /// A line that counts the requests of one protocol version by method.
    pub(crate) const fn requests(
        word: &'static str,
        version: &'static str,
        methods: &'static [&'static str],
    ) -> Self {
        Self { word, fields: RpcFields::Methods(version, methods) }
    }
}

impl RpcField {
    pub(crate) const fn new(index: usize, metric: &'static str, kind: ColumnKind) -> Self {
        Self { index, metric, kind, label: None }
    }

    pub(crate) const fn label(self, name: &'static str, value: &'static str) -> Self {
        Self { label: Some((name, value)), ..self }
    }
}

pub(crate) fn parse_rpc(bytes: &[u8], known: &[RpcLine], out: &mut ColumnValues) {
    for line in lines(bytes) {
        let mut words = words(line);
        let Some(word) = words.next() else { continue };
        let Some(known) = known.iter().find(|known| known.word.as_bytes() == word) else {
            continue;
        };

        // The leading count is skipped; the numbers that are really there decide.
        if matches!(known.fields, RpcFields::Methods(..)) {
            words.next();
        }

        let mut values = [None; METHODS_MAX];
        let mut count = 0;
        for (value, word) in values.iter_mut().zip(words) {
            *value = number(word);
            count += 1;
        }
        let values = values.get(..count).unwrap_or(&[]);

        match known.fields {
            RpcFields::Methods(_, names) => {
                // Methods that this kernel does not count get no column, rather than a zero.
                let mut reported = [None; METHODS_MAX];
                let known = names.iter().zip(values).filter(|(name, _)| !name.is_empty());
                let mut end = 0;
                for (reported, (_, value)) in reported.iter_mut().zip(known) {
                    *reported = *value;
                    end += 1;
                }
                out.put(0, word, reported.get(..end).unwrap_or(&[]), CounterRepair::None);
            }
            RpcFields::Named(fields) => {
                // The fields missing from a short line keep their columns, without values.
                let mut named = [None; NAMED_MAX];
                for (value, RpcField { index, .. }) in named.iter_mut().zip(fields) {
                    *value = values.get(*index).copied().flatten();
                }
                let named = named.get(..fields.len()).unwrap_or(&[]);
                out.put(0, word, named, CounterRepair::None);
            }
        }
    }
}

pub(crate) fn rpc_columns(
    known: &[RpcLine],
    family: &str,
    line: &str,
    count: usize,
) -> Vec<Column> {
    let Some(known) = known.iter().find(|known| known.word == line) else { return Vec::new() };

    match known.fields {
        RpcFields::Methods(protocol, names) => names
            .iter()
            .filter(|method| !method.is_empty())
            .take(count)
            .map(|method| {
                let labels = [("proto", protocol), ("method", method)];
                column(&format!("node_{family}_requests_total"), &labels, COUNTER)
            })
            .collect(),
        RpcFields::Named(fields) => fields
            .iter()
            .map(|RpcField { metric, kind, label, .. }| {
                let labels: Vec<_> = label.iter().copied().collect();
                column(&format!("node_{family}_{metric}"), &labels, *kind)
            })
            .collect(),
    }
}

const METHODS_MAX: usize = 80;
const NAMED_MAX: usize = 4;
