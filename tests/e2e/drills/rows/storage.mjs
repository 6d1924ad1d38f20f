// A broker cannot store data.

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { FREE_MIN_BYTES, MemoryDisk, MIB } from "../support/disks.mjs";
import { drainQueue, jamQueue, QUEUE_TOO_LONG } from "../support/queue.mjs";
import { firing, resolved } from "../support/timeline.mjs";

/** With this many, a batch almost certainly spans all brokers. */
const SENDERS = Array.from({ length: 9 }, (_, index) => `shop-${index + 1}`);
const forEachSender = (expectation, withinS) =>
  SENDERS.map((instance) => expectation("QueueTooLong", withinS, { instance }));
/** Longer than the 5 minutes after which a series without samples disappears. */
const OUTAGE_S = 340;
/** Alerts are held for 90 s after the repair, and BrokerDiskFull and HostLost keep firing for 3 minutes. */
const RECOVERY_S = 330;

const FULL = { failure: "the disk fills up", fail: (disk) => disk.fill(), repair: (disk) => disk.free() };
const FROZEN = { failure: "the disk hangs", fail: (disk) => disk.freeze(), repair: (disk) => disk.thaw() };

/** @type {import("../table.mjs").Row[]} */
export const STORAGE_ROWS = [
  {
    name: "follower-disk-low",
    setups: ["strobe-3", "alertmanager-3"],
    minutes: 7,
    allowed: ["DataHasOneCopy"],
    run: (installation, step) => runLowDisk(installation, step, (roles) => roles.followers[0]),
  },
  {
    name: "leader-disk-low",
    setups: ["strobe-3", "alertmanager-3"],
    minutes: 7,
    allowed: ["DataHasOneCopy"],
    run: (installation, step) => runLowDisk(installation, step, (roles) => roles.leader),
  },
  {
    name: "disk-refuses-logs",
    setups: ["strobe-3"],
    minutes: 7,
    allowed: ["DataHasOneCopy", "LogsRefused"],
    async run(installation, step) {
      const { leader, followers } = await installation.roles();
      const [broker] = followers;
      await installation.startHost("web-1");
      await broker.command("cluster", "move", "web-1", broker.id);
      await step("all is well", () => {});

      // So many streams that each broker owns some.
      const push = async () => {
        const values = [[`${Date.now()}000000`, "a line"]];
        const streams = Array.from({ length: 40 }, (_, index) => ({ stream: { job: `app-${index}` }, values }));
        const request = { method: "POST", headers: { "content-type": "application/json" } };
        return (await fetch(`${leader.url}/loki/api/v1/push`, { ...request, body: JSON.stringify({ streams }) })).ok;
      };
      const fail = async () => {
        broker.disk.leaveFree(FREE_MIN_BYTES * 1.75);
        await leader.waitUntil("pushes are refused", async () => !(await push()));
        await leader.waitUntil("the other brokers take them", push);
      };
      await step("a follower has room only for samples", fail, {
        expect: [firing("BrokerDiskFull", 120, { broker: broker.id })],
        lastsS: 200,
      });
      await step("space is freed", () => broker.disk.free(), {
        expect: [resolved("BrokerDiskFull", RECOVERY_S + 60, { broker: broker.id })],
      });
    },
  },
  {
    name: "disk-hovers",
    setups: ["strobe-3"],
    minutes: 7,
    allowed: ["DataHasOneCopy"],
    async run(installation, step) {
      const { queue } = installation;
      const [{ disk, id }] = (await installation.roles()).followers;
      await startSenders(installation);

      await step("a follower falls below free_min", () => disk.leaveFree(FREE_MIN_BYTES - 8 * MIB), {
        expect: [firing("BrokerDiskFull", 90, { broker: id })],
      });

      // The period is no multiple of the evaluation interval, so rules see both states.
      let turn = 0;
      const cross = () => disk.leaveFree(FREE_MIN_BYTES + (turn++ % 2 === 0 ? 8 : -8) * MIB);
      const timer = setInterval(cross, 11_000);
      await step("the disk hovers at free_min, and the queues jam", () => queue.jam(), {
        expect: forEachSender(firing, 90),
        lastsS: 150,
      });

      clearInterval(timer);
      await step("space is freed", () => disk.free(), {
        expect: [resolved("BrokerDiskFull", RECOVERY_S + 60, { broker: id })],
      });
      await step("the queues drain", () => queue.drain(), { expect: forEachSender(resolved, 120) });
    },
  },
  {
    name: "scraper-disk-hangs",
    setups: ["strobe-3"],
    minutes: 8,
    options: {
      hasQueue: true,
      // Its writes to the replicated log make the control plane hang before the shards move.
      args: ["--heartbeat"],
      disk: "ext4",
      prepare({ queue }) {
        const target = (instance) => ({ targets: [queue.instance], labels: { instance } });
        queue.scrapeConfig.static_configs = SENDERS.map(target);
      },
    },
    allowed: ["DataHasOneCopy", "BrokerDown", "BrokerDiskFull", "SealingFails"],
    async run(installation, step) {
      const { queue } = installation;
      const [{ disk }] = (await installation.roles()).followers;
      await installation.untilStored(`count(queue_length) == ${SENDERS.length}`);

      await step("the disk of a follower that scrapes hangs", () => disk.freeze(), { lastsS: 60 });
      await step("the queues jam", () => queue.jam(), { expect: forEachSender(firing, 90) });
      await step("the disk is repaired", () => disk.thaw(), { lastsS: 60 });
      await step("the queues drain", () => queue.drain(), { expect: forEachSender(resolved, 150) });
    },
  },
  {
    name: "only-disk-full",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 10,
    options: { hasQueue: true, args: ["--heartbeat"] },
    allowed: ["SealingFails"],
    run: (installation, step) => runOutage(installation, step, FULL),
  },
  {
    name: "only-disk-full-no-default-rules",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 10,
    options: { hasQueue: true, args: ["--heartbeat", "--default-rules=false"] },
    run: (installation, step) => runOutage(installation, step, FULL),
  },
  {
    name: "only-disk-hangs",
    setups: ["strobe-1", "alertmanager-1"],
    minutes: 10,
    options: { hasQueue: true, args: ["--heartbeat"], disk: "ext4" },
    // A rule that waits for the disk overruns its interval.
    allowed: ["SealingFails", "StrobeRuleGroupSlow"],
    run: (installation, step) => runOutage(installation, step, FROZEN),
  },
  {
    name: "start-on-full-disk",
    setups: ["strobe-1", "alertmanager-1"],
    quick: "strobe-1",
    minutes: 4,
    // A full tmpfs would still let the broker create directories.
    options: { hasQueue: true, disk: "ext4" },
    async run({ brokers: [broker] }, step) {
      const restartOnFullDisk = async () => {
        await broker.kill("SIGTERM");
        broker.disk.fill();
        broker.start();
      };
      await step("the broker restarts with 0 bytes free", restartOnFullDisk, {
        expect: [firing("BrokerDiskFull", 120)],
      });
      await step("space is freed", () => broker.disk.free(), { expect: [resolved("BrokerDiskFull", RECOVERY_S)] });
    },
  },
  {
    name: "redis-dies",
    setups: ["strobe-1"],
    minutes: 8,
    options: {
      args: ["--store=redis://127.0.0.1:6379/0"],
      prepare(installation) {
        installation.redis = installation.startDaemon("redis", ["redis-server", "--bind", "127.0.0.1", "--save", ""]);
      },
    },
    allowed: ["StrobeRuleDataIncomplete"],
    async run(installation, step) {
      const { redis } = installation;
      await installation.startHost("web-1");
      await step("Redis is killed", () => redis.kill(), { expect: [firing("RedisAway", 390)] });
      await step("Redis starts", () => redis.start(), { expect: [resolved("RedisAway", 270)] });
    },
  },
  {
    name: "archive-read-only",
    setups: ["strobe-1"],
    minutes: 8,
    options: {
      // With the default interval, the first upload would fail up to 5 minutes later.
      args: ["--archive-unencrypted", "--archive-interval=15s"],
      prepare(installation) {
        installation.archive = new MemoryDisk(join(installation.dir, "archive"));
        installation.extraArgs.push("--archive", installation.archive.path);
      },
    },
    async run(installation, step) {
      const { archive } = installation;
      await installation.startHost("web-1");
      await step("the archive becomes read-only", () => archive.remount("ro"), {
        expect: [firing("ArchiveFailing", 390)],
      });
      await step("it is writable again", () => archive.remount("rw"), { expect: [resolved("ArchiveFailing", 330)] });
    },
  },
];

/** One of three brokers is below `free_min`. Alerts on the data of its shards must still be sent. */
async function runLowDisk(installation, step, chooseBroker) {
  const { queue } = installation;
  const broker = chooseBroker(await installation.roles());
  await startSenders(installation);

  // Both hosts are on that broker. web-2 stays up, so it must raise nothing.
  const [host] = await Promise.all(["web-1", "web-2"].map((name) => installation.startHost(name)));
  for (const name of ["web-1", "web-2"]) await broker.command("cluster", "move", name, broker.id);
  await step("all is well", () => {});

  const fail = async () => {
    broker.disk.leaveFree(FREE_MIN_BYTES / 2);

    // The other failures come once the broker refuses writes.
    await sleep(10_000);
    queue.jam();
    await host.kill();
  };
  await step(`broker ${broker.id} falls below free_min, the queues jam, and web-1 dies`, fail, {
    expect: [
      firing("BrokerDiskFull", 90, { broker: broker.id }),
      ...forEachSender(firing, 120),
      firing("HostLost", 240, { instance: "web-1" }),
    ],
  });

  const repair = () => {
    broker.disk.free();
    queue.drain();
    host.start();
  };
  await step("all three are repaired", repair, {
    expect: [
      resolved("BrokerDiskFull", RECOVERY_S + 60, { broker: broker.id }),
      ...forEachSender(resolved, 150),
      resolved("HostLost", RECOVERY_S, { instance: "web-1" }),
    ],
  });
}

/** The only broker stores nothing for a while. It must say so, and must not take the gap for news about others. */
async function runOutage(installation, step, { failure, fail, repair }) {
  const { queue } = installation;
  const [{ disk }] = installation.brokers;
  await installation.startHost("web-1");
  await jamQueue(step, queue, { heartbeatBeatsS: 75 });

  await step(failure, () => fail(disk), {
    expect: [firing("BrokerDiskFull", 90)],
    heartbeatStopsS: 120,
    lastsS: OUTAGE_S,
  });
  await step("the disk is repaired", () => repair(disk), {
    expect: [resolved("BrokerDiskFull", RECOVERY_S)],
    heartbeatBeatsS: 150,
  });
  await drainQueue(step, queue, 120);
}

async function startSenders(installation) {
  installation.queue.startPushing(installation.brokers, SENDERS);
  await installation.untilStored(`count(queue_length) == ${SENDERS.length}`);
  await installation.applyRules("queue", [QUEUE_TOO_LONG]);
}
