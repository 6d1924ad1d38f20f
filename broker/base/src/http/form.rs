//! Parameters of a request: the query string and, for a form POST, the body.

use super::query_error::ApiError;
use percent_encoding::percent_decode_str;
use strobe_wire::message::ApiRequest;

/// Decoded parameters, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FormParams {
    pairs: Vec<(String, String)>,
}

/// The most parameters that one request may have.
const PAIRS_MAX: usize = 1000;
/// The values that leave a flag off, in upper or lower case.
const FLAG_OFF: [&str; 4] = ["0", "false", "no", "off"];

impl FormParams {
    /// Decodes the parameters in a request's query string and, for a POST or PUT, in its body.
    ///
    /// # Errors
    /// The body is no form, a parameter is malformed, or there are too many.
    pub(crate) fn of(request: &ApiRequest) -> Result<Self, String> {
        let mut form = Self::default();

        // The media type may be followed by a charset.
        let kind = request.content_type.split(';').next().unwrap_or("").trim();
        if matches!(request.method.as_str(), "POST" | "PUT") && !request.body.is_empty() {
            if !kind.eq_ignore_ascii_case("application/x-www-form-urlencoded") {
                return Err(format!("expected a form, not a body of type {kind:?}"));
            }
            let text = str::from_utf8(&request.body).map_err(|_| "the body is not UTF-8")?;
            form.read(text)?;
        }

        // The body's parameters come first and so take precedence, as with Go's `ParseForm` in Prometheus.
        form.read(&request.query)?;
        Ok(form)
    }

    /// Decodes only the query string, whatever the body is.
    pub fn of_query_string(request: &ApiRequest) -> Result<Self, String> {
        let mut form = Self::default();
        form.read(&request.query)?;
        Ok(form)
    }

    /// Returns the first value of a parameter, unless that is empty.
    pub fn optional(&self, name: &str) -> Option<&str> {
        let pair = self.pairs.iter().find(|pair| pair.0 == name)?;
        Some(pair.1.as_str()).filter(|value| !value.is_empty())
    }

    /// Returns all values of a parameter, in order.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.pairs.iter().filter(move |pair| pair.0 == name).map(|pair| pair.1.as_str())
    }

    /// Whether a parameter is there, with a value that is neither empty nor one of [`FLAG_OFF`].
    pub fn has_flag(&self, name: &str) -> bool {
        self.optional(name)
            .is_some_and(|value| !FLAG_OFF.iter().any(|off| value.eq_ignore_ascii_case(off)))
    }

    /// Returns the number of parameters, with repeated ones.
    pub fn count(&self) -> usize {
        self.pairs.len()
    }

    /// Returns a parameter's value, or an error that says that it is missing.
    pub fn required(&self, name: &str) -> Result<&str, ApiError> {
        self.optional(name).ok_or_else(|| {
            ApiError::BadRequest(format!("invalid parameter {name:?}: it is missing"))
        })
    }

    fn read(&mut self, text: &str) -> Result<(), String> {
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));

            // Errors reach the audit log. The value may be a password, and so may the name, after a stray `&`.
            let position = self.pairs.len() + 1;
            let decode =
                |text| form_decode(text).map_err(|why| format!("parameter {position}: {why}"));
            self.pairs.push((decode(name)?, decode(value)?));
            if PAIRS_MAX < self.pairs.len() {
                return Err(format!("more than {PAIRS_MAX} parameters"));
            }
        }
        Ok(())
    }
}

/// Decodes a name or value of a form, where `+` is a space.
fn form_decode(text: &str) -> Result<String, PercentError> {
    percent_decode(&text.replace('+', " "))
}

/// Decodes a part of a URL, where `%41` is an `A`.
pub fn percent_decode(text: &str) -> Result<String, PercentError> {
    // The library would keep a malformed escape as text, and Prometheus and Loki refuse it.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !text.split('%').skip(1).all(is_escape) {
        return Err(PercentError::MalformedEscape);
    }
    Ok(percent_decode_str(text).decode_utf8().map_err(|_| PercentError::NotUtf8)?.into_owned())
}

/// Why a text cannot be decoded. It never quotes the text, which may be a secret.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PercentError {
    #[error("invalid percent-encoding; write `%` as `%25`")]
    MalformedEscape,
    #[error("the encoded text is not UTF-8")]
    NotUtf8,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_decode() {
        let check = |query: &str, wanted: Result<&[(&str, &str)], &str>| {
            let request = ApiRequest { query: query.to_owned(), ..ApiRequest::default() };
            match (FormParams::of(&request), wanted) {
                (Ok(form), Ok(wanted)) => {
                    let got: Vec<_> =
                        form.pairs.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
                    assert_eq!(got, wanted);
                }
                (Err(why), Err(wanted)) => assert!(why.contains(wanted), "{why}"),
                (got, _) => panic!("{query}: {got:?}"),
            }
        };
        check("a=1&b=x+y%2Bz&&c", Ok(&[("a", "1"), ("b", "x y+z"), ("c", "")]));
        check("match[]=a&match%5B%5D=b", Ok(&[("match[]", "a"), ("match[]", "b")]));
        check("a=%4", Err("percent"));
        check("a=%zz", Err("percent"));
        check("a=%ff", Err("UTF-8"));
    }
}
