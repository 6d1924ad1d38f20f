//! The list of template functions, and what they keep between lines.

use super::budget::WorkBudget;
use super::values::{from_json, text_value};
use super::{builtins, number_functions, text_functions, time_functions};
use crate::stages::regexes;
use gotmpl::Value;
use regex::Regex;
use std::collections::HashMap;
use std::sync::Arc;
use strobe_go_template::RenderError;
use strobe_go_template::builtins::is_builtin;

/// What the templates of one processor share.
#[derive(Debug, Default)]
pub(in crate::stages) struct TemplateState {
    pub(super) budget: WorkBudget,
    regexes: HashMap<String, Result<Arc<Regex>, RenderError>>,
}

pub(super) fn is_function(name: &str) -> bool {
    is_builtin(name) || LOGQL_FUNCTIONS.split(' ').any(|known| known == name)
}

impl TemplateState {
    pub(in crate::stages) fn begin_line(&mut self, line_bytes: usize) {
        self.budget = WorkBudget::for_line(line_bytes);
    }

    pub(super) fn call(&mut self, name: &str, arguments: &[Value]) -> Result<Value, RenderError> {
        use Value::String as Text;
        // These take the same time for a value of any size.
        if !matches!(name, "len" | "index" | "and" | "or" | "not" | "default") {
            arguments.iter().try_for_each(|argument| self.budget.spend_on(argument))?;
        }

        match (name, arguments) {
            ("default", [fallback, given]) => {
                Ok(if given.is_truthy() { given } else { fallback }.clone())
            }
            ("fromJson", [Text(json)]) => {
                Ok(serde_json::from_str(json).map_or_else(|_| text_value(""), from_json))
            }
            ("count", [Text(pattern), Text(text)]) => {
                let count = self.regex(pattern)?.find_iter(text).count();
                Ok(Value::Int(count.try_into().unwrap_or(i64::MAX)))
            }
            ("regexReplaceAll", [Text(pattern), Text(text), Text(replacement)]) => {
                let regex = self.regex(pattern)?;
                self.replace_matches(&regex, text, replacement)
            }
            ("regexReplaceAllLiteral", [Text(pattern), Text(text), Text(replacement)]) => {
                let regex = self.regex(pattern)?;
                self.replace_matches(&regex, text, &replacement.replace('$', "$$"))
            }
            _ => (builtins::call(name, arguments, &mut self.budget).transpose())
                .or_else(|| text_functions::call(name, arguments, &mut self.budget).transpose())
                .or_else(|| number_functions::call(name, arguments).transpose())
                .or_else(|| time_functions::call(name, arguments).transpose())
                .unwrap_or_else(|| {
                    let types: Vec<_> = arguments.iter().map(Value::type_name).collect();
                    Err(RenderError::Arguments(format!(
                        "wrong number or types of arguments ({})",
                        types.join(", ")
                    )))
                }),
        }
    }

    fn replace_matches(
        &mut self,
        regex: &Regex,
        text: &str,
        with: &str,
    ) -> Result<Value, RenderError> {
        let reference_count = with.matches('$').count();
        let mut result = String::new();
        let mut end = 0;
        for captures in regex.captures_iter(text) {
            let found = captures.get_match();
            self.budget.spend(with.len() + reference_count * found.len())?;
            result.push_str(text.get(end..found.start()).unwrap_or_default());
            captures.expand(with, &mut result);
            end = found.end();
        }
        Ok(text_value(result + text.get(end..).unwrap_or_default()))
    }

    fn regex(&mut self, pattern: &str) -> Result<Arc<Regex>, RenderError> {
        if let Some(known) = self.regexes.get(pattern) {
            return known.clone();
        }
        // Compiling takes up to milliseconds, which is too much for each line.
        if self.regexes.len() >= REGEXES_MAX {
            return Err(RenderError::Limit {
                before: "templates may use at most",
                max: REGEXES_MAX,
                after: "regular expressions",
            });
        }
        let regex = regexes::compile(pattern)
            .map(Arc::new)
            .map_err(|why| RenderError::Arguments(why.to_string()));
        self.regexes.insert(pattern.to_owned(), regex.clone());
        regex
    }
}

const REGEXES_MAX: usize = 100;
/// Those in upper camel case are deprecated in Loki.
const LOGQL_FUNCTIONS: &str = "__line__ __timestamp__ now default fromJson count regexReplaceAll \
    regexReplaceAllLiteral lower upper title trunc substr replace trim trimAll trimPrefix trimSuffix \
    alignLeft alignRight indent nindent repeat contains hasPrefix hasSuffix urlencode urldecode b64enc \
    b64dec add sub mul div mod max min addf subf mulf divf maxf minf ceil floor round int float64 bytes \
    duration duration_seconds date toDate toDateInZone unixEpoch unixEpochMillis unixEpochNanos \
    unixToTime ToLower ToUpper Replace Trim TrimLeft TrimRight TrimPrefix TrimSuffix TrimSpace";
