//! Parses a template, and refuses the names that Go's parser refuses: unknown functions and variables.

use super::functions::is_function;
use super::marked_text::{MarkedText, TextPiece};
use crate::go_template::parser::{ParsedTemplate, TemplateSource};
use gotmpl::TemplateError;
use gotmpl::parse::{Expr, ListNode, Node, PipeNode};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use strobe_go_template::RenderError;

/// The value of a label or an annotation, which is known to parse.
#[derive(Clone, Debug)]
pub(crate) struct RuleTemplate(Arc<LazyTemplate>);

/// A tree is many times larger than its text, and most rules never fire. So it is kept only once it is used.
#[derive(Debug)]
struct LazyTemplate {
    text: Box<str>,
    tree: OnceLock<Box<TemplateTree>>,
}

/// A parsed template.
#[derive(Debug)]
pub(super) struct TemplateTree {
    pub(super) body: ListNode,
    pub(super) definitions: BTreeMap<String, ListNode>,
}

impl RuleTemplate {
    pub(crate) fn parse(text: &str) -> Result<Self, RenderError> {
        TemplateTree::parse(text)?;
        Ok(Self(Arc::new(LazyTemplate { text: text.into(), tree: OnceLock::new() })))
    }

    /// Finds in an expansion the text that the template prints whatever its data. Returns `None` if it is not there.
    ///
    /// A value that imitates such text gains nothing: the result is what other values would have expanded to.
    pub(crate) fn mark_unconditional_text(&self, expansion: &str) -> Option<MarkedText> {
        let nodes = &self.tree().body.nodes;
        let mut marked = MarkedText::default();
        let mut rest = expansion;
        for (index, node) in nodes.iter().enumerate() {
            let Node::Text(literal) = node else { continue };
            let literal: &str = &literal.text;
            let (value, after) = match index {
                0 => ("", rest.strip_prefix(literal)?),
                _ if index + 1 == nodes.len() => (rest.strip_suffix(literal)?, ""),
                _ => rest.split_once(literal)?,
            };
            marked.push(TextPiece::inserted(value));
            marked.push(TextPiece::authored(literal));
            rest = after;
        }
        marked.push(TextPiece::inserted(rest));
        Some(marked)
    }

    pub(super) fn tree(&self) -> &TemplateTree {
        let LazyTemplate { text, tree } = &*self.0;
        tree.get_or_init(|| Box::new(TemplateTree::parse(text).expect("it has parsed before")))
    }
}

impl TemplateTree {
    fn parse(text: &str) -> Result<Self, RenderError> {
        if TEXT_BYTES_MAX < text.len() {
            return Err(RenderError::Syntax(format!(
                "it has {} bytes; at most {TEXT_BYTES_MAX} are allowed",
                text.len()
            )));
        }
        let ParsedTemplate { body, definitions } = TemplateSource { name: "", text }
            .parse()
            .map_err(|why| RenderError::Syntax(describe(why)))?;

        check_list(&body, &mut VARIABLES.iter().map(|(name, _)| *name).collect())?;
        for definition in &definitions {
            // A defined template sees only its argument.
            check_list(&definition.body, &mut Vec::new())?;
        }
        let definitions =
            definitions.into_iter().map(|it| (it.name.to_string(), it.body)).collect();
        Ok(Self { body, definitions })
    }
}

fn describe(error: TemplateError) -> String {
    match error {
        TemplateError::Parse { message, .. } | TemplateError::Lex { message, .. } => message,
        other => other.to_string(),
    }
}

fn check_list<'t>(list: &'t ListNode, variables: &mut Vec<&'t str>) -> Result<(), RenderError> {
    for node in &list.nodes {
        match node {
            Node::List(inner) => check_list(inner, variables)?,
            Node::Action(action) => check_pipeline(&action.pipe, variables)?,
            Node::Template(call) => {
                call.pipe.iter().try_for_each(|pipe| check_pipeline(pipe, variables))?;
            }
            Node::If(branch) | Node::Range(branch) | Node::With(branch) => {
                let outer_count = variables.len();
                check_pipeline(&branch.pipe, variables)?;
                check_list(&branch.body, variables)?;
                branch.else_body.iter().try_for_each(|body| check_list(body, variables))?;
                variables.truncate(outer_count);
            }
            Node::Text(_) | Node::Define(_) | Node::Break(_) | Node::Continue(_) => {}
        }
    }
    Ok(())
}

fn check_pipeline<'t>(pipe: &'t PipeNode, variables: &mut Vec<&'t str>) -> Result<(), RenderError> {
    for argument in pipe.commands.iter().flat_map(|command| &command.args) {
        check_argument(argument, variables)?;
    }
    variables.extend(pipe.decl.iter().map(|name| name.as_str()));
    Ok(())
}

fn check_argument<'t>(argument: &'t Expr, variables: &mut Vec<&'t str>) -> Result<(), RenderError> {
    match argument {
        Expr::Identifier(_, name) if !is_function(name) => {
            Err(RenderError::Syntax(format!("there is no function {name:?}")))
        }
        Expr::Variable(_, name, _) if name != "$" && !variables.contains(&name.as_str()) => {
            Err(RenderError::Syntax(format!(
                "there is no variable {name}; a label is $labels.NAME, and the value is $value"
            )))
        }
        Expr::Pipe(_, pipe) => check_pipeline(pipe, variables),
        Expr::Chain(_, inner, _) => check_argument(inner, variables),
        _ => Ok(()),
    }
}

/// The variables that every template begins with, and the fields of `.` that they stand for.
pub(super) const VARIABLES: [(&str, &str); 4] = [
    ("$labels", "Labels"),
    ("$value", "Value"),
    ("$externalLabels", "ExternalLabels"),
    ("$externalURL", "ExternalURL"),
];
/// The bytes of a template, and of what it expands to.
pub(super) const TEXT_BYTES_MAX: usize = 64 << 10;
