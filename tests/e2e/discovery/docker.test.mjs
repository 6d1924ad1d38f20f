// `docker_sd_configs` against Podman's Docker API and a stand-in, compared with Prometheus 3. The tests run in order.

import { after, before, test } from "node:test";
import { DOCKER_TOKEN, startDockerStandIn } from "./support/docker-stand-in.mjs";
import { startPodman } from "./support/podman.mjs";
import {
  assertNoSecret,
  assertSameTargets,
  assertTargetsStay,
  startScrapers,
  stopAll,
  writeConfig,
} from "./support/scrapers.mjs";

const COUNTS = { defaults: 5, "all-networks": 7, filtered: 2, "stand-in": 8, "stand-in-all-networks": 13 };

let podman;
let scrapers;
before(async () => {
  podman = await startPodman();
  const host = `unix://${podman.socket}`;
  const standIn = { host: (await startDockerStandIn()).url, authorization: { credentials: DOCKER_TOKEN } };
  const filters = [
    { name: "label", values: ["app"] },
    { name: "name", values: ["web", "dns"] },
  ];
  const jobs = {
    defaults: { host },
    "all-networks": { host, match_first_network: false, port: 9100 },
    filtered: { host, filters },
    "stand-in": standIn,
    "stand-in-all-networks": { ...standIn, match_first_network: false, host_networking_host: "node.test:9100" },
  };
  scrapers = await startScrapers(await writeConfig({ docker: jobs }));
});
after(stopAll);

test("containers give the same targets as in Prometheus", () => assertSameTargets(scrapers, COUNTS));

test("targets follow renamed, removed and new containers", async () => {
  await podman.command("rename db database");
  await podman.command("rm --force --time 0 dns");
  await podman.run("web-2", "--network front,back --label app=web");
  await assertSameTargets(scrapers, { ...COUNTS, "all-networks": 8, filtered: 3 });
});

test("targets stay while the API is down", () => assertTargetsStay(scrapers.strobe, podman.stop));

test("no secret is shown", () => assertNoSecret(scrapers.strobe));
