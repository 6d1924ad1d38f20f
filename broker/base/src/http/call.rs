//! What a handler is given. Method and access have been checked by then, and the parameters decoded.

use super::audit_event::{AuditEvent, AuditNote};
use super::form::FormParams;
use super::param::RouteParam;
use super::requester::Requester;
use std::cell::{Cell, RefCell};
use strobe_promql::{CallerHandle, LabelScope};
use strobe_wire::message::{ApiRequest, ResponseHeader};

/// A request, for a handler that uses the services `S` of its feature.
pub struct ServiceCall<'a, S> {
    pub services: &'a S,
    pub request: &'a ApiRequest,
    pub requester: &'a Requester,
    /// Says whether the requester has hung up.
    pub caller: &'a CallerHandle,
    /// Empty unless the route's entry declares parameters.
    pub form: &'a FormParams,
    /// The parameters that the route declares.
    pub params: &'a [RouteParam],
    /// What stands for the `{placeholder}` in the route's path, still percent-encoded.
    pub path_param: &'a str,
    /// Where the handler of a route with `RouteAudit::Described` leaves its entry.
    pub audit_event: &'a Cell<Option<AuditEvent>>,
    pub effects: &'a CallEffects,
    /// Whether the requester may silence, acknowledge, post alerts and edit rules.
    pub may_change_alerting: bool,
}

/// What a handler leaves behind besides its response.
#[derive(Default)]
pub struct CallEffects {
    pub audit_event: Cell<Option<AuditEvent>>,
    pub note: Cell<AuditNote>,
    pub headers: RefCell<Vec<ResponseHeader>>,
}

impl<S> ServiceCall<'_, S> {
    /// Returns the name of whoever is signed in. It counts in place of any name that was typed.
    pub fn signed_in_name(&self) -> Option<&str> {
        self.requester.account().map(|_| self.requester.name())
    }

    pub(super) fn with_services<'a, T>(&'a self, services: &'a T) -> ServiceCall<'a, T> {
        ServiceCall {
            services,
            request: self.request,
            requester: self.requester,
            caller: self.caller,
            form: self.form,
            params: self.params,
            path_param: self.path_param,
            audit_event: self.audit_event,
            effects: self.effects,
            may_change_alerting: self.may_change_alerting,
        }
    }

    /// Adds a header to the response, also to a refusal. It is lost if the route is forwarded.
    pub fn add_header(&self, name: &str, value: impl Into<String>) {
        let header = ResponseHeader { name: name.to_owned(), value: value.into() };
        self.effects.headers.borrow_mut().push(header);
    }

    /// Sets what the audit log records of this call.
    pub fn note(&self, note: AuditNote) {
        self.effects.note.set(note);
    }

    /// Returns what the requester may see, which may be everything.
    pub fn scope(&self) -> &LabelScope {
        self.requester.scope()
    }
}
