// A Consul that requires a token, with varied services in its catalog.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeAddress, installed, Program, SECRET, temporaryDir } from "./scrapers.mjs";

export const CONSUL_TOKEN = `${SECRET}-consul`;

export const NODES = {
  a: {
    Node: "node-a",
    Address: "10.1.0.1",
    NodeMeta: { rack: "r1", "os-name": "linux" },
    TaggedAddresses: { lan: "10.1.0.1", wan_ipv4: "192.0.2.1" },
  },
  b: { Node: "node-b", Address: "2001:db8::2", NodeMeta: { rack: "r2" } },
  c: { Node: "node-c", Address: "c.test", Checks: [{ CheckID: "_node_maintenance", Name: "n", Status: "critical" }] },
};

export async function startConsul() {
  const ports = { dns: -1, grpc: -1, serf_wan: -1 };
  for (const name of ["http", "server", "serf_lan"]) ports[name] = Number((await freeAddress("tcp")).split(":")[1]);
  const acl = { enabled: true, default_policy: "deny", tokens: { master: CONSUL_TOKEN, agent: CONSUL_TOKEN } };
  const file = join(temporaryDir(), "consul.json");
  writeFileSync(
    file,
    JSON.stringify({ ports, acl, datacenter: "east", node_name: "server", disable_update_check: true }),
  );
  const program = new Program(installed("consul/bin/consul"), [
    "agent",
    "-dev",
    "-bind=127.0.0.1",
    `-config-file=${file}`,
  ]);
  await program.waitUntil("Consul has registered itself", () => program.output().includes("Synced node info"));

  const address = `127.0.0.1:${ports.http}`;
  const put = async (path, value) => {
    const request = { method: "PUT", headers: { "x-consul-token": CONSUL_TOKEN }, body: JSON.stringify(value) };
    const response = await fetch(`http://${address}/v1/catalog/${path}`, request);
    assert.ok(response.ok, await response.text());
  };
  /** `statusByCheck` maps the IDs of the service's checks to their statuses. */
  const register = (node, service, statusByCheck = {}) => {
    const checks = Object.entries(statusByCheck).map(([id, status]) => ({
      CheckID: id,
      Name: id,
      Status: status,
      ServiceID: service.ID,
    }));
    return put("register", { ...node, Service: service, Checks: [...(node.Checks ?? []), ...checks] });
  };
  const deregister = (node, serviceId) => put("deregister", { Node: node.Node, ServiceID: serviceId });

  const web = { Service: "web", Port: 8080 };
  await register(
    NODES.a,
    { ...web, ID: "web-1", Tags: ["prod", "eu"], Meta: { "git-ref": "größe", empty: "" } },
    { http: "passing" },
  );
  await register(
    NODES.a,
    { ...web, ID: "web-2", Tags: ["prod"], Address: "10.2.0.2" },
    { disk: "warning", tcp: "passing" },
  );
  await register(NODES.b, { ...web, ID: "web-3", Tags: ["eu", "a,b"] }, { disk: "warning", tcp: "critical" });
  await register(NODES.c, { ...web, ID: "web-4" });
  await register(
    NODES.b,
    { Service: "db", ID: "db-1", Port: 5432, Address: "2001:db8::5", Tags: ["eu", "prod"] },
    { "_service_maintenance:db-1": "critical" },
  );
  await register(NODES.a, { Service: "no port?", ID: "portless" });
  return { address, register, deregister, stop: () => program.kill() };
}
