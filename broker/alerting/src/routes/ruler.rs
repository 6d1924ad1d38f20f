//! The API of Loki's ruler. A namespace is a rule file, and only its groups of LogQL expressions are seen.
//!
//! A tenant's files are named `tenant:TENANT/NAMESPACE`. The other files are shared by all tenants. That keeps tools
//! from overwriting each other's groups, but is no protection, since any client may name any tenant.

use crate::AlertingServices;
use crate::loki_files::SINGLE_TENANT;
use crate::rules::rule_set::{LoadedRuleFile, RuleFileOrigin, RuleSet};
use serde_json::{Map, Value, json};
use std::collections::HashMap;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::form::{FormParams, percent_decode};
use strobe_broker_base::http::log_paths::TENANT_PARAM;
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_rules::rule_file::{RuleFile, RuleGroup, RulerGroup, to_yaml};
use strobe_wire::message::ApiResponse;

/// A rule file under its name in this API.
pub(super) struct RulerNamespace<'a> {
    pub(super) name: &'a str,
    pub(super) file: &'a LoadedRuleFile,
}

/// What the names of a tenant's files begin with; empty without a tenant.
pub(super) struct RulerTenant(String);

/// `NAMESPACE` or `NAMESPACE/GROUP`.
struct RulerPath {
    tenant: RulerTenant,
    namespace: String,
    group: Option<String>,
}

pub(super) fn list(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let rule_set = call.services.rules.rule_set();
    Ok(yaml_response(&listing(&namespaces(&rule_set, &RulerTenant::of(call)?))))
}

pub(super) fn show(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let path = RulerPath::of(call)?;
    let rule_set = call.services.rules.rule_set();
    let namespace = path.find(&rule_set).ok_or_else(|| path.not_found())?;
    let group = namespace.groups().find(|group| path.has(group)).ok_or_else(|| path.not_found())?;
    Ok(yaml_response(&match path.group {
        Some(_) => group.ruler_form(),
        None => listing(&[namespace]),
    }))
}

pub(super) fn save(call: &ServiceCall<'_, AlertingServices>) -> Result<ApiResponse, ServiceError> {
    let path = RulerPath::of(call)?;
    if path.group.is_some() {
        return Err(ServiceError::invalid(
            "post a group to its namespace; its name is in the body",
        ));
    }
    let group = RulerGroup::parse(&call.request.body).map_err(ServiceError::invalid)?;

    let rule_set = call.services.rules.rule_set();
    let new_name = format!("{}{}", path.tenant.0, path.namespace);
    let name = path.find(&rule_set).map_or(&new_name, |found| &found.file.source.name);
    call.services.rules.edit_log_groups(name, call.requester.name(), |old| {
        let stored = old.and_then(|text| RuleFile::parse_stored(name, text.as_bytes()).ok());
        let mut groups = stored.iter().flat_map(|file| &file.groups);
        if groups.any(|other| other.name == group.name() && !other.fits_ruler()) {
            return Err(ServiceError::conflict(format!(
                "{name} has a group {:?} that is not all LogQL; choose another name",
                group.name()
            )));
        }
        group.put_into(old).map(Some).map_err(ServiceError::invalid)
    })?;
    Ok(accepted())
}

pub(super) fn delete(
    call: &ServiceCall<'_, AlertingServices>,
) -> Result<ApiResponse, ServiceError> {
    let path = RulerPath::of(call)?;
    let rule_set = call.services.rules.rule_set();
    let name = &path.find(&rule_set).ok_or_else(|| path.not_found())?.file.source.name;

    call.services.rules.edit_log_groups(name, call.requester.name(), |old| {
        let text = old.ok_or_else(|| path.not_found())?;
        let file = RuleFile::parse_stored(name, text.as_bytes()).map_err(ServiceError::invalid)?;
        let groups = file.groups.iter().filter(|group| group.fits_ruler() && path.has(group));
        let names: Vec<_> = groups.map(|group| group.name.as_str()).collect();
        if names.is_empty() {
            return Err(path.not_found());
        }
        RulerGroup::remove_from(text, &names).map_err(ServiceError::invalid)
    })?;
    Ok(accepted())
}

/// Returns the files that have groups for this API. As in Loki, a file on disk goes by its base name, unless another
/// file has the same.
pub(super) fn namespaces<'a>(
    rule_set: &'a RuleSet,
    tenant: &RulerTenant,
) -> Vec<RulerNamespace<'a>> {
    let files = rule_set.files.iter().filter(|file| file.source.origin != RuleFileOrigin::BuiltIn);
    let mut all = Vec::from_iter(files.map(|file| {
        let path = file.source.name.as_str();
        let base = path.rsplit('/').next().filter(|_| !file.is_editable());
        RulerNamespace { name: base.unwrap_or(path), file }
    }));

    let mut counts = HashMap::<&str, usize>::new();
    all.iter().for_each(|namespace| *counts.entry(namespace.name).or_default() += 1);
    all.retain(|namespace| namespace.groups().next().is_some());
    for namespace in all.iter_mut().filter(|namespace| counts[namespace.name] > 1) {
        namespace.name = &namespace.file.source.name;
    }

    // A tenant's own namespace hides a shared one of its name.
    let (mut own, mut shared): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| it.name.starts_with(TENANT_PREFIX));
    own.retain_mut(|it| {
        !tenant.0.is_empty() && it.name.strip_prefix(&tenant.0).map(|name| it.name = name).is_some()
    });
    shared.retain(|it| own.iter().all(|own| own.name != it.name));
    shared.extend(own);
    shared
}

impl RulerTenant {
    pub(super) fn of(call: &ServiceCall<'_, AlertingServices>) -> Result<Self, ServiceError> {
        let params = FormParams::of_query_string(call.request).map_err(ServiceError::invalid)?;
        Ok(Self(match params.optional(TENANT_PARAM) {
            None | Some("" | SINGLE_TENANT) => String::new(),
            Some(tenant) => format!("{TENANT_PREFIX}{tenant}/"),
        }))
    }
}

impl<'a> RulerNamespace<'a> {
    pub(super) fn groups(&self) -> impl Iterator<Item = &'a RuleGroup> + use<'a> {
        self.file.parsed.groups.iter().filter(|group| group.fits_ruler())
    }
}

impl RulerPath {
    fn of(call: &ServiceCall<'_, AlertingServices>) -> Result<Self, ServiceError> {
        // In a path, a plus sign is no space.
        let decode = |part: &str| percent_decode(part).map_err(ServiceError::invalid);
        let (namespace, group) = call.path_param.split_once('/').unwrap_or((call.path_param, ""));
        if namespace.is_empty() {
            return Err(ServiceError::invalid("the path needs a namespace"));
        }
        let group = (!group.is_empty()).then(|| decode(group)).transpose()?;
        Ok(Self { tenant: RulerTenant::of(call)?, namespace: decode(namespace)?, group })
    }

    fn find<'a>(&self, rule_set: &'a RuleSet) -> Option<RulerNamespace<'a>> {
        namespaces(rule_set, &self.tenant)
            .into_iter()
            .find(|namespace| namespace.name == self.namespace)
    }

    fn has(&self, group: &RuleGroup) -> bool {
        self.group.as_ref().is_none_or(|name| *name == group.name)
    }

    fn not_found(&self) -> ServiceError {
        ServiceError::not_found(match &self.group {
            Some(group) => format!("group does not exist: {group:?} in {:?}", self.namespace),
            None => format!("no rule groups found in the namespace {:?}", self.namespace),
        })
    }
}

fn listing(namespaces: &[RulerNamespace<'_>]) -> Value {
    let entry = |it: &RulerNamespace<'_>| {
        (it.name.to_owned(), it.groups().map(RuleGroup::ruler_form).collect())
    };
    Value::Object(namespaces.iter().map(entry).collect::<Map<_, _>>())
}

fn yaml_response(value: &Value) -> ApiResponse {
    response::new(200, YAML, to_yaml(value))
}

fn accepted() -> ApiResponse {
    ApiResponse { status: 202, ..response::json(&json!({ "status": "success" })) }
}

const TENANT_PREFIX: &str = "tenant:";
pub(super) const YAML: &str = "application/yaml";
pub(super) const PATH_PARAMS: &[RouteParam] = &[RouteParam::text(
    "namespace",
    "The name of a rule file. `NAMESPACE/GROUP` stands for one of its groups.",
)
.required()];
