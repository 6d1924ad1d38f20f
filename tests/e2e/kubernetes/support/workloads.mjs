// Stand-ins for what Strobe monitors on a node: an application, the kubelet's metrics, and container logs.
import { appendFileSync, chownSync, mkdirSync, readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { NODE_IP } from "./api-server.mjs";
import { WORK } from "./system.mjs";
import { nodeRoot } from "./volumes.mjs";

export function serveApplication(port) {
  listen(http.createServer(sendMetrics), port);
}

/** Like a kubelet, it asks the API server whether the client's token may read nodes/metrics. */
export function serveKubelet(api) {
  const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
  const review = { spec: { resourceAttributes: { verb: "get", resource: "nodes", subresource: "metrics" } } };
  const keys = { cert: readFileSync(`${WORK}/node.crt`), key: readFileSync(`${WORK}/node.key`) };
  const server = https.createServer(keys, async (request, response) => {
    const token = request.headers.authorization?.replace("Bearer ", "") ?? "none";
    const answer = await api.call("POST", path, review, token).catch(() => null);
    if (answer?.json().status.allowed) sendMetrics(request, response);
    else response.writeHead(403).end();
  });
  listen(server, 10250);
}

/** Appends a line in the CRI format. The directory belongs to another user, so the agent needs its capability. */
export function logLine({ metadata, spec }, line) {
  const directory = `${nodeRoot(spec.nodeName)}/var/log/pods/${metadata.namespace}_${metadata.name}_${metadata.uid}/app`;
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  chownSync(directory, 1000, 1000);
  appendFileSync(`${directory}/0.log`, `${new Date().toISOString()} stdout F ${line}\n`);
}

function sendMetrics(request, response) {
  response.writeHead(200, { "content-type": "text/plain; version=0.0.4" }).end(`served{path="${request.url}"} 1\n`);
}

/** The server does not keep the test's process alive. */
function listen(server, port) {
  server.on("connection", (socket) => socket.unref());
  server.listen(port, NODE_IP).unref();
}
