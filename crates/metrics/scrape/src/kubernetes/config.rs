//! An item of `kubernetes_sd_configs`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml::{FileProblem, YamlNode};
use strobe_wire::secret_url::SecretUrl;

#[derive(Clone, Debug)]
pub struct KubeDiscovery {
    pub server: ApiServer,
    pub role: ObjectKind,
    /// Without any, and without the pod's own, all are watched.
    pub namespaces: BTreeSet<String>,
    pub has_own_namespace: bool,
    /// The role's kind, and those that add labels to it.
    pub watched: BTreeMap<ObjectKind, ObjectSelector>,
    /// Whether its targets are those of Prometheus 3.
    pub is_third: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ApiServer {
    /// That of the pod in which this runs.
    InCluster,
    Kubeconfig(PathBuf),
    Given {
        url: SecretUrl,
        http: HttpSettings,
    },
}

/// The API server parses both.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ObjectSelector {
    pub label: String,
    pub field: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ObjectKind {
    Pod,
    Service,
    Endpoints,
    EndpointSlice,
    Node,
    Ingress,
    Namespace,
}

impl ObjectKind {
    pub const ROLES: [Self; 6] =
        [Self::Pod, Self::Service, Self::Endpoints, Self::EndpointSlice, Self::Node, Self::Ingress];

    /// Returns its name as a role, and in labels.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.names()[0]
    }

    /// Returns where its objects are listed.
    #[must_use]
    pub fn path(self, namespace: Option<&str>) -> String {
        let [_, group, plural] = self.names();
        match namespace.filter(|_| !matches!(self, Self::Node | Self::Namespace)) {
            Some(namespace) => format!("{group}/namespaces/{namespace}/{plural}"),
            None => format!("{group}/{plural}"),
        }
    }

    fn names(self) -> [&'static str; 3] {
        match self {
            Self::Pod => ["pod", "/api/v1", "pods"],
            Self::Service => ["service", "/api/v1", "services"],
            Self::Endpoints => ["endpoints", "/api/v1", "endpoints"],
            Self::EndpointSlice => ["endpointslice", "/apis/discovery.k8s.io/v1", "endpointslices"],
            Self::Node => ["node", "/api/v1", "nodes"],
            Self::Ingress => ["ingress", "/apis/networking.k8s.io/v1", "ingresses"],
            Self::Namespace => ["namespace", "/api/v1", "namespaces"],
        }
    }

    fn read_role(parent: &YamlNode) -> Result<Self, FileProblem> {
        let node = parent.required("role")?;
        let role = Self::ROLES.into_iter().find(|it| node.text() == Ok(it.name()));
        role.ok_or_else(|| {
            node.problem(format!(
                "`role` must be one of {}",
                Self::ROLES.map(Self::name).join(", ")
            ))
        })
    }
}

impl KubeDiscovery {
    pub(crate) fn read(
        node: &YamlNode,
        folder: &Path,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        let role = ObjectKind::read_role(node)?;
        let mut this = Self {
            server: ApiServer::read(node, folder, warnings)?,
            role,
            namespaces: BTreeSet::new(),
            has_own_namespace: false,
            is_third: false,
            watched: [(role, ObjectSelector::default())].into(),
        };
        if matches!(role, ObjectKind::Endpoints | ObjectKind::EndpointSlice) {
            this.watched.extend(
                [ObjectKind::Pod, ObjectKind::Service]
                    .map(|kind| (kind, ObjectSelector::default())),
            );
        }
        node.optional("namespaces", |it| this.read_namespaces(it))?;
        node.optional("attach_metadata", |it| this.read_attachments(it, warnings))?;

        let mut selected = BTreeSet::new();
        for item in node.list("selectors")? {
            item.check_keys("a selector", &["role", "label", "field"])?;
            let kind = ObjectKind::read_role(item)?;
            let selector = this.watched.get_mut(&kind).filter(|_| selected.insert(kind));
            let text = |key| item.optional(key, YamlNode::string).map(Option::unwrap_or_default);
            *selector.ok_or_else(|| {
                item.problem(format!(
                    "this selector is a duplicate, or does not apply to the role {}",
                    role.name()
                ))
            })? = ObjectSelector { label: text("label")?, field: text("field")? };
        }
        Ok(this)
    }

    fn read_namespaces(&mut self, node: &YamlNode) -> Result<(), FileProblem> {
        node.check_keys("`namespaces`", &["names", "own_namespace"])?;
        self.namespaces.extend(node.optional("names", YamlNode::texts)?.unwrap_or_default());
        self.has_own_namespace = node.optional("own_namespace", YamlNode::boolean)? == Some(true);
        if self.has_own_namespace && self.server != ApiServer::InCluster {
            return Err(node
                .problem("`own_namespace` cannot be used with `api_server` or `kubeconfig_file`"));
        }

        // In Kubernetes' clients, the empty name means all.
        if self.namespaces.contains("") {
            self.namespaces.clear();
            self.has_own_namespace = false;
        }
        Ok(())
    }

    fn read_attachments(
        &mut self,
        node: &YamlNode,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<(), FileProblem> {
        node.check_keys(
            "`attach_metadata`",
            &["node", "namespace", "deployment", "job", "cronjob"],
        )?;
        for entry in node.entries()? {
            match entry.name() {
                _ if entry.value.is_null() || !entry.value.boolean()? => {}
                "node" if self.watched.contains_key(&ObjectKind::Pod) => {
                    _ = self.watched.entry(ObjectKind::Node).or_default();
                }
                "namespace" if self.role != ObjectKind::Node => {
                    _ = self.watched.entry(ObjectKind::Namespace).or_default();
                }
                "node" | "namespace" => {}
                name => warnings.push(
                    entry.key.problem(format!("`{name}` is not supported: its label is missing")),
                ),
            }
        }
        Ok(())
    }
}

impl ApiServer {
    fn read(
        node: &YamlNode,
        folder: &Path,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        // Generated files spell out empty values and defaults.
        let text =
            |key| node.optional(key, YamlNode::text).map(|it| it.filter(|text| !text.is_empty()));
        let is_set = |key: &&str| {
            !matches!(*key, "follow_redirects" | "enable_http2")
                && node.field(key).is_some_and(has_value)
        };
        match (
            text("api_server")?,
            text("kubeconfig_file")?,
            HttpSettings::keys().into_iter().find(is_set),
        ) {
            (Some(_), Some(_), _) => {
                Err(node.problem("`api_server` and `kubeconfig_file` exclude each other"))
            }
            (Some(url), None, _) => {
                let scheme = if url.contains("://") { "" } else { "http://" };
                Ok(Self::Given {
                    url: SecretUrl::new(format!("{scheme}{url}")),
                    http: HttpSettings::read(node, folder, warnings)?,
                })
            }
            (None, _, Some(key)) => Err(node.problem(format!("`{key}` requires `api_server`"))),
            (None, file, None) => {
                Ok(file.map_or(Self::InCluster, |file| Self::Kubeconfig(folder.join(file))))
            }
        }
    }
}

fn has_value(node: &YamlNode) -> bool {
    node.entries().map_or_else(
        |_| !matches!(node.text(), Ok("" | "false")),
        |all| all.iter().any(|it| has_value(&it.value)),
    )
}
