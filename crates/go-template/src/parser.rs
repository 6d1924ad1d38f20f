//! Parses a template with `gotmpl`, and adds the check of `{{ end }}` that the library lacks.

use gotmpl::TemplateError;
use gotmpl::parse::{DefineNode, ListNode, Node, Parser};

/// The text of a template, and the name by which errors refer to it.
#[derive(Clone, Copy, Debug)]
pub struct TemplateSource<'a> {
    /// The name.
    pub name: &'a str,
    /// The text.
    pub text: &'a str,
}

/// The syntax tree of a template, and of the templates that it defines.
#[derive(Debug)]
pub struct ParsedTemplate {
    /// The template itself.
    pub body: ListNode,
    /// What it defines.
    pub definitions: Vec<DefineNode>,
}

impl TemplateSource<'_> {
    /// Parses the text.
    pub fn parse(self) -> Result<ParsedTemplate, TemplateError> {
        let (body, definitions) =
            Parser::with_name(Some(self.name), self.text, "{{", "}}")?.parse()?;
        self.check_blocks()?;
        Ok(ParsedTemplate { body, definitions })
    }

    /// Refuses a missing or an extra `{{ end }}`, at which `gotmpl` would swallow the rest of the text.
    fn check_blocks(self) -> Result<(), TemplateError> {
        // An action after the text lands at the top level only if every block is closed once.
        let (body, definitions) =
            Parser::new(&format!("{} {{{{ 0 }}}}", self.text), "{{", "}}")?.parse()?;
        let line = match body.nodes.last() {
            Some(Node::Action(last)) if self.text.len() < last.pos.offset => return Ok(()),
            Some(Node::If(open) | Node::Range(open) | Node::With(open)) => open.pos.line,
            _ => definitions.last().map_or(1, |definition| definition.pos.line),
        };
        let message = "an {{ end }} is missing, or there is one too many".to_owned();
        Err(TemplateError::Parse { name: Some(self.name.to_owned()), line, col: 1, message })
    }
}
