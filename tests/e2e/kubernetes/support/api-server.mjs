// A real kube-apiserver with etcd. Without ./node.mjs no controller runs, so a test writes each object's status itself.
import { readFileSync } from "node:fs";
import { Agent } from "node:https";
import { Daemon, eventually, request, run, WORK, write } from "./system.mjs";

/** The address of the node and of the API server, on the bridge that pods are attached to. */
export const NODE_IP = "10.77.0.1";
export const API_URL = `https://${NODE_IP}:6443`;
export const SERVICE_RANGE = "10.96.0.0/24";
export const ADMIN_TOKEN = "test-administrator";
export const IN_CLUSTER_ENV = { KUBERNETES_SERVICE_HOST: NODE_IP, KUBERNETES_SERVICE_PORT: "6443" };
export const ACCOUNT_DIR = "/var/run/secrets/kubernetes.io/serviceaccount";
export const KUBECONFIG = `${WORK}/.kube/config`;

export class ApiServer {
  static async create({ hasNode = false } = {}) {
    run("sh", "-ec", NETWORK_AND_KEYS);
    write(`${WORK}/tokens.csv`, `${ADMIN_TOKEN},admin,admin,system:masters\n`);
    new Daemon("etcd", ["etcd", "--data-dir=etcd"]);

    const api = new ApiServer();
    api.flags = [...FLAGS, ...(hasNode ? WITH_NODE : WITHOUT_NODE)];
    await api.start();
    writeKubeconfig();
    return api;
  }

  ca = readFileSync(`${WORK}/ca.crt`, "utf8");

  async start(port = 6443) {
    this.url = `https://${NODE_IP}:${port}`;
    this.agent = new Agent({ ca: this.ca, keepAlive: true });
    this.daemon = new Daemon("kube-apiserver", ["kube-apiserver", `--secure-port=${port}`, ...this.flags]);
    await eventually(() => this.call("GET", "/readyz"), 180);
  }

  async stop() {
    await this.daemon.kill();
  }

  /** Creates the object with its status, and returns it as stored. */
  async add(object) {
    const created = (await this.call("POST", collectionPath(object), object)).json();
    return object.status ? this.patch(object, { status: object.status }) : created;
  }

  async patch(object, changes) {
    const path = `${collectionPath(object)}/${object.metadata.name}${changes.status ? "/status" : ""}`;
    return (await this.call("PATCH", path, changes)).json();
  }

  async remove(object) {
    await this.call("DELETE", `${collectionPath(object)}/${object.metadata.name}?gracePeriodSeconds=0`);
  }

  call(method, path, body, token = ADMIN_TOKEN) {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const headers = { authorization: `Bearer ${token}`, "content-type": type };
    return request(this.url + path, { method, headers, agent: this.agent, body: JSON.stringify(body) });
  }
}

function collectionPath({ apiVersion, kind, metadata }) {
  const plural = kind === "Endpoints" ? "endpoints" : kind.toLowerCase() + (kind.endsWith("s") ? "es" : "s");
  const scope = metadata.namespace ? `/namespaces/${metadata.namespace}` : "";
  return `/${apiVersion === "v1" ? "api" : "apis"}/${apiVersion}${scope}/${plural}`;
}

/** kubectl writes it, with an embedded client certificate, so that it looks like a user's. */
function writeKubeconfig() {
  const config = (...args) => run("kubectl", "config", ...args);
  config("set-cluster", "test", `--server=${API_URL}`, "--certificate-authority=ca.crt", "--embed-certs");
  config("set-credentials", "admin", "--client-certificate=admin.crt", "--client-key=admin.key", "--embed-certs");
  config("set-context", "test", "--cluster=test", "--user=admin");
  config("use-context", "test");
}

// Without an address of its own, a bridge changes its MAC address as pods come and go.
const NETWORK_AND_KEYS = `
  ip link add name pods address 02:00:00:00:00:01 type bridge
  ip address add ${NODE_IP}/24 dev pods
  ip link set pods up

  issue() { name=$1; shift; openssl req -x509 -newkey rsa:2048 -nodes -keyout $name.key -out $name.crt "$@"; }
  leaf="-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE"
  issue ca -subj /CN=kubernetes
  issue node $leaf -subj /CN=node -addext subjectAltName=IP:${NODE_IP},IP:10.96.0.1,DNS:kubernetes
  issue admin $leaf -subj /CN=admin/O=system:masters
  openssl genrsa -out accounts.key 2048
`;

const FLAGS = [
  "--etcd-servers=http://127.0.0.1:2379",
  `--bind-address=${NODE_IP}`,
  `--advertise-address=${NODE_IP}`,
  "--tls-cert-file=node.crt",
  "--tls-private-key-file=node.key",
  "--client-ca-file=ca.crt",
  "--token-auth-file=tokens.csv",
  "--authorization-mode=RBAC",
  `--service-cluster-ip-range=${SERVICE_RANGE}`,
  "--service-account-key-file=accounts.key",
  "--service-account-signing-key-file=accounts.key",
  `--service-account-issuer=${API_URL}`,
];
const WITHOUT_NODE = ["--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount"];
/** For `kubectl exec` and `kubectl logs`. */
const WITH_NODE = [
  "--kubelet-client-certificate=admin.crt",
  "--kubelet-client-key=admin.key",
  "--kubelet-preferred-address-types=InternalIP",
];
