//! The kinds of step, and how one is read from its table.

use super::condition::LineCondition;
use super::expression::RegexCompiler;
use super::limits::ITEMS_MAX;
use super::line::NewName;
use super::parse::LineParser;
use super::rate_limit::RateLimit;
use super::redact::Redactor;
use super::series::DerivedMetric;
use super::table::{PipelineSetError, TomlTable, TomlValue, check_name, unknown};
use super::template::FieldTemplate;

#[derive(Debug)]
pub(super) struct PipelineStep {
    pub(super) kind: &'static str,
    pub(super) when: Option<LineCondition>,
    pub(super) action: StepAction,
}

#[derive(Debug)]
pub(super) enum StepAction {
    Parse(LineParser),
    Set(Vec<FieldAssignment>),
    Rename(Vec<FieldRenaming>),
    DropFields(Vec<String>),
    KeepFields(Vec<String>),
    Line(FieldTemplate),
    Drop(LineCondition),
    Sample {
        share: f64,
        by: Option<String>,
    },
    RateLimit(RateLimit),
    Redact(Redactor),
    /// The value of `strobe_outputs`.
    Route(String),
    Metric(DerivedMetric),
}

#[derive(Debug)]
pub(super) struct FieldAssignment {
    pub(super) name: NewName,
    pub(super) value: FieldTemplate,
}

#[derive(Debug)]
pub(super) struct FieldRenaming {
    pub(super) old: String,
    pub(super) new: NewName,
}

#[derive(Debug)]
struct StepKind {
    name: &'static str,
    options: &'static [&'static str],
}

impl PipelineStep {
    pub(super) fn read(
        table: &TomlTable<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        let kind = find_kind(table)?;
        table.check_keys(&[&[kind.name, "when"], kind.options].concat())?;

        let action = StepAction::read(table.required(kind.name)?, table, regexes)?;
        let when = table.optional("when", |when| read_condition(when, regexes))?;
        Ok(Self { kind: kind.name, when, action })
    }
}

impl StepAction {
    fn read(
        main: &TomlValue<'_>,
        step: &TomlTable<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        Ok(match main.key {
            "parse" | "regex" | "grok" => Self::Parse(LineParser::read(main, step, regexes)?),
            "set" => Self::Set(read_each(main, read_assignment)?),
            "rename" => Self::Rename(read_each(main, read_renaming)?),
            "drop_fields" => Self::DropFields(main.field_names()?),
            "keep_fields" => Self::KeepFields(main.field_names()?),
            "line" => Self::Line(read_template(main)?),
            "drop" => Self::Drop(read_condition(main, regexes)?),
            "keep" => Self::Drop(LineCondition::Not(Box::new(read_condition(main, regexes)?))),
            "sample" => {
                let share = main.number().ok().filter(|share| (0.0..=1.0).contains(share));
                Self::Sample {
                    share: share.ok_or_else(|| main.error(SHARE_EXPECTED))?,
                    by: step.optional("by", TomlValue::field_name)?,
                }
            }
            "rate_limit" => Self::RateLimit(RateLimit::read(main, step)?),
            "route" => Self::Route(read_outputs(main)?),
            "counter" | "histogram" => Self::Metric(DerivedMetric::read(main, step)?),
            _ => Self::Redact(Redactor::read(main, step, regexes)?),
        })
    }
}

fn find_kind(table: &TomlTable<'_>) -> Result<&'static StepKind, PipelineSetError> {
    let mut kinds = KINDS.iter().filter(|kind| table.find(kind.name).is_some());
    match [kinds.next(), kinds.next()] {
        [Some(kind), None] => Ok(kind),
        [Some(first), Some(second)] => Err(table.whole.error(format!(
            "a step does one thing, but this has `{}` and `{}`; make them two steps",
            first.name, second.name
        ))),
        [None, _] => {
            let names: Vec<_> = KINDS.iter().map(|kind| kind.name).collect();
            let key = table.entries.iter().map(|entry| entry.key).find(|&key| key != "when");
            Err(table.whole.error(unknown("step", key.unwrap_or_default(), &names)))
        }
    }
}

fn read_each<T>(
    table: &TomlValue<'_>,
    read: fn(&TomlValue<'_>) -> Result<T, PipelineSetError>,
) -> Result<Vec<T>, PipelineSetError> {
    table.table(table.path.clone())?.entries.iter().map(read).collect()
}

fn read_assignment(entry: &TomlValue<'_>) -> Result<FieldAssignment, PipelineSetError> {
    let name = check_name(entry.key).and_then(NewName::new).map_err(|why| entry.error(why))?;
    Ok(FieldAssignment { name, value: read_template(entry)? })
}

fn read_renaming(entry: &TomlValue<'_>) -> Result<FieldRenaming, PipelineSetError> {
    Ok(FieldRenaming {
        old: check_name(entry.key).map_err(|why| entry.error(why))?,
        new: NewName::new(entry.field_name()?).map_err(|why| entry.error(why))?,
    })
}

fn read_template(value: &TomlValue<'_>) -> Result<FieldTemplate, PipelineSetError> {
    FieldTemplate::parse(value.scalar()?).map_err(|why| value.error(why))
}

fn read_condition(
    value: &TomlValue<'_>,
    regexes: &mut RegexCompiler,
) -> Result<LineCondition, PipelineSetError> {
    LineCondition::parse(value.string()?, regexes).map_err(|why| value.error(why))
}

fn read_outputs(value: &TomlValue<'_>) -> Result<String, PipelineSetError> {
    let items = value.list(ITEMS_MAX)?;
    let named = items.iter().map(|item| item.word(&["redis", "mysql", "none"]));
    let named = named.collect::<Result<Vec<_>, _>>()?;

    let outputs: Vec<_> = ["redis", "mysql"].into_iter().filter(|it| named.contains(it)).collect();
    match outputs.is_empty() {
        true => Ok("none".to_owned()),
        false if named.contains(&"none") => Err(value.error("`none` cannot stand with an output")),
        false => Ok(outputs.join(",")),
    }
}

const SHARE_EXPECTED: &str = "expected the share of lines to keep, from 0 to 1, such as 0.1";

const KINDS: [StepKind; 18] = [
    StepKind { name: "parse", options: &["from", "prefix"] },
    StepKind { name: "regex", options: &["from", "prefix"] },
    StepKind { name: "grok", options: &["from", "prefix", "patterns"] },
    StepKind { name: "set", options: &[] },
    StepKind { name: "rename", options: &[] },
    StepKind { name: "drop_fields", options: &[] },
    StepKind { name: "keep_fields", options: &[] },
    StepKind { name: "line", options: &[] },
    StepKind { name: "drop", options: &[] },
    StepKind { name: "keep", options: &[] },
    StepKind { name: "sample", options: &["by"] },
    StepKind { name: "rate_limit", options: &["window", "by"] },
    StepKind { name: "redact", options: &["with", "labels"] },
    StepKind { name: "redact_fields", options: &["with", "labels"] },
    StepKind { name: "redact_regex", options: &["with", "labels"] },
    StepKind { name: "route", options: &[] },
    StepKind { name: "counter", options: &["labels", "value", "scale", "series_max"] },
    StepKind { name: "histogram", options: &["labels", "value", "scale", "series_max", "buckets"] },
];
