//! Gives a template one line and its labels.

use super::functions::TemplateState;
use super::time_functions::{call_method, time_value};
use super::values::{print_value, text_value};
use crate::stages::labels::LineLabels;
use gotmpl::Value;
use gotmpl::parse::{Expr, ListNode, SmolStr};
use std::sync::Arc;
use strobe_go_template::RenderError;
use strobe_go_template::executor::{self, TemplateHost};
use strobe_wire::logs::ENTRY_TEXT_BYTES_MAX;

/// What a template can read besides the labels.
#[derive(Clone, Copy)]
pub(in crate::stages) struct TemplateInput<'a> {
    pub line: &'a [u8],
    pub time_ns: i64,
    pub now_ns: i64,
}

struct LineRenderer<'a> {
    input: TemplateInput<'a>,
    labels: &'a LineLabels<'a>,
    state: &'a mut TemplateState,
    output: &'a mut Vec<u8>,
}

pub(super) fn execute(
    body: &ListNode,
    input: TemplateInput<'_>,
    labels: &LineLabels<'_>,
    state: &mut TemplateState,
    output: &mut Vec<u8>,
) -> Result<(), RenderError> {
    executor::execute(body, Vec::new(), &mut LineRenderer { input, labels, state, output })
}

impl TemplateHost<'_> for LineRenderer<'_> {
    const RANGES_OVER_ANY_EMPTY: bool = true;

    fn spend(&mut self, bytes: usize) -> Result<(), RenderError> {
        self.state.budget.spend(bytes)
    }

    /// Returns one label, or all as a map.
    fn data(&mut self, fields: &mut &[SmolStr]) -> Result<Value, RenderError> {
        let value = match fields.split_off_first() {
            Some(name) => text_value(self.labels.value(name)),
            None => {
                let labels = self.labels.buffer.iter(self.labels.stream);
                Value::Map(Arc::new(
                    labels.map(|it| (it.name.into(), text_value(it.value))).collect(),
                ))
            }
        };
        self.state.budget.spend_on(&value).map(|()| value)
    }

    fn call(&mut self, name: &str, arguments: &[Value]) -> Result<Value, RenderError> {
        match (name, arguments) {
            ("__line__", []) => {
                self.state.budget.spend(self.input.line.len())?;
                Ok(text_value(String::from_utf8_lossy(self.input.line)))
            }
            ("__timestamp__", []) => time_value(self.input.time_ns.into()),
            ("now", []) => time_value(self.input.now_ns.into()),
            _ => self.state.call(name, arguments).map_err(|why| RenderError::InFunction {
                name: name.to_owned(),
                cause: Box::new(why),
            }),
        }
    }

    fn member(
        &mut self,
        receiver: &Value,
        name: &str,
        arguments: &[Value],
    ) -> Result<Value, RenderError> {
        self.spend(0)?;
        arguments.iter().try_for_each(|argument| self.state.budget.spend_on(argument))?;
        call_method(receiver, name, arguments)
    }

    fn write_text(&mut self, text: &str) -> Result<(), RenderError> {
        self.write(text.as_bytes())
    }

    fn write_value(&mut self, value: &Value) -> Result<(), RenderError> {
        match value.as_str() {
            Some(text) => self.write_text(text),
            None => self.write_text(&print_value(value)),
        }
    }

    /// The usual actions need no value, and `{{ __line__ }}` keeps invalid UTF-8.
    fn write_operand(&mut self, operand: &Expr, is_dot_data: bool) -> Result<bool, RenderError> {
        let bytes = match operand {
            Expr::Field(_, fields) if is_dot_data && fields.len() == 1 => {
                fields.first().map_or("", |it| self.labels.value(it)).as_bytes()
            }
            Expr::Identifier(_, name) if name == "__line__" => self.input.line,
            _ => return Ok(false),
        };
        self.write(bytes).map(|()| true)
    }

    fn large_number(&self, number: u64) -> Value {
        Value::Float(number as f64)
    }
}

impl LineRenderer<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), RenderError> {
        self.state.budget.spend(bytes.len())?;
        if self.output.len() + bytes.len() > OUTPUT_BYTES_MAX {
            return Err(RenderError::Limit {
                before: "the result is longer than",
                max: OUTPUT_BYTES_MAX >> 10,
                after: "KiB",
            });
        }
        self.output.extend_from_slice(bytes);
        Ok(())
    }
}

/// Enough to add to the longest line.
const OUTPUT_BYTES_MAX: usize = 2 * ENTRY_TEXT_BYTES_MAX;
