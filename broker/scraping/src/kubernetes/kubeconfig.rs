//! Translates the current context of a kubeconfig file into the HTTP settings of `prometheus.yml`, and `url`.

use crate::files;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::path::Path;
use strobe_config::yaml::{self, FileProblem, YamlNode};

pub(super) fn read(path: &Path) -> Result<Value, FileProblem> {
    let root = yaml::parse(&path.to_string_lossy(), &files::read(path)?)?;
    let context = named(&root, "context", root.required("current-context")?)?;
    let cluster = named(&root, "cluster", context.required("cluster")?)?;
    let user = context
        .field("user")
        .filter(|it| it.text() != Ok(""))
        .map(|name| named(&root, "user", name))
        .transpose()?;
    let field = |key: &str| {
        cluster.field(key).or_else(|| user?.field(key)).filter(|it| it.text() != Ok(""))
    };
    if let Some(node) = ["exec", "auth-provider", "as"].into_iter().find_map(field) {
        return Err(node.problem("credential plug-ins and impersonation are not supported; use a token or a client certificate"));
    }

    let skips_verifying =
        cluster.optional("insecure-skip-tls-verify", YamlNode::boolean)? == Some(true);
    let mut settings = json!({"url": cluster.required("server")?.text()?, "tls_config": {"insecure_skip_verify": skips_verifying}});
    for alternatives in FIELDS {
        let Some((node, [key, place])) =
            alternatives.iter().find_map(|it| Some((field(it[0])?, it)))
        else {
            continue;
        };
        let text = if key.ends_with("-data") { decode(node)? } else { node.string()? };
        *place.split('.').fold(&mut settings, |section, name| &mut section[name]) = text.into();
    }
    Ok(settings)
}

fn named<'a>(root: &'a YamlNode, kind: &str, name: &YamlNode) -> Result<&'a YamlNode, FileProblem> {
    let wanted = name.text()?;
    let item = root
        .list(&format!("{kind}s"))?
        .iter()
        .find(|it| it.field("name").is_some_and(|it| it.text() == Ok(wanted)));
    item.ok_or_else(|| name.problem(format!("there is no {kind} of this name")))?.required(kind)
}

fn decode(node: &YamlNode) -> Result<String, FileProblem> {
    let bytes = STANDARD.decode(node.text()?.replace(char::is_whitespace, "")).ok();
    bytes
        .and_then(|bytes| String::from_utf8(bytes).ok())
        .ok_or_else(|| node.problem("expected PEM in base64"))
}

/// Of each row, the first that is given counts.
const FIELDS: [&[[&str; 2]]; 8] = [
    &[
        ["certificate-authority-data", "tls_config.ca"],
        ["certificate-authority", "tls_config.ca_file"],
    ],
    &[
        ["client-certificate-data", "tls_config.cert"],
        ["client-certificate", "tls_config.cert_file"],
    ],
    &[["client-key-data", "tls_config.key"], ["client-key", "tls_config.key_file"]],
    &[["tls-server-name", "tls_config.server_name"]],
    &[["tokenFile", "bearer_token_file"], ["token", "bearer_token"]],
    &[["username", "basic_auth.username"]],
    &[["password", "basic_auth.password"]],
    &[["proxy-url", "proxy_url"]],
];
