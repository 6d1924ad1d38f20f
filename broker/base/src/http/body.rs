//! The typed inputs and outputs of handlers. The OpenAPI document is generated from them.

use super::error::ServiceError;
use super::form::FormParams;
use super::param::{ParamSource, RouteParam, decode_params, params_of};
use super::response;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use strobe_wire::message::ApiResponse;

/// A request body or a response in JSON.
pub struct Json<T>(pub T);

/// Parameters from the query string and from a form in the body. [`params_of`] says which fields `T` may have.
pub struct Form<T>(pub T);

/// Parameters from the query string alone.
pub struct QueryString<T>(pub T);

/// A response in plain text, to which a line end is added.
pub struct PlainText(pub String);

/// The response of a change that has nothing to report.
#[derive(Serialize, JsonSchema)]
pub struct EmptyObject {}

/// Describes a request's or a response's body.
#[derive(Clone, Copy)]
pub struct BodyShape {
    pub media_type: &'static str,
    pub schema: Option<fn(&mut SchemaGenerator) -> Schema>,
}

/// Describes what a handler takes from a request.
pub(crate) struct InputShape {
    pub(crate) params: Vec<RouteParam>,
    pub(crate) param_source: ParamSource,
    pub(crate) body: Option<BodyShape>,
}

/// The second argument of a handler.
pub(crate) trait RouteInput: Sized {
    fn shape() -> InputShape;

    /// `params` are those of [`Self::shape`].
    fn decode(params: &[RouteParam], form: &FormParams, body: &[u8]) -> Result<Self, ServiceError>;
}

/// What a handler returns.
pub(crate) trait RouteOutput {
    fn shape() -> Option<BodyShape>;

    fn into_response(self) -> ApiResponse;
}

impl BodyShape {
    pub(crate) fn json<T: JsonSchema>() -> Self {
        Self { media_type: response::JSON, schema: Some(SchemaGenerator::subschema_for::<T>) }
    }

    /// A body without a schema: it is not JSON, or another project defines it.
    pub(crate) fn opaque(media_type: &'static str) -> Self {
        Self { media_type, schema: None }
    }
}

impl<T: DeserializeOwned + JsonSchema> RouteInput for Json<T> {
    fn shape() -> InputShape {
        let body = Some(BodyShape::json::<T>());
        InputShape { params: Vec::new(), param_source: ParamSource::Nowhere, body }
    }

    fn decode(_: &[RouteParam], _: &FormParams, body: &[u8]) -> Result<Self, ServiceError> {
        decode_json(body).map(Self)
    }
}

impl<T: DeserializeOwned + JsonSchema> RouteInput for Form<T> {
    fn shape() -> InputShape {
        InputShape { params: params_of::<T>(), param_source: ParamSource::Form, body: None }
    }

    fn decode(params: &[RouteParam], form: &FormParams, _: &[u8]) -> Result<Self, ServiceError> {
        decode_params(params, form).map(Self)
    }
}

impl<T: DeserializeOwned + JsonSchema> RouteInput for QueryString<T> {
    fn shape() -> InputShape {
        InputShape { params: params_of::<T>(), param_source: ParamSource::QueryString, body: None }
    }

    fn decode(params: &[RouteParam], form: &FormParams, _: &[u8]) -> Result<Self, ServiceError> {
        decode_params(params, form).map(Self)
    }
}

impl<T: Serialize + JsonSchema> RouteOutput for Json<T> {
    fn shape() -> Option<BodyShape> {
        Some(BodyShape::json::<T>())
    }

    fn into_response(self) -> ApiResponse {
        response::serialized(&self.0)
    }
}

impl RouteOutput for PlainText {
    fn shape() -> Option<BodyShape> {
        Some(BodyShape::opaque("text/plain"))
    }

    fn into_response(self) -> ApiResponse {
        response::text(&self.0)
    }
}

/// For a handler that chooses its own status or media type. Its route documents them with `returns`.
impl RouteOutput for ApiResponse {
    fn shape() -> Option<BodyShape> {
        None
    }

    fn into_response(self) -> ApiResponse {
        self
    }
}

/// Parses a request's body as JSON.
pub fn decode_json<T: DeserializeOwned>(body: &[u8]) -> Result<T, ServiceError> {
    // A file that is sent as it was saved may begin with a byte order mark.
    serde_json::from_slice(body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body))
        .map_err(|why| ServiceError::invalid(format!("invalid JSON in the request body: {why}")))
}
