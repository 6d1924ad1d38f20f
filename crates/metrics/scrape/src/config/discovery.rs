//! The `static_configs` and `*_sd_configs` of a job or of Alertmanagers.

use super::fields::{duration_ms, folder_of, patterns};
use super::printer::{Secrets, print_item};
use super::{keys, services};
use crate::dialect::ScrapeDialect;
use crate::groups::TargetGroup;
use crate::kubernetes::config::KubeDiscovery;
use crate::services::ServiceKind;
use std::sync::Arc;
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml::{FileProblem, YamlNode};
use strobe_wire::secret_url::SecretUrl;

/// One source of targets.
#[derive(Clone, Debug)]
pub struct DiscoveryConfig {
    /// The same for sources that are written the same, so that jobs share them and a reload keeps them.
    pub digest: u64,
    pub refresh_ms: i64,
    pub kind: DiscoveryKind,
    pub dialect: ScrapeDialect,
}

#[derive(Clone, Debug)]
pub enum DiscoveryKind {
    Static(Vec<Arc<TargetGroup>>),
    Files(Vec<String>),
    Dns { names: Vec<String>, record_type: String, port: u16 },
    Http { url: SecretUrl, http: HttpSettings },
    Kubernetes(KubeDiscovery),
    Service { kind: ServiceKind, http: HttpSettings },
}

impl DiscoveryKind {
    /// The sources of two services can be written the same, such as `{}`.
    fn service_name(&self) -> Option<&'static str> {
        if let Self::Service { kind, .. } = self { Some(kind.name()) } else { None }
    }
}

impl DiscoveryConfig {
    pub(super) fn read_all(
        file: &str,
        parent: &YamlNode,
        dialect: ScrapeDialect,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Vec<Self>, FileProblem> {
        let mut all = Vec::new();
        let mut add = |node: &YamlNode, default_ms: i64, kind: DiscoveryKind| {
            let digest = xxhash_rust::xxh3::xxh3_64_with_seed(
                format!("{}{file}{:?}", print_item(node, Secrets::Shown), kind.service_name())
                    .as_bytes(),
                dialect as u64,
            );
            duration_ms(node, "refresh_interval").map(|ms| {
                all.push(Self { digest, refresh_ms: ms.unwrap_or(default_ms), kind, dialect });
            })
        };
        if let Some(node) = parent.field("static_configs") {
            let groups = node.items()?.iter().map(|group| read_static(parent, group, dialect));
            add(node, i64::MAX, DiscoveryKind::Static(groups.collect::<Result<_, _>>()?))?;
        }
        for node in parent.list("file_sd_configs")? {
            add(node, 300_000, read_files(file, node)?)?;
        }
        for node in parent.list("dns_sd_configs")? {
            add(node, 30_000, read_dns(node)?)?;
        }
        for node in parent.list("http_sd_configs")? {
            keys::HTTP_DISCOVERY.check(node, warnings)?;
            let url = node.required("url")?;
            if !matches!(url.text()?.split_once("://"), Some(("http" | "https", rest)) if !rest.is_empty())
            {
                return Err(url.problem("`url` must begin with http:// or https://"));
            }
            let http = HttpSettings::read(node, folder_of(file), warnings)?;
            add(node, 60_000, DiscoveryKind::Http { url: SecretUrl::new(url.text()?), http })?;
        }
        for node in parent.list("kubernetes_sd_configs")? {
            keys::KUBERNETES.check(node, warnings)?;
            add(
                node,
                i64::MAX,
                DiscoveryKind::Kubernetes(KubeDiscovery {
                    is_third: dialect.is_third(),
                    ..KubeDiscovery::read(node, folder_of(file), warnings)?
                }),
            )?;
        }

        // Alertmanagers are replicated to brokers that may not have the same sockets and credentials.
        for reader in services::READERS.iter().filter(|_| parent.field("job_name").is_some()) {
            for node in parent.list(reader.key)? {
                reader.keys.check(node, warnings)?;
                let http = HttpSettings::read(node, folder_of(file), warnings)?;
                add(
                    node,
                    reader.refresh_ms,
                    DiscoveryKind::Service { kind: (reader.read)(node)?, http },
                )?;
            }
        }
        Ok(all)
    }
}

fn read_static(
    parent: &YamlNode,
    group: &YamlNode,
    dialect: ScrapeDialect,
) -> Result<Arc<TargetGroup>, FileProblem> {
    // Relabeling may turn a URL into a parameter, as for the blackbox exporter.
    if parent.list("relabel_configs")?.is_empty()
        && let Some(url) =
            group.list("targets")?.iter().find(|it| it.text().is_ok_and(|text| text.contains('/')))
    {
        return Err(url.problem(
            "a target is HOST:PORT; use `scheme` and `metrics_path` for the rest of a URL",
        ));
    }
    TargetGroup::read(group, dialect).map(Arc::new)
}

fn read_files(file: &str, node: &YamlNode) -> Result<DiscoveryKind, FileProblem> {
    node.check_keys("`file_sd_configs`", &["files", "refresh_interval"])?;
    for item in node.required("files")?.items()? {
        if !matches!(
            item.text()?.to_ascii_lowercase().rsplit_once('.'),
            Some((_, "json" | "yml" | "yaml"))
        ) {
            return Err(item.problem("the name must end in .json, .yml or .yaml"));
        }
    }
    patterns(file, node, "files").map(DiscoveryKind::Files)
}

fn read_dns(node: &YamlNode) -> Result<DiscoveryKind, FileProblem> {
    node.check_keys("`dns_sd_configs`", &["names", "type", "port", "refresh_interval"])?;
    let record_type = node.optional("type", YamlNode::text)?.unwrap_or("SRV").to_ascii_uppercase();
    let port = match record_type.as_str() {
        "SRV" => 0,
        "A" | "AAAA" | "MX" | "NS" => {
            let port = node.required("port")?;
            u16::try_from(port.integer()?)
                .ok()
                .filter(|port| *port > 0)
                .ok_or_else(|| port.problem("expected a port from 1 to 65535"))?
        }
        _ => return Err(node.required("type")?.problem("`type` must be SRV, A, AAAA, MX or NS")),
    };
    Ok(DiscoveryKind::Dns { names: node.required("names")?.texts()?, record_type, port })
}
