// `consul_sd_configs` against a real Consul. Debian builds Prometheus without this kind, so the comparison is with
// conda-forge's 2.34, whose labels are those of version 3 except for Consul Enterprise's partition.
// The tests run in order.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { CONSUL_TOKEN, NODES, startConsul } from "./support/consul.mjs";
import {
  assertNoSecret,
  assertSameTargets,
  assertTargetsStay,
  startScrapers,
  stopAll,
  targetsOf,
  writeConfig,
} from "./support/scrapers.mjs";

const COUNTS = { defaults: 7, named: 5, tagged: 2, "named-and-tagged": 2, rack: 3, options: 1, bearer: 1 };

let consul;
let scrapers;
before(async () => {
  consul = await startConsul();
  const common = { server: consul.address, token: CONSUL_TOKEN };
  const jobs = {
    defaults: common,
    named: { ...common, services: ["web", "db", "cache"] },
    tagged: { ...common, tags: ["prod", "eu"] },
    "named-and-tagged": { ...common, services: ["web"], tags: ["prod"] },
    rack: { ...common, node_meta: { rack: "r1" } },
    options: {
      ...common,
      server: `http://${consul.address}`,
      services: ["db"],
      datacenter: "east",
      tag_separator: ";",
      allow_stale: false,
    },
    bearer: { server: consul.address, services: ["db"], authorization: { credentials: CONSUL_TOKEN } },
    refused: { ...common, token: `${CONSUL_TOKEN}-wrong` },
  };
  scrapers = await startScrapers(await writeConfig({ consul: jobs }), { prometheus: "prometheus/bin/prometheus" });
});
after(stopAll);

test("services give the same targets as in Prometheus", () => assertSameTargets(scrapers, COUNTS));

test("targets follow changed, removed and new services", async () => {
  await consul.register(NODES.a, { Service: "web", ID: "web-2", Port: 8081, Tags: ["test"] }, { tcp: "critical" });
  await consul.deregister(NODES.a, "portless");
  await consul.register(NODES.b, { Service: "cache", ID: "cache-1", Port: 6379, Tags: ["prod", "eu"] });
  await assertSameTargets(scrapers, { ...COUNTS, named: 6, tagged: 3, "named-and-tagged": 1, rack: 2 });

  const changed = (await targetsOf(scrapers.strobe)).rack.find((labels) => labels.__meta_consul_service_id === "web-2");
  assert.equal(changed.__meta_consul_health, "critical");
});

test("targets stay while Consul is down", () => assertTargetsStay(scrapers.strobe, consul.stop));

test("no secret is shown", () => assertNoSecret(scrapers.strobe));
