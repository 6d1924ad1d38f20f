//! Makes a route of a plain function.
//!
//! A handler takes a [`ServiceCall`] with its feature's services and, optionally, a typed input. The types in its
//! signature document the route:
//!
//! ```text
//! fn add(call: &ServiceCall<'_, AccessServices>, Form(user): Form<NewUser>) -> Result<Json<User>, ServiceError>
//! ```

use super::audit_subject::AuditSubject;
use super::body::{RouteInput, RouteOutput};
use super::call::ServiceCall;
use super::error::ServiceError;
use super::route_entry::{RouteAccess, RouteAudit, RouteEntry, RouteMethods, RouteScope};
use strobe_wire::message::ApiResponse;

/// A handler that uses the services `S`, with the types of its input and output erased.
pub struct ServiceHandler<S>(Box<dyn ErasedHandler<S>>);

trait ErasedHandler<S>:
    Fn(&ServiceCall<'_, S>) -> Result<ApiResponse, ServiceError> + Send + Sync
{
}

impl<S, F> ErasedHandler<S> for F where
    F: Fn(&ServiceCall<'_, S>) -> Result<ApiResponse, ServiceError> + Send + Sync
{
}

/// A function that can answer a route. `I` is its input, or [`NoInput`].
pub trait HandlerFunction<S, I> {
    /// Becomes the handler of `entry`, and documents its input and output there.
    fn attach(self, entry: RouteEntry<()>) -> RouteEntry<ServiceHandler<S>>;
}

/// Marks a handler without a second argument.
pub struct NoInput;

/// Makes a route that is not audited.
pub fn route<S, I>(
    methods: RouteMethods,
    path: &'static str,
    access: RouteAccess,
    scope: RouteScope,
    handler: impl HandlerFunction<S, I>,
) -> RouteEntry<ServiceHandler<S>> {
    handler.attach(RouteEntry::new(methods, path, access, scope, ()))
}

impl<S: 'static> ServiceHandler<S> {
    fn new(
        handler: impl Fn(&ServiceCall<'_, S>) -> Result<ApiResponse, ServiceError>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self(Box::new(handler))
    }

    /// Answers one request with this handler.
    pub fn call(&self, call: &ServiceCall<'_, S>) -> Result<ApiResponse, ServiceError> {
        (self.0)(call)
    }

    /// Returns a handler for services `T` that contain this one's.
    pub fn within<T: 'static>(self, select: fn(&T) -> &S) -> ServiceHandler<T> {
        ServiceHandler::new(move |call| self.call(&call.with_services(select(call.services))))
    }
}

impl<S: 'static> RouteEntry<ServiceHandler<S>> {
    /// Audits every call, with the subject as it was before and after.
    pub fn audit_change(self, subject: AuditSubject<S>) -> Self {
        self.audit(RouteAudit::Always).map_handler(|handler| {
            ServiceHandler::new(move |call| subject.compare(call, || handler.call(call)))
        })
    }

    /// Has the broker that runs alerting answer. Any other forwards the request to it.
    pub fn at_alerting_broker(self) -> Self {
        Self { is_at_alerting_broker: true, ..self }
    }
}

impl<S: 'static, O: RouteOutput, F> HandlerFunction<S, NoInput> for F
where
    F: Fn(&ServiceCall<'_, S>) -> Result<O, ServiceError> + Send + Sync + 'static,
{
    fn attach(self, mut entry: RouteEntry<()>) -> RouteEntry<ServiceHandler<S>> {
        entry.responses.extend(O::shape());
        entry.map_handler(|()| ServiceHandler::new(move |call| self(call).map(O::into_response)))
    }
}

impl<S: 'static, I: RouteInput, O: RouteOutput, F> HandlerFunction<S, I> for F
where
    F: Fn(&ServiceCall<'_, S>, I) -> Result<O, ServiceError> + Send + Sync + 'static,
{
    fn attach(self, mut entry: RouteEntry<()>) -> RouteEntry<ServiceHandler<S>> {
        let input = I::shape();
        entry.params = input.params;
        entry.param_source = input.param_source;
        entry.body = input.body;
        entry.responses.extend(O::shape());

        entry.map_handler(|()| {
            ServiceHandler::new(move |call| {
                let input = I::decode(call.params, call.form, &call.request.body)?;
                self(call, input).map(O::into_response)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::body::{Form, Json};
    use crate::http::call::CallEffects;
    use crate::http::requester::{Requester, RequesterRole};
    use strobe_promql::CallerHandle;
    use strobe_wire::message::ApiRequest;

    #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
    struct Note {
        text: String,
    }

    fn put(
        call: &ServiceCall<'_, &str>,
        Form(note): Form<Note>,
    ) -> Result<Json<Note>, ServiceError> {
        Ok(Json(Note { text: format!("{} {}", call.services, note.text) }))
    }

    #[test]
    fn a_put_route_takes_its_form_from_the_body() {
        let route =
            route(RouteMethods::Put, "/notes", RouteAccess::Operate, RouteScope::Refused, put);
        let accepts = |method| route.methods.accept(method, RequesterRole::Operator);
        assert_eq!(["PUT", "POST", "GET"].map(accepts), [true, false, false]);

        let request = ApiRequest {
            method: "PUT".into(),
            content_type: "application/x-www-form-urlencoded".into(),
            body: b"text=a+b".to_vec(),
            ..ApiRequest::default()
        };
        let effects = CallEffects::default();
        let call = ServiceCall {
            services: &"saved",
            request: &request,
            requester: &Requester::anonymous(),
            caller: &CallerHandle::default(),
            form: &route.decode_params(&request).unwrap(),
            params: &route.params,
            path_param: "",
            audit_event: &effects.audit_event,
            effects: &effects,
            may_change_alerting: false,
        };
        assert_eq!(route.handler.call(&call).unwrap().body, br#"{"text":"saved a b"}"#);
    }
}
