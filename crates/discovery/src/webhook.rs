//! Validates the URL of a webhook. The broker's HTTP client posts to it.

use std::fmt;

/// The parsed URL of a webhook.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct WebhookUrl<'a> {
    pub(crate) tls: bool,
    /// With its port, if it has one.
    pub(crate) host: &'a str,
    pub(crate) path: &'a str,
}

// The path of a webhook is often its secret.
impl fmt::Debug for WebhookUrl<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebhookUrl")
            .field("tls", &self.tls)
            .field("host", &self.host)
            .finish_non_exhaustive()
    }
}

impl<'a> WebhookUrl<'a> {
    /// Parses an `http://` or `https://` URL.
    ///
    /// # Errors
    /// The URL is invalid. The message gives the expected form.
    pub fn of(url: &'a str) -> Result<Self, String> {
        let (scheme, rest) = url.split_once("://").ok_or(EXPECTED_FORM)?;
        let tls = match scheme {
            "http" => false,
            "https" => true,
            _ => return Err(EXPECTED_FORM.to_owned()),
        };

        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        // User and password are sent in a header, and are not part of the host name.
        let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);

        // A '/' in a password ends the authority early. What is left must not be looked up as a host.
        let port = host.rsplit_once(':').map(|(_, port)| port);
        let has_valid_port =
            port.is_none_or(|port| port.ends_with(']') || port.parse::<u16>().is_ok());

        // A line break would inject another header.
        let is_one_word = !url.chars().any(|c| c.is_control() || c == ' ');
        if host.is_empty() || authority.contains(['?', '#']) || !has_valid_port || !is_one_word {
            return Err(EXPECTED_FORM.to_owned());
        }
        Ok(Self { tls, host, path: if path.is_empty() { "/" } else { path } })
    }
}

pub(crate) const EXPECTED_FORM: &str = "expected http://HOST:PORT/PATH or https://HOST:PORT/PATH";
