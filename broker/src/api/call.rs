//! What a handler is given. Method and access have been checked by then, and the parameters decoded.

use super::error::ApiError;
use super::form::FormParams;
use super::json::JsonBody;
use super::permission::may_change_alerting;
use super::requester::Requester;
use super::response;
use crate::services::Services;
use crate::services::audit::AuditEvent;
use crate::services::error::ServiceError;
use crate::services::queries::QueryContext;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::cell::{Cell, RefCell};
use strobe_promql::CallerHandle;
use strobe_wire::message::{ApiRequest, ApiResponse, ResponseHeader};

/// A request, for a handler that uses the broker's services.
pub(crate) struct ServiceCall<'a> {
    pub(super) services: &'a Services,
    pub(super) request: &'a ApiRequest,
    pub(super) requester: &'a Requester,
    /// Says whether the requester has hung up.
    pub(super) caller: &'a CallerHandle,
    /// Empty unless the route's entry declares parameters.
    pub(super) form: FormParams,
    /// What stands for the `{placeholder}` in the route's path, still percent-encoded.
    pub(super) path_param: &'a str,
    /// Where the handler of a route with `RouteAudit::Described` leaves its entry.
    pub(super) audit_event: &'a Cell<Option<AuditEvent>>,
    pub(super) effects: &'a CallEffects,
}

/// What a handler leaves behind besides its response.
#[derive(Default)]
pub(super) struct CallEffects {
    pub(super) audit_event: Cell<Option<AuditEvent>>,
    pub(super) note: Cell<AuditNote>,
    pub(super) headers: RefCell<Vec<ResponseHeader>>,
}

/// What a handler adds to the audit entry of its call.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct AuditNote {
    /// The user who has signed in with this call.
    pub(super) who: Option<String>,
    pub(super) before: Option<Value>,
    pub(super) after: Option<Value>,
    /// Why the call was refused, if its answer is a redirect all the same.
    pub(super) failure: Option<String>,
}

/// A request, for a handler that only reads samples.
pub(crate) struct QueryCall<'a> {
    /// It can select only the series that the requester may see.
    pub(super) query: &'a QueryContext<'a>,
    pub(super) form: FormParams,
    /// What stands for the `{placeholder}` in the route's path, still percent-encoded.
    pub(super) path_param: &'a str,
}

impl ServiceCall<'_> {
    /// Returns a parameter that must be there. `shape`, such as `HOST:PORT`, is for the error.
    pub(super) fn required(&self, name: &str, shape: &str) -> Result<&str, ServiceError> {
        self.form
            .optional(name)
            .ok_or_else(|| ServiceError::invalid(format!("expected {name}={shape}")))
    }

    /// Whether the requester may silence, acknowledge, post alerts and edit rules.
    pub(super) fn may_change_alerting(&self) -> bool {
        may_change_alerting(self.services, self.requester)
    }

    /// Adds a header to the response, also to a refusal. It is lost if the route is forwarded.
    pub(super) fn add_header(&self, name: &str, value: impl Into<String>) {
        let header = ResponseHeader { name: name.to_owned(), value: value.into() };
        self.effects.headers.borrow_mut().push(header);
    }

    pub(super) fn note(&self, note: AuditNote) {
        self.effects.note.set(note);
    }

    /// Decodes the body as JSON.
    pub(super) fn json_body<T: DeserializeOwned>(&self) -> Result<T, ServiceError> {
        // A file that is sent as it was saved may begin with a byte order mark.
        let body = &self.request.body;
        serde_json::from_slice(body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body)).map_err(|why| {
            ServiceError::invalid(format!("the body is not the JSON that this route takes: {why}"))
        })
    }

    /// Whether a parameter is there, with a value that is neither empty nor one of [`FLAG_OFF`].
    pub(super) fn has_flag(&self, name: &str) -> bool {
        self.form
            .optional(name)
            .is_some_and(|value| !FLAG_OFF.iter().any(|off| value.eq_ignore_ascii_case(off)))
    }
}

impl QueryCall<'_> {
    /// Completes the body with the warnings and notes that the evaluation has left.
    pub(super) fn respond(&self, mut body: JsonBody) -> Result<ApiResponse, ApiError> {
        body.warnings(&self.query.engine.store().warnings());
        body.infos(&self.query.engine.notes());
        response::within_limit(body, self.query.limits)
    }
}

/// The values that leave a flag off, in upper or lower case.
const FLAG_OFF: [&str; 4] = ["0", "false", "no", "off"];
