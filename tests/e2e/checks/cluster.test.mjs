// Checks in a cluster of three brokers.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startCluster, stopAll, until } from "../prometheus3/support/servers.mjs";
import { addCheck, CHECK_TIMING, isDown, isUp, untilListed } from "./support/checks.mjs";
import { startSite } from "./support/sites.mjs";

after(stopAll);

let site;
let cluster;
before(async () => {
  site = await startSite();
  cluster = await startCluster(CHECK_TIMING, {}, 3);
});

test("simultaneous edits of one name at different brokers all take effect", async () => {
  const urls = Array.from({ length: 24 }, (_, index) => site.url(`/${index}`));
  const untilCount = (count) =>
    until(`${count} checks are listed`, async () => (await cluster[0].get("checks")).length === count);

  await Promise.all(urls.map((url, index) => addCheck(cluster[index % 3], "many", url)));
  await untilCount(urls.length);
  await Promise.all(urls.map((url, index) => cluster[index % 3].command("checks", "remove", url, "--host=many")));
  await untilCount(0);
});

test("checks continue after the leader is killed", async () => {
  await addCheck(cluster[2], "shop", site.url("/switched"));
  for (const broker of cluster) await untilListed(broker, "shop", isUp);

  const leader = await until("a broker leads", async () => {
    const views = await Promise.all(cluster.map((broker) => broker.get("cluster")));
    return cluster[views.findIndex((view) => view.leader === view.broker)];
  });
  const survivors = cluster.filter((broker) => broker !== leader);
  await leader.kill();

  // Only a new leader can find this outage, and its end.
  site.status = 503;
  for (const broker of survivors) assert.equal((await untilListed(broker, "shop", isDown)).reason, "status 503");
  site.status = 200;
  for (const broker of survivors) assert.equal((await untilListed(broker, "shop", isUp)).reason, null);

  // The dead broker cannot confirm that it supports such checks, which must not be needed again.
  await addCheck(survivors[0], "blog", site.url("/blog"));
  await untilListed(survivors[1], "blog", isUp);
});
