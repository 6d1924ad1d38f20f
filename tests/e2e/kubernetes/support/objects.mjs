// Builders of Kubernetes objects. An id is NAME or NAMESPACE/NAME.

/** The image that ./build-images makes for the pods of a real node. */
export const BUSYBOX = "localhost/busybox:test";

export function object(kind, id, { labels, annotations, ownerReferences, ...fields } = {}) {
  const [name, namespace] = id.split("/").reverse();
  const metadata = { name, namespace, labels, annotations, ownerReferences };
  return { apiVersion: API_VERSIONS[kind] ?? "v1", kind, metadata, ...fields };
}

/** `addresses` lists pairs of a type and an address. */
export function node(name, addresses, fields) {
  const status = {
    addresses: addresses.map(([type, address]) => ({ type, address })),
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
  };
  return object("Node", name, { status, ...fields });
}

/** A pod that is running and ready, or pending if it has no address. */
export function pod(id, ip, { spec, status, ...metadata } = {}) {
  return object("Pod", id, {
    ...metadata,
    spec: { nodeName: "node-1", containers: [container("app", { name: "http", containerPort: 8080 })], ...spec },
    status: ip ? { ...runningAt(ip), ...status } : undefined,
  });
}

export function runningAt(ip) {
  const conditions = [{ type: "Ready", status: "True" }];
  return { phase: "Running", podIP: ip, podIPs: [{ ip }], hostIP: "10.1.0.1", conditions };
}

export function container(name, ...ports) {
  return { name, image: `images.test/${name}:1.2`, ports };
}

const API_VERSIONS = {
  CustomResourceDefinition: "apiextensions.k8s.io/v1",
  EndpointSlice: "discovery.k8s.io/v1",
  Ingress: "networking.k8s.io/v1",
  Job: "batch/v1",
  PodMonitor: "monitoring.coreos.com/v1",
  PrometheusRule: "monitoring.coreos.com/v1",
  ServiceMonitor: "monitoring.coreos.com/v1",
  StorageClass: "storage.k8s.io/v1",
};
