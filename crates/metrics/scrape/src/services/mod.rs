//! Discovery in Docker, Consul and EC2: what to ask their APIs, and the targets in the answers, with Prometheus' labels.

pub mod consul;
pub mod docker;
pub mod ec2;
#[cfg(test)]
mod tests;
pub mod xml;

use crate::groups::TargetGroup;
use crate::kubernetes::labels::label_name;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::fmt;
use std::path::PathBuf;
use strobe_config::labels::LabelSet;
use strobe_wire::secret_url::SecretUrl;

#[derive(Clone, Debug)]
pub enum ServiceKind {
    Docker(docker::DockerDiscovery),
    Consul(Box<consul::ConsulDiscovery>),
    Ec2(Box<ec2::Ec2Discovery>),
}

/// Where an API is. It displays without secrets.
#[derive(Clone, Debug)]
pub struct ServerAddress {
    /// Without a slash at its end.
    pub url: SecretUrl,
    /// Takes the place of the URL's host.
    pub socket: Option<PathBuf>,
}

/// A text that no log shows.
#[derive(Clone)]
pub struct HiddenText(pub String);

#[derive(Clone, Debug)]
pub(crate) struct NamedFilter {
    pub name: String,
    pub values: Vec<String>,
}

/// The labels of one target, all with the prefix of its service. An empty value sets none.
#[derive(Clone)]
struct MetaLabels {
    prefix: &'static str,
    labels: LabelSet,
}

impl ServiceKind {
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Docker(_) => "Docker",
            Self::Consul(_) => "Consul",
            Self::Ec2(_) => "EC2",
        }
    }
}

impl ServerAddress {
    pub(crate) fn of_url(url: &str) -> Self {
        Self { url: SecretUrl::new(url.trim_end_matches('/')), socket: None }
    }

    pub(crate) fn of_socket(path: &str) -> Self {
        Self { socket: Some(path.into()), ..Self::of_url("http://127.0.0.1") }
    }

    pub(crate) fn append(&mut self, path: &str) {
        let url = format!("{}/{}", self.url.reveal(), path.trim_matches('/'));
        self.url = SecretUrl::new(url.trim_end_matches('/'));
    }
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.socket {
            Some(path) => path.display().fmt(out),
            None => self.url.fmt(out),
        }
    }
}

impl fmt::Debug for HiddenText {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("<secret>")
    }
}

impl MetaLabels {
    fn new(prefix: &'static str) -> Self {
        Self { prefix, labels: LabelSet::default() }
    }

    fn set(&mut self, name: &str, value: &str) {
        self.labels.set(&[self.prefix, name].concat(), value);
    }

    /// Sets a label for each entry of a JSON object.
    fn set_all(&mut self, start: &str, object: &Value) {
        for (key, value) in object.as_object().into_iter().flatten() {
            self.set(&[start, &label_name(key)].concat(), text(value));
        }
    }

    fn at(self, address: String) -> TargetGroup {
        TargetGroup { addresses: vec![address], labels: self.labels, ..TargetGroup::default() }
    }
}

/// Writes the body of a form, or a query.
#[must_use]
pub fn encode_pairs<N: AsRef<str>, V: AsRef<str>>(pairs: &[(N, V)]) -> String {
    let pair =
        |(name, value): &(N, V)| format!("{}={}", escape(name.as_ref()), escape(value.as_ref()));
    Vec::from_iter(pairs.iter().map(pair)).join("&")
}

fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn with_port(host: &str, port: i64) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Anything else would remove all targets, so it has to be an error.
fn check_list(value: &Value) -> Result<&[Value], String> {
    if value.is_array() || value.is_null() {
        return Ok(items(value));
    }
    Err("the response is not a list".to_owned())
}
