//! Runs a parsed template. `gotmpl`'s own executor has no bound on work or memory, and cannot lend a function any state.
//!
//! Notifications still use that one, because only it escapes values for their place in HTML.

use crate::RenderError;
use gotmpl::Value;
use gotmpl::parse::{BranchNode, Expr, ListNode, Node, Number, PipeNode, SmolStr, TemplateNode};
use std::sync::Arc;

/// Supplies a template's data, functions and budget, and takes its output.
pub trait TemplateHost<'a> {
    /// Whether `range` takes any empty value for an empty list, as that of a missing label.
    const RANGES_OVER_ANY_EMPTY: bool = false;

    /// Pays for one step that handles `bytes`.
    fn spend(&mut self, bytes: usize) -> Result<(), RenderError>;

    /// Returns the template's data. It may take the first of `fields`, and return only that.
    fn data(&mut self, fields: &mut &[SmolStr]) -> Result<Value, RenderError>;

    fn call(&mut self, name: &str, arguments: &[Value]) -> Result<Value, RenderError>;

    /// Returns a field, or the result of a method.
    fn member(
        &mut self,
        receiver: &Value,
        name: &str,
        arguments: &[Value],
    ) -> Result<Value, RenderError>;

    fn write_text(&mut self, text: &str) -> Result<(), RenderError>;

    fn write_value(&mut self, value: &Value) -> Result<(), RenderError>;

    /// May print an action of one operand without making a value of it. Returns whether it has.
    fn write_operand(&mut self, operand: &Expr, is_dot_data: bool) -> Result<bool, RenderError>;

    fn definition(&self, _name: &str) -> Option<&'a ListNode> {
        None
    }

    /// Converts a literal that is too large for an `i64`.
    fn large_number(&self, number: u64) -> Value {
        Value::Uint(number)
    }
}

/// A variable, with the `$` in its name.
#[derive(Debug)]
pub struct TemplateVariable<'a> {
    pub name: &'a str,
    pub value: Value,
}

/// `dot` is `None` wherever `.` is the host's data.
struct TemplateExecutor<'a, 'h, H> {
    host: &'h mut H,
    /// The innermost is last.
    variables: Vec<TemplateVariable<'a>>,
    depth: usize,
}

/// How a list of nodes has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LoopControl {
    Finished,
    Break,
    Continue,
}

/// Runs a template. After an error, a part of its output may have been written.
pub fn execute<'a>(
    body: &'a ListNode,
    variables: Vec<TemplateVariable<'a>>,
    host: &mut impl TemplateHost<'a>,
) -> Result<(), RenderError> {
    TemplateExecutor { host, variables, depth: 0 }.walk(body, None).map(drop)
}

impl<'a, H: TemplateHost<'a>> TemplateExecutor<'a, '_, H> {
    fn walk(
        &mut self,
        list: &'a ListNode,
        dot: Option<&Value>,
    ) -> Result<LoopControl, RenderError> {
        // An empty body costs a step too, or a loop around it would be free.
        self.host.spend(0)?;
        self.depth += 1;
        // A template can call itself, which would overflow the stack.
        if DEPTH_MAX < self.depth {
            return Err(RenderError::Limit {
                before: "templates nest deeper than",
                max: DEPTH_MAX,
                after: "levels",
            });
        }

        let mut control = LoopControl::Finished;
        for node in &list.nodes {
            control = self.walk_node(node, dot)?;
            if control != LoopControl::Finished {
                break;
            }
        }
        self.depth -= 1;
        Ok(control)
    }

    fn walk_node(
        &mut self,
        node: &'a Node,
        dot: Option<&Value>,
    ) -> Result<LoopControl, RenderError> {
        let outer_count = self.variables.len();
        let control = match node {
            Node::Text(text) => self.host.write_text(&text.text).map(|()| LoopControl::Finished),
            // Its variables live on to the end of the enclosing block.
            Node::Action(it) => return self.print(&it.pipe, dot).map(|()| LoopControl::Finished),
            Node::If(branch) | Node::With(branch) => {
                let value = self.evaluate_and_bind(&branch.pipe, dot)?;
                let inner_dot = if matches!(node, Node::With(_)) { Some(&value) } else { dot };
                match value.is_truthy() {
                    true => self.walk(&branch.body, inner_dot),
                    false => self.walk_else(branch, dot),
                }
            }
            Node::Range(branch) => self.walk_range(branch, dot),
            Node::List(list) => self.walk(list, dot),
            Node::Break(_) => Ok(LoopControl::Break),
            Node::Continue(_) => Ok(LoopControl::Continue),
            Node::Template(call) => {
                return self.walk_definition(call, dot).map(|()| LoopControl::Finished);
            }
            Node::Define(_) => Ok(LoopControl::Finished),
        };
        self.variables.truncate(outer_count);
        control
    }

    fn print(&mut self, pipe: &'a PipeNode, dot: Option<&Value>) -> Result<(), RenderError> {
        if let ([command], []) = (&*pipe.commands, &*pipe.decl)
            && let [operand] = &*command.args
            && self.host.write_operand(operand, dot.is_none())?
        {
            return Ok(());
        }
        let value = self.evaluate_and_bind(pipe, dot)?;
        if pipe.decl.is_empty() { self.host.write_value(&value) } else { Ok(()) }
    }

    fn walk_else(
        &mut self,
        branch: &'a BranchNode,
        dot: Option<&Value>,
    ) -> Result<LoopControl, RenderError> {
        branch.else_body.as_ref().map_or(Ok(LoopControl::Finished), |body| self.walk(body, dot))
    }

    fn walk_range(
        &mut self,
        branch: &'a BranchNode,
        dot: Option<&Value>,
    ) -> Result<LoopControl, RenderError> {
        let collection = self.evaluate(&branch.pipe, dot)?;
        let is_iterable = matches!(collection, Value::List(_) | Value::Map(_) | Value::Int(_));
        if !collection.is_truthy() && (is_iterable || H::RANGES_OVER_ANY_EMPTY) {
            return self.walk_else(branch, dot);
        }
        let items: Box<dyn Iterator<Item = [Value; 2]>> = match &collection {
            Value::List(items) => {
                Box::new(items.iter().zip(0..).map(|(it, index)| [it.clone(), Value::Int(index)]))
            }
            Value::Map(items) => {
                Box::new(items.iter().map(|(key, it)| [it.clone(), Value::String(Arc::clone(key))]))
            }
            Value::Int(count) => Box::new((0..*count).map(|index| [index; 2].map(Value::Int))),
            other => return Err(RenderError::NotIterable(other.type_name())),
        };

        let outer_count = self.variables.len();
        for [item, key] in items {
            // One variable gets the item. Of two, the first gets the key.
            for (name, value) in branch.pipe.decl.iter().rev().zip([item.clone(), key]) {
                self.bind(&branch.pipe, name, value)?;
            }
            if self.walk(&branch.body, Some(&item))? == LoopControl::Break {
                break;
            }
            self.variables.truncate(outer_count);
        }
        Ok(LoopControl::Finished)
    }

    fn evaluate_and_bind(
        &mut self,
        pipe: &'a PipeNode,
        dot: Option<&Value>,
    ) -> Result<Value, RenderError> {
        let value = self.evaluate(pipe, dot)?;
        for name in &pipe.decl {
            self.bind(pipe, name, value.clone())?;
        }
        Ok(value)
    }

    fn bind(&mut self, pipe: &PipeNode, name: &'a str, value: Value) -> Result<(), RenderError> {
        match pipe.is_assign {
            true => *self.variable(name)? = value,
            false => self.variables.push(TemplateVariable { name, value }),
        }
        Ok(())
    }

    fn variable(&mut self, name: &str) -> Result<&mut Value, RenderError> {
        self.host.spend(self.variables.len())?;
        let found = self.variables.iter_mut().rev().find(|variable| variable.name == name);
        found
            .map(|variable| &mut variable.value)
            .ok_or_else(|| RenderError::UndefinedVariable(name.to_owned()))
    }

    fn evaluate(&mut self, pipe: &'a PipeNode, dot: Option<&Value>) -> Result<Value, RenderError> {
        let mut piped = None;
        for command in &pipe.commands {
            let (head, rest) = command.args.split_first().ok_or("a command is empty")?;

            // `and` and `or` yield the argument that decides, and do not evaluate those after it.
            let deciding = match head {
                Expr::Identifier(_, name) if name == "and" || name == "or" => Some(name == "or"),
                _ => None,
            };
            let mut arguments = Vec::new();
            for argument in rest {
                arguments.push(self.apply(argument, &[], dot)?);
                if arguments.last().map(Value::is_truthy) == deciding {
                    piped = None;
                    break;
                }
            }
            arguments.extend(piped);
            piped = Some(self.apply(head, &arguments, dot)?);
        }
        Ok(piped.ok_or("a pipeline is empty")?)
    }

    /// Evaluates an operand. Only functions and methods take arguments.
    fn apply(
        &mut self,
        operand: &'a Expr,
        arguments: &[Value],
        dot: Option<&Value>,
    ) -> Result<Value, RenderError> {
        self.host.spend(0)?;
        let (start, mut fields): (Option<Value>, &[SmolStr]) = match operand {
            Expr::Identifier(_, name) => return self.host.call(name, arguments),
            Expr::Field(_, fields) => (dot.cloned(), fields),
            Expr::Variable(_, name, fields)
                if name == "$" && self.variables.first().is_none_or(|it| it.name != "$") =>
            {
                (None, fields)
            }
            Expr::Variable(_, name, fields) => (Some(self.variable(name)?.clone()), fields),
            Expr::Chain(_, inner, fields) => (Some(self.apply(inner, &[], dot)?), fields),
            Expr::Pipe(_, pipe) => (Some(self.evaluate_and_bind(pipe, dot)?), &[]),
            Expr::Dot(_) => (dot.cloned(), &[]),
            Expr::String(_, text) => (Some(Value::String(Arc::clone(text))), &[]),
            Expr::Number(_, Number::Int(number)) => (Some(Value::Int(*number)), &[]),
            Expr::Number(_, Number::Uint(number)) => (Some(self.host.large_number(*number)), &[]),
            Expr::Number(_, Number::Float(number)) => (Some(Value::Float(*number)), &[]),
            Expr::Bool(_, is_true) => (Some(Value::Bool(*is_true)), &[]),
            Expr::Nil(_) => (Some(Value::Nil), &[]),
        };
        let mut value = match start {
            Some(value) => value,
            None => self.host.data(&mut fields)?,
        };

        let Some((last, path)) = fields.split_last() else {
            return match arguments {
                [] => Ok(value),
                _ => Err(RenderError::Invalid("only a function can be given arguments")),
            };
        };
        // In `.A.B x`, the argument belongs to `B` alone.
        for name in path {
            value = self.host.member(&value, name, &[])?;
        }
        self.host.member(&value, last, arguments)
    }

    fn walk_definition(
        &mut self,
        call: &'a TemplateNode,
        dot: Option<&Value>,
    ) -> Result<(), RenderError> {
        let body = self.host.definition(&call.name);
        let body = body.ok_or_else(|| RenderError::UndefinedTemplate(call.name.to_string()))?;
        let argument =
            call.pipe.as_ref().map_or(Ok(Value::Nil), |pipe| self.evaluate_and_bind(pipe, dot))?;

        // A defined template sees only its argument, and none of its caller's variables.
        let outer = std::mem::replace(
            &mut self.variables,
            vec![TemplateVariable { name: "$", value: argument.clone() }],
        );
        self.walk(body, Some(&argument))?;
        self.variables = outer;
        Ok(())
    }
}

/// As deep as the parser lets one template nest, and far from the end of a thread's stack.
const DEPTH_MAX: usize = 100;
