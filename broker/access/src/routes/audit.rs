//! `strobe audit` and the audit page: reads, searches, exports and verifies the audit log.

use crate::AccessServices;
use crate::audit::search::{AuditPage, AuditSearch, ListedAuditEntry};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use strobe_broker_base::http::body::{Form, Json};
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::{ServiceError, bad_value};
use strobe_broker_base::http::param::RouteParam;
use strobe_broker_base::http::response;
use strobe_broker_base::http::time::{moment, parse_time};
use strobe_wire::foreign;
use strobe_wire::message::ApiResponse;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct AuditQuery {
    /// A user's name, or `key:NAME`.
    who: Option<String>,
    /// A prefix of the action, such as `users` or `sign-in`.
    what: Option<String>,
    /// Text that any field contains.
    search: Option<String>,
    /// Return only requests that were refused or failed.
    failed: bool,
    /// The earliest time, in RFC 3339 or Unix seconds.
    since: Option<String>,
    /// The latest time.
    until: Option<String>,
    /// How many entries to return, up to 10000. Default: 100.
    limit: Option<usize>,
    /// The `next` of the previous page.
    cursor: Option<String>,
    /// `json` or `csv`. Default: `json`.
    format: Option<String>,
}

/// One page of the audit log.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AuditListing {
    pub entries: Vec<ListedAuditEntry>,
    /// The cursor of the next page.
    pub next: Option<String>,
    pub warnings: Vec<String>,
}

pub(crate) const PARAMS: &[RouteParam] = &[
    RouteParam::number("last", "How many entries to return. Default: 100."),
    RouteParam::flag("verify", "Check that no entry was changed or removed, instead."),
];

pub(crate) fn read(call: &ServiceCall<'_, AccessServices>) -> Result<ApiResponse, ServiceError> {
    let audit = &call.services.audit;
    if call.form.has_flag("verify") {
        return Ok(response::serialized(&audit.verify()?));
    }

    let count = call.form.optional("last").and_then(|count| count.parse().ok());
    Ok(response::text(&audit.last(count.unwrap_or(DEFAULT_LIMIT))?))
}

pub(crate) fn search(
    call: &ServiceCall<'_, AccessServices>,
    Form(query): Form<AuditQuery>,
) -> Result<ApiResponse, ServiceError> {
    let is_csv = match query.format.as_deref() {
        None | Some("json") => false,
        Some("csv") => true,
        Some(other) => return Err(bad_value("format", other, "json or csv")),
    };
    let cursor = query.cursor.as_deref().map(parse_cursor).transpose()?;
    let page = call.services.audit.search_cluster(&parse_search(&query)?, cursor.as_ref())?;

    let places: Vec<_> = page.next.iter().map(|(broker, n)| format!("{broker}-{n}")).collect();
    let next = (!places.is_empty()).then(|| places.join("."));
    let listing = AuditListing { entries: page.entries, next, warnings: page.warnings };
    if !is_csv {
        return Ok(response::serialized(&listing));
    }

    call.add_header("Content-Disposition", "attachment; filename=\"strobe-audit.csv\"");
    Ok(response::new(200, "text/csv; charset=utf-8", to_csv(&listing)))
}

/// Answers another broker's search.
pub(crate) fn search_for_peer(
    call: &ServiceCall<'_, AccessServices>,
    Json(search): Json<AuditSearch>,
) -> Result<Json<AuditPage>, ServiceError> {
    Ok(Json(call.services.audit.search(&search)?))
}

fn parse_search(query: &AuditQuery) -> Result<AuditSearch, ServiceError> {
    let limit = query.limit.unwrap_or(DEFAULT_LIMIT);
    if !(1..=LIMIT_MAX).contains(&limit) {
        return Err(bad_value("limit", &limit.to_string(), "1 to 10000; `cursor` gives more"));
    }

    let text = |given: &Option<String>| given.as_deref().unwrap_or_default().trim().to_lowercase();
    let time = |name, given: &Option<String>| {
        given
            .as_deref()
            .map(|text| parse_time(name, text))
            .transpose()
            .map_err(ServiceError::invalid)
    };
    Ok(AuditSearch {
        who: text(&query.who),
        what: text(&query.what),
        text: text(&query.search),
        only_failed: query.failed,
        since_ms: time("since", &query.since)?,
        until_ms: time("until", &query.until)?,
        number_max: None,
        limit,
    })
}

fn parse_cursor(text: &str) -> Result<BTreeMap<u64, u64>, ServiceError> {
    let places = text.split('.').map(|place| {
        let (broker, number) = place.split_once('-')?;
        Some((broker.parse().ok()?, number.parse().ok()?))
    });
    places.collect::<Option<_>>().ok_or_else(|| bad_value("cursor", text, "the `next` of a page"))
}

fn to_csv(listing: &AuditListing) -> String {
    let state = |value: &Option<Value>| value.as_ref().map(Value::to_string).unwrap_or_default();
    let mut csv =
        "time,broker,n,who,from,via,role,what,on,outcome,count,before,after\r\n".to_owned();
    for ListedAuditEntry { broker, record, .. } in &listing.entries {
        csv += &csv_row(&[
            &moment(record.at_ms),
            &broker.to_string(),
            &record.n.to_string(),
            &record.who,
            record.from.as_deref().unwrap_or_default(),
            record.via.as_deref().unwrap_or_default(),
            record.role.as_deref().unwrap_or_default(),
            &record.what,
            &record.on,
            &record.outcome,
            &record.count.unwrap_or(1).to_string(),
            &state(&record.before),
            &state(&record.after),
        ]);
    }

    // A saved file has no other place to say that it is incomplete.
    let note = |what, on, text| csv_row(&["", "", "", "", "", "", "", what, on, text, "", "", ""]);
    csv.extend(listing.warnings.iter().map(|warning| note("export/warning", "", warning.as_str())));
    csv.extend(
        listing.next.as_deref().map(|next| note("export/next", next, "there are older entries")),
    );
    csv
}

/// Writes a row by RFC 4180, on one line, in which no spreadsheet finds a formula.
fn csv_row(cells: &[&str]) -> String {
    let escaped = cells.iter().map(|cell| {
        let (mut out, mut may_begin_cell) = (String::new(), true);
        for letter in foreign::line(cell).chars() {
            if may_begin_cell && "=+-@＝＋－＠".contains(letter) {
                out.push('\'');
            }
            out.push(letter);

            // Where the comma is the decimal sign, spreadsheets split at semicolons, even within these quotes.
            let is_padding = letter.is_whitespace() || letter == '"';
            may_begin_cell = matches!(letter, ';' | '\t') || may_begin_cell && is_padding;
        }
        if out.contains([',', '"']) { format!("\"{}\"", out.replace('"', "\"\"")) } else { out }
    });
    escaped.collect::<Vec<_>>().join(",") + "\r\n"
}

const DEFAULT_LIMIT: usize = 100;
const LIMIT_MAX: usize = 10_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_becomes_a_formula_or_another_row() {
        for (cell, wanted) in [
            ("name=a-b", "name=a-b"),
            ("=1+1", "'=1+1"),
            (" @SUM(A1)", " '@SUM(A1)"),
            ("a;-1", "a;'-1"),
            ("a\",=1", "\"a\"\",=1\""),
        ] {
            assert_eq!(csv_row(&[cell]), format!("{wanted}\r\n"));
        }
        assert!(!csv_row(&["a\r\n=1\u{1b}"]).trim_end().contains(char::is_control));
    }
}
