// A real Kubernetes of one node: the control plane, containerd, a kubelet, kube-proxy and CoreDNS.
//
// All run as processes in the namespaces of ./isolate. Pods are attached to the bridge that has the node's address.
// The settings that matter to Strobe are kubeadm's: the kubelet's authentication, and CoreDNS' cache of 30 s.
import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { ApiServer, KUBECONFIG, NODE_IP, SERVICE_RANGE } from "./api-server.mjs";
import { BUSYBOX, object } from "./objects.mjs";
import { Daemon, eventually, run, WORK, write } from "./system.mjs";

export const NODE_NAME = "node-1";

export class KubernetesNode {
  /** `certificate` is the kubelet's: "signed" by the cluster's CA, or "self-signed", as kubeadm leaves it. */
  static async start({ certificate = "signed", volumeCount = 5 } = {}) {
    const node = new KubernetesNode();
    const imported = startContainerd();
    node.api = await ApiServer.create({ hasNode: true });
    startControllers();
    await imported;
    await node.restartKubelet(certificate);
    startServiceNetwork();

    await node.api.add(STORAGE_CLASS);
    await node.addVolumes(volumeCount);
    await eventually(() => run("kubectl", "wait", "--for=condition=Ready", "--timeout=0", `node/${NODE_NAME}`), 180);
    return node;
  }

  #kubelet;
  #volumeCount = 0;

  /** Pods keep running meanwhile. */
  async restartKubelet(certificate) {
    await this.#kubelet?.kill("SIGTERM");
    const keys = { tlsCertFile: `${WORK}/node.crt`, tlsPrivateKeyFile: `${WORK}/node.key` };
    const config = write(`${WORK}/kubelet.json`, { ...KUBELET, ...(certificate === "signed" && keys) });
    const flags = [`--config=${config}`, `--kubeconfig=${KUBECONFIG}`, `--node-ip=${NODE_IP}`];
    this.#kubelet = new Daemon("kubelet", ["kubelet", ...flags]);
  }

  /** Nothing provisions volumes, and a claim's volume is never reused. So a test needs one for each claim it makes. */
  async addVolumes(count) {
    for (let added = 0; added < count; added++) await this.api.add(localVolume(`local-${this.#volumeCount++}`));
  }

  /** Creates the namespace, and waits for the service account without which no pod is admitted. */
  async addNamespace(name) {
    await this.api.add(object("Namespace", name));
    await eventually(() => this.api.call("GET", `/api/v1/namespaces/${name}/serviceaccounts/default`));
  }
}

async function startContainerd() {
  write(`${WORK}/cni/pods.conflist`, POD_NETWORK);
  const config = `
    version = 2
    # It would create /opt/containerd on the machine.
    disabled_plugins = ["io.containerd.internal.v1.opt"]
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${BUSYBOX}"
    restrict_oom_score_adj = true
    cni = { bin_dir = "${dirname(run("which", "host-local"))}", conf_dir = "${WORK}/cni" }
  `;
  new Daemon("containerd", ["containerd", "--config", write(`${WORK}/containerd.toml`, config)]);
  await eventually(() => run("ctr", "version"));

  for (const archive of readdirSync(process.env.IMAGE_DIR)) {
    const command = ["ctr", "--namespace=k8s.io", "images", "import", `${process.env.IMAGE_DIR}/${archive}`];
    const importer = new Daemon("ctr", command);
    importer.child.ref();
    assert.equal((await importer.ended).code, 0, `cannot import ${archive}: see ctr.log`);
  }
}

function startControllers() {
  const common = [`--kubeconfig=${KUBECONFIG}`, "--leader-elect=false", "--secure-port=0"];
  const manager = ["--root-ca-file=ca.crt", "--flex-volume-plugin-dir=/run/flex"];
  new Daemon("kube-controller-manager", ["kube-controller-manager", ...common, ...manager]);
  new Daemon("kube-scheduler", ["kube-scheduler", ...common]);
}

function startServiceNetwork() {
  // The node has no default route, and a packet needs some route before kube-proxy's rules can redirect it.
  run("ip", "route", "add", SERVICE_RANGE, "dev", "pods");
  // The last two would change the machine.
  const flags = ["--proxy-mode=nftables", "--conntrack-max-per-core=0", "--oom-score-adj=0"];
  new Daemon("kube-proxy", ["kube-proxy", `--kubeconfig=${KUBECONFIG}`, ...flags]);

  const corefile = `.:53 {
    bind ${NODE_IP}
    kubernetes cluster.local {
      kubeconfig ${KUBECONFIG}
      ttl 30
    }
    cache 30
  }`;
  new Daemon("coredns", ["coredns", "-conf", write(`${WORK}/Corefile`, corefile)]);
}

function localVolume(name) {
  const path = `/var/lib/volumes/${name}`;
  mkdirSync(path, { recursive: true });
  const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
  const spec = {
    storageClassName: "local",
    capacity: { storage: "50Gi" },
    accessModes: ["ReadWriteOnce"],
    local: { path },
    nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
  };
  return object("PersistentVolume", name, { spec });
}

const STORAGE_CLASS = object("StorageClass", "local", {
  annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
  provisioner: "kubernetes.io/no-provisioner",
});

/** host-local hands out addresses in turn, so a pod that is replaced gets a new one. */
const POD_NETWORK = {
  cniVersion: "1.0.0",
  name: "pods",
  plugins: [
    {
      type: "bridge",
      bridge: "pods",
      isDefaultGateway: true,
      ipam: { type: "host-local", subnet: "10.77.0.0/24", gateway: NODE_IP },
    },
  ],
};

const KUBELET = {
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  kind: "KubeletConfiguration",
  authentication: { x509: { clientCAFile: `${WORK}/ca.crt` } },
  clusterDNS: [NODE_IP],
  clusterDomain: "cluster.local",
  // It bounds how long a changed ConfigMap takes to reach a pod. The default is a minute.
  syncFrequency: "10s",
  // The rest keeps the kubelet from depending on the machine, or changing it.
  resolvConf: "",
  volumePluginDir: "/run/flex",
  failSwapOn: false,
  makeIPTablesUtilChains: false,
  oomScoreAdj: 0,
  imageGCHighThresholdPercent: 100,
  evictionHard: { "memory.available": "100Mi" },
};
