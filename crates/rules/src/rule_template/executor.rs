//! Gives a template one series of a rule's result.

use super::budget::TemplateBudget;
use super::functions::{FunctionCall, FunctionState, call_method};
use super::go_format::print_value;
use super::marked_text::{MarkedText, TextPiece};
use super::syntax::{RuleTemplate, TEXT_BYTES_MAX, TemplateTree, VARIABLES};
use crate::labels::LabelSet;
use gotmpl::parse::{Expr, ListNode, SmolStr};
use gotmpl::{ToValue, Value, tmap};
use std::collections::HashMap;
use std::sync::Arc;
use strobe_go_template::RenderError;
use strobe_go_template::executor::{TemplateHost, TemplateVariable, execute};
use strobe_promql::SeriesLabels;

/// What the templates of one evaluation of one rule share.
pub(crate) struct TemplateContext<'a> {
    functions: FunctionState<'a>,
    external_labels: &'a LabelSet,
    /// The value of `.` for the current series.
    data: Value,
}

struct SeriesRenderer<'t, 'a> {
    template: &'t TemplateTree,
    functions: &'t mut FunctionState<'a>,
    data: &'t Value,
    output: MarkedText,
}

/// Returns a sample as `query` hands it to a template.
pub(crate) fn sample_value(labels: &SeriesLabels, value: f64) -> Value {
    tmap! { "Labels" => labels_value(labels), "Value" => value }
}

fn labels_value(labels: &SeriesLabels) -> Value {
    Value::Map(Arc::new(
        labels.iter().map(|(name, value)| (name.into(), value.to_value())).collect(),
    ))
}

impl<'a> TemplateContext<'a> {
    /// `query` returns a list of [`sample_value`]s.
    pub(crate) fn new(
        external_url: &'a str,
        external_labels: &'a LabelSet,
        now_ms: i64,
        query: &'a mut dyn FnMut(&str) -> Result<Value, RenderError>,
    ) -> Self {
        let (budget, answers, patterns) = (TemplateBudget::new(), HashMap::new(), HashMap::new());
        let functions = FunctionState { external_url, now_ms, query, budget, answers, patterns };
        Self { functions, external_labels, data: Value::Nil }
    }

    /// Sets the series that templates are expanded for from now on.
    pub(crate) fn select_series(&mut self, labels: &SeriesLabels, value: f64) {
        self.data = tmap! {
            "Labels" => labels_value(labels),
            "Value" => value,
            "ExternalLabels" => self.external_labels.0,
            "ExternalURL" => self.functions.external_url,
        };
    }

    /// Expands a template. One that fails yields its error as the text, so that the alert still goes out.
    pub(crate) fn expand(&mut self, template: &RuleTemplate) -> String {
        self.expand_marked(template).into_string()
    }

    /// Expands a template, and notes which parts of the result are the template's own text.
    pub(crate) fn expand_marked(&mut self, template: &RuleTemplate) -> MarkedText {
        let field = |name| self.data.field(name).cloned().unwrap_or(Value::Nil);
        let mut variables = vec![TemplateVariable { name: "$", value: self.data.clone() }];
        variables.extend(VARIABLES.map(|(name, of)| TemplateVariable { name, value: field(of) }));

        let (template, functions) = (template.tree(), &mut self.functions);
        functions.budget.begin_template();
        let mut renderer =
            SeriesRenderer { template, functions, data: &self.data, output: MarkedText::default() };
        match execute(&template.body, variables, &mut renderer) {
            Ok(()) => renderer.output,
            // An error may quote a value of any size.
            Err(why) => format!("<error expanding template: {why:.ERROR_CHARS_MAX$}>").into(),
        }
    }
}

impl<'t> TemplateHost<'t> for SeriesRenderer<'t, '_> {
    fn spend(&mut self, bytes: usize) -> Result<(), RenderError> {
        self.functions.budget.spend(bytes)
    }

    fn data(&mut self, _: &mut &[SmolStr]) -> Result<Value, RenderError> {
        Ok(self.data.clone())
    }

    fn call(&mut self, name: &str, arguments: &[Value]) -> Result<Value, RenderError> {
        self.functions.call(FunctionCall { name, arguments })
    }

    fn member(
        &mut self,
        receiver: &Value,
        name: &str,
        arguments: &[Value],
    ) -> Result<Value, RenderError> {
        let value = call_method(receiver, FunctionCall { name, arguments })?;
        self.spend(value.as_str().map_or(0, str::len)).map(|()| value)
    }

    fn write_text(&mut self, text: &str) -> Result<(), RenderError> {
        self.write(TextPiece::authored(text))
    }

    fn write_value(&mut self, value: &Value) -> Result<(), RenderError> {
        // Printing builds the whole text in memory, so it is paid for first.
        self.functions.budget.spend_on(value, 0)?;
        self.write(TextPiece::inserted(&print_value(value)))
    }

    /// A string constant is the author's own text.
    fn write_operand(&mut self, operand: &Expr, _: bool) -> Result<bool, RenderError> {
        let Expr::String(_, text) = operand else { return Ok(false) };
        self.write_text(text).map(|()| true)
    }

    fn definition(&self, name: &str) -> Option<&'t ListNode> {
        self.template.definitions.get(name)
    }
}

impl SeriesRenderer<'_, '_> {
    fn write(&mut self, piece: TextPiece<'_>) -> Result<(), RenderError> {
        self.functions.budget.spend(piece.text.len())?;
        if TEXT_BYTES_MAX < self.output.as_str().len() + piece.text.len() {
            return Err(RenderError::Limit {
                before: "the text is longer than",
                max: TEXT_BYTES_MAX,
                after: "bytes",
            });
        }
        self.output.push(piece);
        Ok(())
    }
}

const ERROR_CHARS_MAX: usize = 500;
