//! Prepares a parsed template for `gotmpl`, which has no methods and counts nothing but loops.
//!
//! ```text
//! {{ .A.B x }}     ─►  {{ _member "file:line" . "A.B" x | _show }}
//! {{ print x }}    ─►  {{ print (x | _show) | _charge | _show }}
//! {{ eq x 1 }}     ─►  {{ eq (x | _number) 1 | _show }}
//! ```

use crate::go_template::builtins::PRINTERS;
use crate::go_template::calendar::{NUMBER_FUNCTIONS, NUMBER_VERBS};
use gotmpl::parse::{ActionNode, CommandNode, Expr, ListNode, Node, PipeNode, Pos, SmolStr};
use std::collections::BTreeSet;

/// A template that is ready to run, and the names that it depends on.
#[derive(Debug)]
pub(super) struct CompiledTemplate {
    pub tree: ListNode,
    pub templates: BTreeSet<SmolStr>,
    pub functions: BTreeSet<SmolStr>,
}

struct TreeRewriter<'a> {
    source_name: &'a str,
    templates: BTreeSet<SmolStr>,
    functions: BTreeSet<SmolStr>,
}

/// Rewrites `tree`. Errors at run time name `source_name` and the line.
pub(super) fn compile(source_name: &str, mut tree: ListNode) -> CompiledTemplate {
    let mut rewriter =
        TreeRewriter { source_name, templates: BTreeSet::new(), functions: BTreeSet::new() };
    rewriter.rewrite_list(&mut tree);

    // Templates that call each other twice do exponential work without a loop, so each call is charged.
    let pos = tree.pos;
    let mut pipe = pipeline(pos, vec![call(pos, "_charge")]);
    // A declaration prints nothing, and no template can name a variable with a space in it.
    pipe.decl.push("$ charged".into());
    tree.nodes.insert(0, Node::Action(ActionNode { pos, pipe }));

    CompiledTemplate { tree, templates: rewriter.templates, functions: rewriter.functions }
}

impl TreeRewriter<'_> {
    fn rewrite_list(&mut self, list: &mut ListNode) {
        for node in &mut list.nodes {
            match node {
                Node::Action(action) => self.rewrite_action(&mut action.pipe),
                Node::If(branch) | Node::Range(branch) | Node::With(branch) => {
                    self.rewrite_pipe(&mut branch.pipe);
                    self.rewrite_list(&mut branch.body);
                    branch.else_body.iter_mut().for_each(|body| self.rewrite_list(body));
                }
                Node::Template(template) => {
                    self.templates.insert(template.name.clone());
                    template.pipe.iter_mut().for_each(|pipe| self.rewrite_pipe(pipe));
                }
                Node::List(inner) => self.rewrite_list(inner),
                Node::Text(_) | Node::Define(_) | Node::Break(_) | Node::Continue(_) => {}
            }
        }
    }

    fn rewrite_action(&mut self, pipe: &mut PipeNode) {
        let last = pipe.commands.last().and_then(function_name);
        let ends_in_escaper = matches!(last, Some("html" | "urlquery"));
        self.rewrite_pipe(pipe);
        // A variable has to keep its type, so that its fields and methods still work.
        if !pipe.decl.is_empty() {
            return;
        }

        // An HTML template accepts these two only at the very end of a pipeline.
        if ends_in_escaper {
            pipe.commands.pop();
        } else {
            pipe.commands.push(call(pipe.pos, "_show"));
        }
    }

    fn rewrite_pipe(&mut self, pipe: &mut PipeNode) {
        for mut command in std::mem::take(&mut pipe.commands) {
            let pos = command.pos;
            let is_printer = function_name(&command).is_some_and(|name| PRINTERS.contains(&name));
            let conversions = conversions(&command, is_printer);

            // The first word takes the others as its arguments; each of the others stands alone.
            for (index, word) in std::mem::take(&mut command.args).into_iter().enumerate() {
                let words = self.rewrite_word(word);
                match index {
                    0 => command.args = words,
                    _ => command.args.push(converted(conversions[index], one_word(pos, words))),
                }
            }

            // The library's own functions know neither our types nor our budget.
            if let Some(Some(function)) = conversions.last().filter(|_| !pipe.commands.is_empty()) {
                pipe.commands.push(call(pos, function));
            }
            pipe.commands.push(command);
            if is_printer {
                pipe.commands.push(call(pos, "_charge"));
            }
        }
    }

    fn rewrite_word(&mut self, word: Expr) -> Vec<Expr> {
        match word {
            Expr::Field(pos, path) => self.member_call(Expr::Dot(pos), &path),
            Expr::Variable(pos, name, path) if !path.is_empty() => {
                self.member_call(Expr::Variable(pos, name, Vec::new()), &path)
            }
            Expr::Chain(pos, inner, path) => {
                let receiver = one_word(pos, self.rewrite_word(*inner));
                self.member_call(receiver, &path)
            }
            Expr::Pipe(pos, mut pipe) => {
                self.rewrite_pipe(&mut pipe);
                vec![Expr::Pipe(pos, pipe)]
            }
            Expr::Identifier(_, ref name) => {
                self.functions.insert(name.clone());
                vec![word]
            }
            other => vec![other],
        }
    }

    fn member_call(&self, receiver: Expr, path: &[SmolStr]) -> Vec<Expr> {
        let pos = receiver.pos();
        let place = Expr::String(pos, format!("{}:{}", self.source_name, pos.line).into());
        let path = Expr::String(pos, path.join(".").into());
        vec![Expr::Identifier(pos, "_member".into()), place, receiver, path]
    }
}

fn function_name(command: &CommandNode) -> Option<&str> {
    match command.args.first() {
        Some(Expr::Identifier(_, name)) => Some(name),
        _ => None,
    }
}

fn one_word(pos: Pos, words: Vec<Expr>) -> Expr {
    match <[Expr; 1]>::try_from(words) {
        Ok([word]) => word,
        Err(args) => Expr::Pipe(pos, pipeline(pos, vec![CommandNode { pos, args }])),
    }
}

/// Returns the function that each word of a command has to pass, and last that of a value that is piped to it.
fn conversions(command: &CommandNode, is_printer: bool) -> Vec<Option<&'static str>> {
    let name = function_name(command).unwrap_or_default();
    // A month that is compared with a text is its name.
    let has_text = command.args.iter().any(|word| matches!(word, Expr::String(..)));
    let takes_numbers = NUMBER_FUNCTIONS.contains(&name) && !has_text;
    let conversion = if is_printer { Some("_show") } else { takes_numbers.then_some("_number") };
    let mut conversions = vec![conversion; command.args.len() + 1];

    if let ("printf", Some(Expr::String(_, format))) = (name, command.args.get(1)) {
        let format = format.replace("%%", "");
        for (conversion, directive) in conversions.iter_mut().skip(2).zip(format.split('%').skip(1))
        {
            let verb = directive.chars().find(char::is_ascii_alphabetic);
            if verb.is_some_and(|verb| NUMBER_VERBS.contains(&verb)) {
                *conversion = Some("_number");
            }
        }
    }
    conversions
}

fn converted(function: Option<&str>, word: Expr) -> Expr {
    let pos = word.pos();
    match function {
        Some(function) => one_word(pos, vec![Expr::Identifier(pos, function.into()), word]),
        None => word,
    }
}

fn call(pos: Pos, function: &str) -> CommandNode {
    CommandNode { pos, args: vec![Expr::Identifier(pos, function.into())] }
}

fn pipeline(pos: Pos, commands: Vec<CommandNode>) -> PipeNode {
    PipeNode { pos, decl: Vec::new(), commands, is_assign: false }
}
