//! Reads what a route changes, just before and after its handler, for the audit log.
//!
//! No lock is held in between, so another change of the same moment can show too. A state that cannot be read is
//! left out, and never keeps the change from being made.

use super::audit_event::{AuditNote, keep_differences};
use super::call::ServiceCall;
use super::error::ServiceError;
use serde_json::Value;
use strobe_wire::message::ApiResponse;

/// What a route changes, and how to read it from the services `S`.
pub struct AuditSubject<S> {
    read: fn(&S, &str) -> Option<Value>,
    name_in_request: fn(&ServiceCall<'_, S>) -> Option<String>,
    name_in_response: fn(&[u8]) -> Option<String>,
    keeps_only_differences: bool,
}

impl<S> AuditSubject<S> {
    /// `read` is given the subject's name, which is empty unless [`Self::named_by_request`] is called.
    pub const fn new(read: fn(&S, &str) -> Option<Value>) -> Self {
        Self {
            read,
            name_in_request: |_| None,
            name_in_response: |_| None,
            keeps_only_differences: false,
        }
    }

    /// Sets how the subject's name is found in a request.
    pub const fn named_by_request(
        self,
        name_in_request: fn(&ServiceCall<'_, S>) -> Option<String>,
    ) -> Self {
        Self { name_in_request, ..self }
    }

    /// For a subject that gets its name, or a new one, from the call.
    pub const fn named_by_response(self, name_in_response: fn(&[u8]) -> Option<String>) -> Self {
        Self { name_in_response, ..self }
    }

    /// For a subject that is read whole, though a call changes only a little of it.
    pub const fn only_differences(self) -> Self {
        Self { keeps_only_differences: true, ..self }
    }

    /// Calls `handler`, and notes the subject's two states if it succeeds.
    pub(super) fn compare(
        &self,
        call: &ServiceCall<'_, S>,
        handler: impl FnOnce() -> Result<ApiResponse, ServiceError>,
    ) -> Result<ApiResponse, ServiceError> {
        let name = (self.name_in_request)(call).unwrap_or_default();
        let mut before = (self.read)(call.services, &name);
        let response = handler()?;

        let name = (self.name_in_response)(&response.body).unwrap_or(name);
        let mut after = (self.read)(call.services, &name);
        if self.keeps_only_differences
            && let (Some(before), Some(after)) = (&mut before, &mut after)
        {
            keep_differences(before, after);
        }
        call.note(AuditNote { before, after, ..AuditNote::default() });
        Ok(response)
    }
}
