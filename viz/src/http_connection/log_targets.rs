//! Turns the requests of Loki's and Elasticsearch's clients into the targets that the broker serves.
//!
//! The broker is sent no headers, so those that matter move into the query string.

use super::HttpRefusal;
use super::headers::{RequestHeaders, refusal};
use strobe_broker::api::{CATEGORIZE_PARAM, TENANT_PARAM, is_elasticsearch_path, is_loki_path};

pub(super) fn rewrite(
    headers: &RequestHeaders<'_, '_>,
    target: &str,
) -> Result<String, HttpRefusal> {
    let path = target.split('?').next().unwrap_or_default();
    let separator = if path == target { '?' } else { '&' };
    let tenant = headers.one("x-scope-orgid")?;
    if RULER_PREFIXES.iter().any(|prefix| path.starts_with(prefix)) {
        // Loki allows the same characters, and none of them needs an escape.
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"!-_.*'()".contains(&byte);
        return match tenant {
            "" => Ok(target.to_owned()),
            tenant if tenant.bytes().all(is_allowed) => {
                Ok(format!("{target}{separator}{TENANT_PARAM}={tenant}"))
            }
            _ => {
                refusal(400, "X-Scope-OrgID must name one tenant, in letters, digits and !-_.*'()")
            }
        };
    }
    if is_loki_path(path)
        && headers.has_token("x-loki-response-encoding-flags", "categorize-labels")
    {
        return Ok(format!("{target}{separator}{CATEGORIZE_PARAM}=1"));
    }

    // Some senders take only a host and a port. The last two paths are rsyslog's defaults.
    let is_write = path
        .split('/')
        .skip(1)
        .take(2)
        .any(|part| ["_bulk", "_doc", "_create", "_refresh"].contains(&part));
    if (is_write || ["/system/events", "/_cat/health"].contains(&path))
        && path.starts_with('/')
        && !is_elasticsearch_path(path)
    {
        return Ok(format!("/elasticsearch{target}"));
    }
    Ok(target.to_owned())
}

const RULER_PREFIXES: [&str; 3] = ["/loki/api/v1/rules", "/api/prom/rules", "/prometheus/api/v1/"];
