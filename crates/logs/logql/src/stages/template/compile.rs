//! Parses a template, checks its functions and variables, and notes what it reads.

use super::executor::{TemplateInput, execute};
use super::functions::{TemplateState, is_function};
use crate::stages::error::PipelineError;
use crate::stages::labels::{LabelDemand, LineLabels};
use gotmpl::TemplateError;
use gotmpl::parse::{Expr, ListNode, Node, PipeNode};
use strobe_go_template::RenderError;
use strobe_go_template::parser::TemplateSource;

#[derive(Debug)]
pub(crate) struct LineTemplate {
    body: ListNode,
    usage: TemplateUsage,
}

/// It may list more than is read: within `range`, `.a` is no label.
#[derive(Debug, Default)]
struct TemplateUsage {
    labels: Vec<String>,
    reads_all_labels: bool,
    reads_line: bool,
    /// The variables in scope, while the template is checked.
    variables: Vec<String>,
}

impl LineTemplate {
    pub(in crate::stages) fn compile(text: &str) -> Result<Self, PipelineError> {
        if text.len() > TEMPLATE_BYTES_MAX {
            return Err(PipelineError::Template("it is longer than 16 KiB".to_owned()));
        }
        let parsed = TemplateSource { name: "", text }.parse().map_err(|error| match error {
            TemplateError::Parse { message, .. } | TemplateError::Lex { message, .. } => message,
            other => other.to_string(),
        });
        let parsed = parsed.map_err(PipelineError::Template)?;
        if !parsed.definitions.is_empty() {
            return Err(PipelineError::Template(NO_DEFINITIONS.to_owned()));
        }
        let mut usage = TemplateUsage::default();
        usage.visit_list(&parsed.body).map_err(|why| PipelineError::Template(why.to_string()))?;
        Ok(Self { body: parsed.body, usage })
    }

    pub(in crate::stages) fn add_demand(&self, demand: &mut LabelDemand) {
        if self.usage.reads_all_labels {
            *demand = LabelDemand::All;
        }
        self.usage.labels.iter().for_each(|name| demand.add(name));
    }

    pub(in crate::stages) fn reads_line(&self) -> bool {
        self.usage.reads_line
    }

    /// Appends the result to `output`. After an error, a part of it may have been appended.
    pub(in crate::stages) fn render(
        &self,
        input: TemplateInput<'_>,
        labels: &LineLabels<'_>,
        state: &mut TemplateState,
        output: &mut Vec<u8>,
    ) -> Result<(), RenderError> {
        execute(&self.body, input, labels, state, output)
    }
}

impl TemplateUsage {
    fn visit_list(&mut self, list: &ListNode) -> Result<(), RenderError> {
        for node in &list.nodes {
            match node {
                Node::List(inner) => self.visit_list(inner)?,
                Node::Action(action) => self.visit_pipe(&action.pipe)?,
                Node::If(branch) | Node::Range(branch) | Node::With(branch) => {
                    let outer_count = self.variables.len();
                    self.visit_pipe(&branch.pipe)?;
                    self.visit_list(&branch.body)?;
                    branch.else_body.iter().try_for_each(|body| self.visit_list(body))?;
                    self.variables.truncate(outer_count);
                }
                Node::Template(_) | Node::Define(_) => {
                    return Err(RenderError::Invalid(NO_DEFINITIONS));
                }
                Node::Text(_) | Node::Break(_) | Node::Continue(_) => {}
            }
        }
        Ok(())
    }

    fn visit_pipe(&mut self, pipe: &PipeNode) -> Result<(), RenderError> {
        let mut operands = pipe.commands.iter().flat_map(|command| &command.args);
        operands.try_for_each(|operand| self.visit_operand(operand))?;
        self.variables.extend(pipe.decl.iter().map(ToString::to_string));
        Ok(())
    }

    fn visit_operand(&mut self, operand: &Expr) -> Result<(), RenderError> {
        match operand {
            Expr::Identifier(_, name) if !is_function(name) => {
                return Err(RenderError::Syntax(format!(
                    "function {:?} not defined",
                    name.as_str()
                )));
            }
            Expr::Identifier(_, name) => self.reads_line |= name == "__line__",
            Expr::Variable(_, name, _) if name != "$" => {
                if !self.variables.iter().any(|known| known == name) {
                    return Err(RenderError::UndefinedVariable(name.to_string()));
                }
            }
            Expr::Field(_, fields) | Expr::Variable(_, _, fields) => match fields.first() {
                Some(name) => self.labels.push(name.to_string()),
                None => self.reads_all_labels = true,
            },
            Expr::Dot(_) => self.reads_all_labels = true,
            Expr::Pipe(_, pipe) => self.visit_pipe(pipe)?,
            Expr::Chain(_, inner, _) => self.visit_operand(inner)?,
            Expr::String(..) | Expr::Number(..) | Expr::Bool(..) | Expr::Nil(_) => {}
        }
        Ok(())
    }
}

const NO_DEFINITIONS: &str = "define, block and template are not supported";
const TEMPLATE_BYTES_MAX: usize = 16 << 10;
