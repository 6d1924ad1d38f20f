//! Joins the objects of a role with the pods, services, nodes and namespaces that they refer to.

use super::config::{KubeDiscovery, ObjectKind, ObjectSelector};
use super::labels::PackedLabels;
use super::object::{KubeObject, OBJECT_TARGETS_MAX, ObjectTarget};
use crate::groups::TargetGroup;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_config::labels::LabelSet;

/// All objects of one source, by kind and key.
#[derive(Debug, Default)]
pub struct ObjectIndex(pub BTreeMap<ObjectKind, BTreeMap<Box<str>, Arc<KubeObject>>>);

impl ObjectIndex {
    /// Calls `visit` with a group for each target. Returns false if there are too many, and some were left out.
    pub fn visit_groups(&self, config: &KubeDiscovery, visit: &mut dyn FnMut(TargetGroup)) -> bool {
        let selects_nodes = config
            .watched
            .get(&ObjectKind::Node)
            .is_some_and(|it| config.is_third || *it != ObjectSelector::default());
        let mut count = 0;
        let mut is_whole = true;

        let objects = self.0.get(&config.role).into_iter().flatten();
        for (key, object) in
            objects.filter(|(_, object)| !(config.is_third && self.is_second_family(object)))
        {
            let (namespace, name) = key.split_once('/').unwrap_or_default();
            let labels = LabelSet::from_iter(
                (config.role == ObjectKind::Node).then_some(("instance", name)),
            );
            let related = [
                self.get(ObjectKind::Namespace, &format!("/{namespace}")),
                self.get(ObjectKind::Service, &object.service),
                Some(object),
            ];
            let mut emit = |target: &ObjectTarget,
                            behind: [Option<&KubeObject>; 2],
                            container: Option<&ObjectTarget>| {
                let inherited = behind
                    .into_iter()
                    .chain(related)
                    .flatten()
                    .flat_map(|it| [&it.labels, &it.details]);
                let shared =
                    inherited.chain(own_labels(config, target, container)).cloned().collect();
                count += 1;
                visit(TargetGroup {
                    addresses: vec![target.address.to_string()],
                    labels: labels.clone(),
                    shared,
                });
            };

            let mut served_ports: BTreeMap<&str, BTreeSet<Option<u64>>> = BTreeMap::new();
            for target in &object.targets {
                let node = self.get(ObjectKind::Node, &target.node);
                if let Some(pod) = self.get(ObjectKind::Pod, &target.pod) {
                    served_ports.entry(&target.pod).or_default().insert(target.port);
                    emit(
                        target,
                        [node, Some(pod)],
                        container_ports(pod, config).rfind(|it| it.port == target.port),
                    );
                } else if config.role != ObjectKind::Pod
                    || !target.address.is_empty() && (node.is_some() || !selects_nodes)
                {
                    emit(target, [node, None], None);
                }
            }

            // The other ports of an endpoint's pod are targets too.
            for (key, served) in served_ports {
                let pod = self.get(ObjectKind::Pod, key);
                let others = pod
                    .into_iter()
                    .flat_map(|pod| container_ports(pod, config))
                    .filter(|it| !served.contains(&it.port) && !it.address.is_empty());
                others.for_each(|target| emit(target, [None, pod], None));
            }

            is_whole &= object.targets.len() < OBJECT_TARGETS_MAX;
            if count > TARGETS_MAX {
                return false;
            }
        }
        is_whole
    }

    /// A dual-stack service has each pod in a slice of either family.
    fn is_second_family(&self, slice: &KubeObject) -> bool {
        let service =
            self.get(ObjectKind::Service, &slice.service).filter(|it| !it.ip_family.is_empty());
        !slice.ip_family.is_empty()
            && service.is_some_and(|service| service.ip_family != slice.ip_family)
    }

    fn get(&self, kind: ObjectKind, key: &str) -> Option<&KubeObject> {
        self.0.get(&kind)?.get(key).map(Arc::as_ref)
    }
}

/// Returns the labels of a target, and of the container's port that is behind it.
fn own_labels<'t>(
    config: &KubeDiscovery,
    target: &'t ObjectTarget,
    container: Option<&'t ObjectTarget>,
) -> impl Iterator<Item = &'t PackedLabels> {
    let own = std::iter::once(target).chain(container);
    let later = own.clone().filter(|_| config.is_third).map(|it| &it.later_labels);
    let of_pod_role = (config.role == ObjectKind::Pod).then_some(&target.own_labels);
    own.map(|it| &it.labels).chain(later).chain(of_pod_role)
}

fn container_ports<'p>(
    pod: &'p KubeObject,
    config: &KubeDiscovery,
) -> impl DoubleEndedIterator<Item = &'p ObjectTarget> {
    pod.targets.iter().filter(|it| it.port.is_some() && (config.is_third || !it.is_init_container))
}

/// Before relabeling.
const TARGETS_MAX: usize = 500_000;
