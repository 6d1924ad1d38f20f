//! What a handler contributes to the audit log.

use serde_json::Value;

/// Who did what to what, and how it ended.
#[derive(Clone, Debug)]
pub struct AuditEvent {
    pub who: String,
    pub what: &'static str,
    pub on: String,
    pub outcome: String,
}

/// What a handler adds to the audit entry of its call.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct AuditNote {
    /// The user who has signed in with this call.
    pub who: Option<String>,
    pub before: Option<Value>,
    pub after: Option<Value>,
    /// Why the call was refused, if its answer is a redirect all the same.
    pub failure: Option<String>,
}

/// Removes the fields that are equal in both objects, and the equal first and last lines of texts.
pub fn keep_differences(before: &mut Value, after: &mut Value) {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => before.retain(|name, old| {
            match after.get_mut(name) {
                Some(new) if new == old => return after.remove(name).is_none(),
                Some(new) => keep_differences(old, new),
                None => {}
            }
            true
        }),
        (Value::String(before), Value::String(after)) => {
            let (old, new): (Vec<_>, Vec<_>) = (before.lines().collect(), after.lines().collect());
            let first = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
            let ends = old[first..].iter().rev().zip(new[first..].iter().rev());
            let last = ends.take_while(|(a, b)| a == b).count();

            // The lines just above a change usually say which rule it belongs to.
            let start = first.saturating_sub(CONTEXT_LINES);
            let middle = |lines: &[&str]| lines[start..lines.len() - last].join("\n");
            (*before, *after) = (middle(&old), middle(&new));
        }
        _ => {}
    }
}

const CONTEXT_LINES: usize = 3;
