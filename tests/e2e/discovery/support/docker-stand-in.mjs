// A stand-in for Docker's API, written from its documentation. Podman 4.3 omits `HostConfig` from its list of
// containers, so only this covers the network modes `host` and `container:`.

import { jsonReply, SECRET, startStandIn } from "./scrapers.mjs";

export const DOCKER_TOKEN = `${SECRET}-docker`;

const NETWORKS = [
  { Id: "id-bridge", Name: "bridge", Scope: "local", Internal: false, Ingress: false, Labels: null },
  { Id: "id-host", Name: "host", Scope: "local", Internal: false, Ingress: false, Labels: {} },
  { Id: "id-mesh", Name: "mesh", Scope: "swarm", Internal: true, Ingress: true, Labels: { "com.example/tier": "1" } },
];
const PORTS = [
  { IP: "0.0.0.0", PrivatePort: 80, PublicPort: 8080, Type: "tcp" },
  { IP: "::", PrivatePort: 80, PublicPort: 8080, Type: "tcp" },
  { PrivatePort: 9100, Type: "tcp" },
  { PrivatePort: 53, Type: "udp" },
];
const CONTAINERS = [
  container("web", "mesh", { mesh: "10.0.1.2", bridge: "172.17.0.2" }, { Ports: PORTS, Names: ["/web", "/a/link"] }),
  container("on-host", "host", { host: "" }),
  container("offline", "none", { none: "" }),
  container("sidecar", "container:id-web", {}),
  container("sidecar-of-sidecar", "container:id-sidecar", {}),
  container("sidecar-on-host", "container:id-on-host", {}),
  container("orphan", "container:id-gone", {}),
  container("nameless", "bridge", { bridge: "172.17.0.3" }, { Names: [] }),
];

/** Like Docker 29, it refuses API versions before 1.44. */
export const startDockerStandIn = () =>
  startStandIn(({ url, headers }) => {
    if (headers.authorization !== `Bearer ${DOCKER_TOKEN}`) return { status: 401 };
    if (url.pathname === "/_ping") return { headers: { "api-version": "1.52" }, body: "OK" };

    const [, minorVersion = 52, path] = url.pathname.match(/^(?:\/v1\.(\d+))?(.*)$/);
    if (minorVersion < 44 || minorVersion > 52) return { status: 400, body: "unsupported client version" };
    if (path === "/containers/json") return jsonReply(CONTAINERS);
    if (path === "/networks") return jsonReply(NETWORKS);
    return { status: 404 };
  });

function container(name, mode, addressByNetwork, fields) {
  const networks = Object.entries(addressByNetwork).map(([network, address]) => [
    network,
    { NetworkID: `id-${network}`, IPAddress: address },
  ]);
  return {
    Id: `id-${name}`,
    Names: [`/${name}`],
    Labels: { "größe.eu": name },
    Ports: null,
    HostConfig: { NetworkMode: mode },
    NetworkSettings: { Networks: Object.fromEntries(networks) },
    ...fields,
  };
}
