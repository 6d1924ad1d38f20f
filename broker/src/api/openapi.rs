//! Makes an OpenAPI 3.0 document of the table of routes.

use super::services::{ROUTES, Services};
use crate::api::services::RouteHandler;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};
use strobe_broker_alerting::routes::alertmanager;
use strobe_broker_base::http::body::BodyShape;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::param::{ParamKind, ParamSource, RouteParam};
use strobe_broker_base::http::requester::RequesterRole::{
    Administrator, Anonymous, Operator, Viewer, Writer,
};
use strobe_broker_base::http::response::{self, ErrorBody};
use strobe_broker_base::http::route_entry::{RouteAccess, RouteAudit, RouteEntry, RouteScope};
use strobe_broker_metrics::routes::store_handler::StoreHandler;
use strobe_wire::message::ApiResponse;

/// The named schemas of the document. A field with a default is optional in a request, but not in a response.
struct SchemaSets {
    requests: SchemaGenerator,
    responses: SchemaGenerator,
}

pub(crate) fn document(_: &ServiceCall<'_, Services>) -> Result<ApiResponse, ServiceError> {
    let mut schemas = SchemaSets::new();
    let mut paths = json!({});
    for route in &*ROUTES {
        for method in route.methods.documented() {
            paths[route.path][method.to_lowercase()] = operation(route, method, &mut schemas);
        }
    }

    // Routes that HTTP cannot reach are listed too. An operation's tag says at which door it is served.
    let tags = [
        (RouteAccess::Anybody, "Needs no sign-in."),
        (RouteAccess::Read, "For viewers, operators and administrators."),
        (RouteAccess::Ingest, "For writers, operators and administrators."),
        (RouteAccess::Alerting, "For operators and administrators."),
        (RouteAccess::Operate, "For operators and administrators, also on an open listener."),
        (RouteAccess::Person, "For any signed-in user."),
        (RouteAccess::Administer, "For administrators."),
        (RouteAccess::Owner, "Served only at the operator's socket. Over HTTP: 404."),
        (RouteAccess::Peer, "Served only to other brokers of the cluster. Over HTTP: 404."),
    ];

    Ok(response::json(&json!({
        "openapi": "3.0.3",
        "info": { "title": "Strobe", "version": env!("CARGO_PKG_VERSION") },
        "tags": tags.map(|(access, text)| json!({ "name": access.name(), "description": text })),
        "paths": paths,
        "components": { "schemas": schemas.finish(), "securitySchemes": security_schemes() },
    })))
}

impl SchemaSets {
    fn new() -> Self {
        Self {
            requests: SchemaSettings::openapi3().for_deserialize().into_generator(),
            responses: SchemaSettings::openapi3().for_serialize().into_generator(),
        }
    }

    fn finish(mut self) -> Map<String, Value> {
        // The request's schema of a type that goes both ways is the wider one, and so is true of both.
        let mut all = self.responses.take_definitions(true);
        all.extend(self.requests.take_definitions(true));
        all
    }
}

fn content(bodies: &[BodyShape], generator: &mut SchemaGenerator) -> Value {
    let mut content = json!({});
    for body in bodies {
        let media = &mut content[body.media_type];
        let Some(schema_of) = body.schema else {
            *media = json!({});
            continue;
        };

        // The generator converts only named schemas to OpenAPI's dialect by itself.
        let mut schema = schema_of(generator);
        generator.transforms_mut().for_each(|transform| transform.transform(&mut schema));
        media["schema"] = match media["schema"].take() {
            Value::Null => schema.into(),
            other => json!({ "anyOf": [other, schema] }),
        };
    }
    content
}

fn security_schemes() -> Value {
    // OpenAPI 3.0 has no scheme for client certificates.
    json!({
        "key": { "type": "http", "scheme": "bearer", "description": "A key from `strobe key create`." },
        "basic": { "type": "http", "scheme": "basic", "description": "Any name, and a key as the password." },
        "session": {
            "type": "apiKey", "in": "cookie", "name": "__Host-strobe_session",
            "description": "Set by `sign-in`. Over plain HTTP, it is called `strobe_session`.",
        },
    })
}

/// Adds who may call an operation, and how the others are refused.
fn add_rights(operation: &mut Value, route: &RouteEntry<RouteHandler>) {
    // OpenAPI 3.0 allows scopes only for OAuth, so roles stand in an extension.
    let roles = [Viewer, Writer, Operator, Administrator].into_iter();
    operation["x-roles"] =
        roles.filter(|role| route.access.admits(*role)).map(|role| role.name()).collect();
    operation["x-open-without-sign-in"] = json!(route.access.admits(Anonymous));
    operation["x-label-rights"] = json!(match route.scope {
        RouteScope::Filtered => "filtered",
        RouteScope::Unaffected => "unaffected",
        RouteScope::Refused => "refused",
    });

    if route.access == RouteAccess::Anybody {
        operation["security"] = json!([]);
    } else if route.access.is_over_http() {
        operation["security"] = json!([{ "key": [] }, { "basic": [] }, { "session": [] }]);
        for (status, description) in [
            ("401", "The key or session is missing, invalid or expired."),
            ("403", "The role or the label rights do not allow this."),
            ("429", "A rate limit was reached. `Retry-After` says how long to wait."),
        ] {
            let content = operation["responses"]["default"]["content"].clone();
            operation["responses"][status] =
                json!({ "description": description, "content": content });
        }
    }
}

fn operation(route: &RouteEntry<RouteHandler>, method: &str, schemas: &mut SchemaSets) -> Value {
    // Generated clients name their functions after the id, so it has to be a unique identifier.
    let words = route.path.split(|letter: char| !letter.is_ascii_alphanumeric());
    let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
    let mut operation = json!({
        "operationId": format!("{}_{name}", method.to_lowercase()),
        "summary": route.summary,
        "tags": [route.access.name()],
        "x-audited": route.audit != RouteAudit::Never,
        "responses": responses(route, schemas),
    });
    add_rights(&mut operation, route);

    // A POST may carry a form in either place. Over HTTP the body is better: it has room for long queries, and
    // keeps tokens out of URLs. The owner's parameters belong in the query string, which the audit log reads.
    let has_form_body = matches!(method, "POST" | "PUT")
        && route.param_source == ParamSource::Form
        && route.access.is_over_http();
    if has_form_body {
        operation["requestBody"] = form_body(&route.params);
    } else {
        operation["parameters"] =
            route.params.iter().map(|param| parameter(route, param)).collect();
    }

    if let Some(body) = route.body {
        operation["requestBody"] =
            json!({ "required": true, "content": content(&[body], &mut schemas.requests) });
    }
    operation
}

fn responses(route: &RouteEntry<RouteHandler>, schemas: &mut SchemaSets) -> Value {
    let is_write = matches!(route.handler, RouteHandler::Store(StoreHandler::Write));
    let success = if is_write || route.path == "/api/strobe/v1/logs/push" { "204" } else { "200" };
    let error = match route.path.starts_with(alertmanager::PREFIX) {
        true => json!({ "type": "string" }),
        false => schemas.responses.subschema_for::<ErrorBody<'_>>().into(),
    };

    let mut on_success = json!({ "description": "The request has succeeded." });
    if !route.responses.is_empty() {
        on_success["content"] = content(&route.responses, &mut schemas.responses);
    }

    json!({
        success: on_success,
        "default": {
            "description": "Why the request has failed.",
            "content": {
                "application/json": { "schema": error },
                "text/plain": { "schema": { "type": "string" } },
            },
        },
    })
}

fn parameter(route: &RouteEntry<RouteHandler>, param: &RouteParam) -> Value {
    let is_in_path = route.path.contains(&format!("{{{}}}", param.name));
    json!({
        "name": param.name,
        "in": if is_in_path { "path" } else { "query" },
        "description": param.description,
        "required": param.is_required,
        "schema": schema(param.kind),
    })
}

fn form_body(params: &[RouteParam]) -> Value {
    let mut form = json!({ "type": "object" });
    for param in params {
        let property = &mut form["properties"][param.name];
        *property = schema(param.kind);
        property["description"] = json!(param.description);
    }

    // OpenAPI 3.0 does not allow an empty list here.
    let required: Vec<&str> =
        params.iter().filter(|param| param.is_required).map(|param| param.name).collect();
    if !required.is_empty() {
        form["required"] = json!(required);
    }
    json!({
        "required": !required.is_empty(),
        "content": { "application/x-www-form-urlencoded": { "schema": form } },
    })
}

fn schema(kind: ParamKind) -> Value {
    match kind {
        ParamKind::Text => json!({ "type": "string" }),
        ParamKind::Number => json!({ "type": "integer", "format": "int64", "minimum": 0 }),
        // Not a boolean: a client would send `false`, which switches a flag on like any other value.
        ParamKind::Flag => json!({ "type": "string", "enum": ["1"] }),
        ParamKind::List => json!({ "type": "array", "items": { "type": "string" } }),
    }
}
