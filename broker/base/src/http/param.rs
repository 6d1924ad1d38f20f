//! A route's parameters: their descriptions for the OpenAPI document, and their decoding into a struct.

use super::error::{ServiceError, bad_value};
use super::form::FormParams;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// One parameter in the query string, the form or the path.
#[derive(Clone, Copy, Debug)]
pub struct RouteParam {
    pub name: &'static str,
    pub description: &'static str,
    pub kind: ParamKind,
    pub is_required: bool,
    /// Whether a number may be negative.
    is_signed: bool,
}

/// The values that a parameter takes.
#[derive(Clone, Copy, Debug)]
pub enum ParamKind {
    Text,
    /// An integer.
    Number,
    /// Switched on by any value but `0`, `false`, `no`, `off` and the empty one.
    Flag,
    /// A text that may be given several times.
    List,
}

/// From where parameters are decoded before the handler is called.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ParamSource {
    Nowhere,
    QueryString,
    /// The query string and the body of a POST.
    Form,
}

impl RouteParam {
    /// Describes an optional parameter with any text.
    pub const fn text(name: &'static str, description: &'static str) -> Self {
        Self { name, description, kind: ParamKind::Text, is_required: false, is_signed: false }
    }

    /// Describes an optional numeric parameter.
    pub const fn number(name: &'static str, description: &'static str) -> Self {
        Self { kind: ParamKind::Number, ..Self::text(name, description) }
    }

    /// Describes an optional parameter that is on or off.
    pub const fn flag(name: &'static str, description: &'static str) -> Self {
        Self { kind: ParamKind::Flag, ..Self::text(name, description) }
    }

    /// Describes an optional parameter with several values.
    pub const fn list(name: &'static str, description: &'static str) -> Self {
        Self { kind: ParamKind::List, ..Self::text(name, description) }
    }

    /// Makes the parameter a required one.
    pub const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }
}

/// Lists the fields of `T` as parameters, the required ones first. Their doc comments are the descriptions.
///
/// A field is a `String`, an integer or an `Option` of these; a `bool`, which is a flag; or a
/// `Vec<String>`, which is required unless it has `#[serde(default)]`. An empty value counts as a missing one.
pub(crate) fn params_of<T: JsonSchema>() -> Vec<RouteParam> {
    let settings = SchemaSettings::openapi3().with(|settings| settings.inline_subschemas = true);
    params_in(&settings.into_generator().into_root_schema_for::<T>())
}

fn params_in(schema: &Schema) -> Vec<RouteParam> {
    let schema = schema.as_value();
    let required = schema["required"].as_array().map_or(&[][..], Vec::as_slice);

    let fields = schema["properties"].as_object().into_iter().flatten();
    let mut params = Vec::from_iter(fields.map(|(name, field)| {
        let kind = match field["type"].as_str() {
            Some("boolean") => ParamKind::Flag,
            Some("integer") => ParamKind::Number,
            Some("array") => ParamKind::List,
            _ => ParamKind::Text,
        };

        // The table of routes is built once, and lives as long as the process.
        let description = field["description"].as_str().unwrap_or_default();
        RouteParam {
            name: name.clone().leak(),
            description: description.replace('\n', " ").leak(),
            kind,
            is_required: !matches!(kind, ParamKind::Flag) && required.iter().any(|it| it == name),
            is_signed: field.get("minimum").is_none(),
        }
    }));
    params.sort_by_key(|param| !param.is_required);
    params
}

/// Fills a `T` from a form. `params` are those of [`params_of`].
pub(crate) fn decode_params<T: DeserializeOwned>(
    params: &[RouteParam],
    form: &FormParams,
) -> Result<T, ServiceError> {
    T::deserialize(Value::Object(field_values(params, form)?)).map_err(|why| {
        // An `Option` may be documented as required, so only the type can say that a parameter is missing.
        let is_missing =
            |param: &&RouteParam| param.is_required && form.optional(param.name).is_none();
        ServiceError::invalid(match params.iter().find(is_missing) {
            Some(param) => format!("`{}` is missing: {}", param.name, param.description),
            None => format!("invalid parameters: {why}"),
        })
    })
}

fn field_values(
    params: &[RouteParam],
    form: &FormParams,
) -> Result<Map<String, Value>, ServiceError> {
    let mut fields = Map::new();
    for &RouteParam { name, kind, is_signed, .. } in params {
        let value = match (kind, form.optional(name)) {
            (ParamKind::Flag, _) => form.has_flag(name).into(),
            (ParamKind::List, _) => form.all(name).collect(),
            (_, None) => continue,
            (ParamKind::Text, Some(text)) => text.into(),
            (ParamKind::Number, Some(text)) if is_signed => {
                text.parse::<i64>().map_err(|_| bad_value(name, text, "an integer"))?.into()
            }
            (ParamKind::Number, Some(text)) => text
                .parse::<u64>()
                .map_err(|_| bad_value(name, text, "a non-negative integer"))?
                .into(),
        };
        fields.insert(name.to_owned(), value);
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;
    use strobe_wire::message::ApiRequest;

    #[derive(Debug, Default, PartialEq, Deserialize, JsonSchema)]
    struct Search {
        /// What to look for.
        words: String,
        force: bool,
        #[serde(default)]
        filter: Vec<String>,
        #[serde(flatten)]
        page: Page,
    }

    #[derive(Debug, Default, PartialEq, Deserialize, JsonSchema)]
    struct Page {
        limit: Option<u8>,
    }

    fn decode(query: &str) -> Result<Search, String> {
        let request = ApiRequest { query: query.into(), ..ApiRequest::default() };
        decode_params(&params_of::<Search>(), &FormParams::of(&request).unwrap())
            .map_err(|why| why.message)
    }

    #[test]
    fn fields_become_parameters() {
        let params = params_of::<Search>().into_iter();
        let shown =
            params.map(|param| format!("{} {:?} {}", param.name, param.kind, param.is_required));
        assert_eq!(
            Vec::from_iter(shown),
            ["words Text true", "filter List false", "force Flag false", "limit Number false"]
        );
    }

    #[test]
    fn a_form_fills_the_fields() {
        let words = || "42".to_owned();
        assert_eq!(
            decode("words=42&limit=&force=off&other=1"),
            Ok(Search { words: words(), ..Search::default() })
        );

        let filter = vec!["a".to_owned(), "b".to_owned()];
        let all = Search { words: words(), force: true, filter, page: Page { limit: Some(7) } };
        assert_eq!(decode("words=42&filter=a&filter=b&force=1&limit=7"), Ok(all));
    }

    #[test]
    fn errors_say_what_is_wrong() {
        for (query, wanted) in [
            ("", "`words` is missing: What to look for."),
            ("words=", "`words` is missing: What to look for."),
            ("words=a&limit=-1", "`limit` is \"-1\"; it must be a non-negative integer"),
            ("words=a&limit=256", "invalid parameters: invalid value: integer `256`, expected u8"),
        ] {
            assert_eq!(decode(query), Err(wanted.to_owned()), "{query}");
        }
    }
}
