// Checks in a cluster of three brokers.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startCluster, stopAll, until } from "../prometheus3/support/servers.mjs";
import { addCheck, CHECK_TIMING, isDown, isUp, untilListed } from "./support/checks.mjs";
import { startSite } from "./support/sites.mjs";

after(stopAll);

test("checks continue after the leader is killed", async () => {
  const site = await startSite();
  const cluster = await startCluster(CHECK_TIMING, {}, 3);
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
