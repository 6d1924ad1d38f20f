//! The named templates of a configuration, and running one template among them within bounds.

use super::functions::{self, FunctionContext};
use super::rewrite::{CompiledTemplate, compile};
use crate::go_template::parser::TemplateSource;
use gotmpl::parse::SmolStr;
use gotmpl::{TemplateError, Value};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, LazyLock};

/// The default templates, and those of the configuration's files on top of them.
#[derive(Clone)]
pub(crate) struct TemplateLibrary(BTreeMap<SmolStr, Arc<CompiledTemplate>>);

/// Whether values are escaped for the place in HTML at which they are printed.
#[derive(Clone, Copy)]
pub(super) enum OutputKind {
    Text,
    Html,
}

struct BoundedOutput(String);

impl TemplateLibrary {
    /// Adds the templates of a file. They replace earlier ones of the same name.
    pub(crate) fn add(&mut self, source: TemplateSource<'_>) -> Result<(), TemplateError> {
        // Go makes the text outside the definitions a template too, named after the file.
        let file_name = source.name.rsplit('/').next().unwrap_or_default();
        let subject = self.0.get("__subject").cloned();
        self.add_as(file_name, source)?;

        // All of Alertmanager's titles follow `__subject`, so whoever redefines it means ours too.
        if let (Some(old), Some(new)) = (subject, self.0.get("__subject"))
            && !Arc::ptr_eq(&old, new)
        {
            self.0.insert("__title".into(), Arc::clone(new));
        }
        Ok(())
    }

    /// Finds what would fail whatever the alerts are: syntax, and unknown templates or functions.
    pub(crate) fn check(&self, source: TemplateSource<'_>) -> Result<(), String> {
        let needed = self.needed_by(source)?;
        for template in needed.0.values() {
            if let Some(name) = template.templates.iter().find(|name| !needed.0.contains_key(*name))
            {
                return Err(format!("no file in `templates` defines {name:?}"));
            }
            if let Some(name) = template.functions.iter().find(|name| !functions::exists(name)) {
                return Err(format!("there is no function {name:?}"));
            }
        }
        Ok(())
    }

    pub(super) fn render(
        &self,
        source: TemplateSource<'_>,
        data: &Value,
        kind: OutputKind,
        context: FunctionContext,
    ) -> Result<String, String> {
        let mut output = BoundedOutput(String::new());
        match self.needed_by(source)?.execute(&mut output, data, kind, context) {
            Ok(()) => Ok(output.0),
            Err(TemplateError::Write) => Err(format!("it prints over {OUTPUT_BYTES_MAX} bytes")),
            Err(TemplateError::Exec(reason)) => Err(reason),
            Err(error) => Err(error.to_string()),
        }
    }

    fn add_as(&mut self, name: &str, source: TemplateSource<'_>) -> Result<(), TemplateError> {
        let parsed = source.parse()?;
        let defined = parsed.definitions.into_iter().map(|define| (define.name, define.body));
        for (name, body) in [(name.into(), parsed.body)].into_iter().chain(defined) {
            // As in Go, an empty definition does not replace an earlier one.
            if !body.is_empty_tree() || !self.0.contains_key(&name) {
                self.0.insert(name, Arc::new(compile(source.name, body)));
            }
        }
        Ok(())
    }

    /// Returns `source` and all that it calls, so that a message does not pay for the other templates.
    fn needed_by(&self, source: TemplateSource<'_>) -> Result<Self, String> {
        let mut needed = Self(BTreeMap::new());
        needed.add_as(ENTRY_NAME, source).map_err(|error| error.to_string())?;

        let mut pending: Vec<_> = needed.0.values().cloned().collect();
        while let Some(caller) = pending.pop() {
            for name in &caller.templates {
                // Each name is followed only once, since templates may call each other in a circle.
                if let Some(callee) = self.0.get(name).filter(|_| !needed.0.contains_key(name)) {
                    needed.0.insert(name.clone(), Arc::clone(callee));
                    pending.push(Arc::clone(callee));
                }
            }
        }
        Ok(needed)
    }

    fn execute(
        &self,
        output: &mut BoundedOutput,
        data: &Value,
        kind: OutputKind,
        context: FunctionContext,
    ) -> Result<(), TemplateError> {
        // `gotmpl` takes a prepared tree only under a name, so a line of text has to call it.
        let entry = format!("{{{{ template {ENTRY_NAME:?} . }}}}");
        let functions = context.into_functions();
        match kind {
            OutputKind::Text => {
                let mut runner = gotmpl::Template::new("").funcs(functions).parse(&entry)?;
                for (name, template) in &self.0 {
                    runner = runner.add_parse_tree(name, template.tree.clone());
                }
                runner.max_range_iters(ITERATIONS_MAX).execute_fmt(output, data)
            }
            OutputKind::Html => {
                let mut runner = gotmpl::html::Template::new("").funcs(functions).parse(&entry)?;
                for (name, template) in &self.0 {
                    runner = runner.add_parse_tree(name, template.tree.clone())?;
                }
                runner.max_range_iters(ITERATIONS_MAX).execute_fmt(output, data)
            }
        }
    }
}

impl Default for TemplateLibrary {
    fn default() -> Self {
        static DEFAULTS: LazyLock<TemplateLibrary> = LazyLock::new(|| {
            let mut library = TemplateLibrary(BTreeMap::new());
            for (text, names) in super::default_names::DEFAULT_TEMPLATES {
                for name in names.split_whitespace() {
                    library
                        .add_as(name, TemplateSource { name, text })
                        .expect("the defaults parse");
                }
            }
            library
        });
        DEFAULTS.clone()
    }
}

impl fmt::Debug for TemplateLibrary {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // People keep keys in templates too.
        write!(out, "{} templates", self.0.len())
    }
}

impl fmt::Write for BoundedOutput {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if OUTPUT_BYTES_MAX < self.0.len() + text.len() {
            return Err(fmt::Error);
        }
        self.0.push_str(text);
        Ok(())
    }
}

const ENTRY_NAME: &str = "the template";
/// Room for 10,000 alerts of 1.6 kB each.
const OUTPUT_BYTES_MAX: usize = 16 << 20;
/// Enough to go through 100 labels of each of 10,000 alerts.
const ITERATIONS_MAX: u64 = 1_000_000;
