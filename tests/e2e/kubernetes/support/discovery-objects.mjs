// The objects on which discovery is compared. Their addresses have no route in the test's network.
import { container, node, object, pod } from "./objects.mjs";

const metadata = {
  labels: { app: "web", "app.kubernetes.io/name": "shop-web", empty: "" },
  annotations: { "example.test/note": 'Grüße, "quoted"\nsecond line', "9-lives": "yes" },
};
const http = { name: "http", port: 8080, appProtocol: "http" };
const dns = { name: "dns", port: 53, protocol: "UDP" };
const podRef = (name) => ({ kind: "Pod", namespace: "shop", name });
const nodeRef = { kind: "Node", name: "node-2" };
const owner = (kind, name, controller) => ({ apiVersion: "apps/v1", kind, name, uid: name, controller });
const started = (name) => ({ name, containerID: `containerd://${name}-id` });

const namespaces = [object("Namespace", "shop", { labels: { team: "sales" } }), object("Namespace", "batch")];

const nodes = [
  node(
    "node-1",
    [
      ["Hostname", "node-1"],
      ["ExternalIP", "192.0.2.1"],
      ["InternalIP", "10.1.0.1"],
      ["InternalIP", "10.1.1.1"],
    ],
    { ...metadata, spec: { providerID: "test://zone-a/1" } },
  ),
  node("node-2", [["InternalIP", "fd00:1::2"]], { labels: { zone: "b" } }),
  node("external", [
    ["ExternalDNS", "external.test"],
    ["ExternalIP", "192.0.2.3"],
  ]),
  node("named", [["Hostname", "named.test"]]),
  node("no-address", []),
];

const pods = [
  pod("shop/web", "10.2.0.1", {
    ...metadata,
    ownerReferences: [owner("Deployment", "other", false), owner("ReplicaSet", "web-5d", true)],
    spec: {
      initContainers: [container("migrate"), container("proxy", { containerPort: 15000 })],
      containers: [
        container("app", { name: "http", containerPort: 8080 }, { containerPort: 8125, protocol: "UDP" }),
        container("no-ports"),
      ],
    },
    status: { containerStatuses: [started("app")], initContainerStatuses: [started("migrate")] },
  }),
  pod("shop/not-ready", "10.2.0.2", { status: { conditions: [{ type: "Ready", status: "False" }] } }),
  pod("shop/ipv6", "fd00:2::3", {
    spec: { nodeName: "node-2", containers: [container("app", { containerPort: 8080 }), container("no-ports")] },
  }),
  pod("shop/no-ip", null),
  pod("shop/unknown-node", "10.2.0.4", { spec: { nodeName: "gone" } }),
  pod("shop/finished", "10.2.0.5", { status: { phase: "Succeeded", conditions: [] } }),
  pod("shop/canary", "10.2.0.6", metadata),
  // More than one page of a list.
  ...Array.from({ length: 120 }, (_, index) => pod(`batch/worker-${index}`, `10.2.1.${index + 1}`)),
];

const services = [
  object("Service", "shop/web", { ...metadata, spec: { ports: [http, dns] } }),
  object("Service", "shop/headless", { spec: { clusterIP: "None", ports: [{ port: 80 }] } }),
  object("Service", "shop/no-ports", { spec: { clusterIP: "None" } }),
  object("Service", "shop/external", { spec: { type: "ExternalName", externalName: "db.test", ports: [http] } }),
  object("Service", "shop/public", { spec: { type: "LoadBalancer", loadBalancerIP: "192.0.2.9", ports: [http] } }),
  object("Service", "batch/queue", { spec: { type: "NodePort", ports: [http] } }),
];

const endpoints = [
  object("Endpoints", "shop/web", {
    ...metadata,
    subsets: [
      {
        addresses: [
          { ip: "10.2.0.1", hostname: "web", nodeName: "node-1", targetRef: podRef("web") },
          { ip: "fd00:2::3", targetRef: podRef("ipv6") },
          { ip: "10.2.0.99", targetRef: podRef("gone") },
        ],
        notReadyAddresses: [{ ip: "10.2.0.2", nodeName: "node-1", targetRef: podRef("not-ready") }],
        ports: [http, dns],
      },
      { addresses: [{ ip: "10.1.0.2", targetRef: nodeRef }], ports: [{ port: 10250 }] },
    ],
  }),
  object("Endpoints", "batch/no-service", { subsets: [{ addresses: [{ ip: "10.3.0.1" }], ports: [http] }] }),
  object("Endpoints", "shop/headless"),
];

const slices = [
  object("EndpointSlice", "shop/web-v4", {
    ...metadata,
    labels: { app: "web", "kubernetes.io/service-name": "web" },
    addressType: "IPv4",
    ports: [http, dns],
    endpoints: [
      {
        addresses: ["10.2.0.1", "10.2.0.101"],
        conditions: { ready: true },
        hostname: "web",
        nodeName: "node-1",
        zone: "a",
        targetRef: podRef("web"),
      },
      {
        addresses: ["10.2.0.2"],
        conditions: { ready: false, serving: true, terminating: true },
        targetRef: podRef("not-ready"),
      },
      { addresses: ["10.2.0.99"], targetRef: podRef("gone") },
      { addresses: ["10.1.0.2"], targetRef: nodeRef },
    ],
  }),
  object("EndpointSlice", "shop/web-v6", {
    labels: { "kubernetes.io/service-name": "web" },
    addressType: "IPv6",
    ports: [{ port: 8080 }],
    endpoints: [{ addresses: ["fd00:2::3"], targetRef: podRef("ipv6") }],
  }),
  object("EndpointSlice", "batch/no-service", {
    addressType: "FQDN",
    ports: [{ name: "any" }],
    endpoints: [{ addresses: ["db.example.test"] }],
  }),
  object("EndpointSlice", "shop/empty", { addressType: "IPv4" }),
];

const backend = { service: { name: "web", port: { number: 8080 } } };
const paths = (...list) => ({ paths: list.map((path) => ({ path, pathType: "ImplementationSpecific", backend })) });
const ingresses = [
  object("Ingress", "shop/web", {
    ...metadata,
    spec: {
      ingressClassName: "edge",
      tls: [{ hosts: ["exact.test"] }, { hosts: ["*.shop.test"] }],
      rules: [
        { host: "exact.test", http: paths("/api", "") },
        { host: "www.shop.test", http: paths("/") },
        { host: "too.deep.shop.test" },
        { host: "shop.test" },
        { http: paths("/no-host") },
      ],
    },
  }),
  object("Ingress", "batch/queue", { spec: { rules: [{ host: "queue.test" }] } }),
  object("Ingress", "shop/no-rules", { spec: { defaultBackend: backend } }),
];

export const OBJECTS = [namespaces, nodes, pods, services, endpoints, slices, ingresses].flat();

/** One new object for each role. */
export function objectsNamed(name, ip) {
  const id = `shop/${name}`;
  return [
    node(name, [["InternalIP", ip]]),
    pod(id, ip),
    object("Service", id, { spec: { ports: [http] } }),
    object("Endpoints", id, { subsets: [{ addresses: [{ ip }], ports: [http] }] }),
    object("EndpointSlice", id, { addressType: "IPv4", ports: [http], endpoints: [{ addresses: [ip] }] }),
    object("Ingress", id, { spec: { rules: [{ host: `${name}.test` }] } }),
  ];
}
