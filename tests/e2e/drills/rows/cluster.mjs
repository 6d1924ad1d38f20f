// Brokers die, hang, or lose contact with each other.

import { breakLinks, healPartition, hideFromAgents, partition } from "../support/network.mjs";
import { drainQueue, jamQueue } from "../support/queue.mjs";
import { firing, resolved } from "../support/timeline.mjs";

const HOSTS = Array.from({ length: 6 }, (_, index) => `web-${index + 1}`);

/** @type {import("../table.mjs").Row[]} */
export const CLUSTER_ROWS = [
  {
    name: "power-cut",
    setups: ["strobe-3", "alertmanager-3"],
    minutes: 7,
    allowed: ["NoLeader", "StrobeRuleDataIncomplete", "DataHasOneCopy"],
    async run(installation, step) {
      const { brokers } = installation;
      const hosts = await Promise.all(HOSTS.map((name) => installation.startHost(name)));
      await step("all is well", () => {});

      // The broker with the most hosts stays away, so the others must name hosts whose data they never stored.
      const { members } = await brokers[0].get("cluster");
      const [busiest] = members.sort((first, second) => second.hosts.fresh - first.hosts.fresh);
      const absent = brokers.find((broker) => broker.id === String(busiest.id));

      const cutPower = async () => {
        await Promise.all([...brokers, ...hosts].map((daemon) => daemon.kill()));
        for (const broker of brokers) if (broker !== absent) broker.start();
      };
      await step(`the power fails; no host returns, nor broker ${absent.id}`, cutPower, {
        expect: [
          firing("BrokerDown", 210, { broker: absent.id }),
          ...HOSTS.map((instance) => firing("HostLost", 270, { instance })),
        ],
      });
      await step("they all start", () => [absent, ...hosts].map((daemon) => daemon.start()), {
        expect: [
          resolved("BrokerDown", 300, { broker: absent.id }),
          ...HOSTS.map((instance) => resolved("HostLost", 330, { instance })),
        ],
      });
    },
  },
  {
    name: "quorum-lost",
    setups: ["strobe-3", "alertmanager-3"],
    minutes: 8,
    options: { hasQueue: true, args: ["--heartbeat"] },
    async run(installation, step) {
      const { queue } = installation;
      await jamQueue(step, queue, { heartbeatBeatsS: 75 });

      // Alertmanager resolves an alert that is not renewed for 4 minutes.
      const { leader, followers } = await installation.roles();
      const dead = [leader, followers[0]];
      await step("the leader and a follower are killed", () => Promise.all(dead.map((broker) => broker.kill())), {
        expect: [firing("NoLeader", 60)],
        heartbeatStopsS: 120,
        lastsS: 280,
      });
      await step("they start", () => dead.map((broker) => broker.start()), {
        expect: [resolved("NoLeader", 90)],
        heartbeatBeatsS: 150,
      });
      await drainQueue(step, queue, 150);
    },
  },
  {
    name: "leader-dies",
    setups: ["strobe-3", "alertmanager-3"],
    minutes: 5,
    options: { hasQueue: true },
    run: (installation, step) =>
      runLeaderLoss(installation, step, {
        failure: "the leader is killed",
        fail: (leader) => leader.kill(),
        repair: (leader) => leader.start(),
      }),
  },
  {
    name: "leader-paused",
    setups: ["strobe-3"],
    minutes: 5,
    options: { hasQueue: true },
    run: (installation, step) =>
      runLeaderLoss(installation, step, {
        failure: "the leader gets SIGSTOP",
        fail: (leader) => leader.pause(),
        repair: (leader) => leader.resume(),
      }),
  },
  {
    name: "leader-partitioned",
    setups: ["strobe-3", "alertmanager-3"],
    minutes: 5,
    options: { hasQueue: true },
    // It is true on the leader's side of the partition.
    allowed: ["NoLeader"],
    run: (installation, step) =>
      runLeaderLoss(installation, step, { failure: "the leader is cut off", fail: partition, repair: healPartition }),
  },
  {
    name: "link-breaks",
    setups: ["strobe-3"],
    minutes: 6,
    allowed: ["NoLeader", "StrobeRuleDataIncomplete", "DataHasOneCopy"],
    run: (installation, step) => runBrokenLinks(installation, step, ({ leader }) => [leader]),
  },
  {
    name: "follower-loses-brokers",
    setups: ["strobe-3"],
    minutes: 6,
    allowed: ["NoLeader", "StrobeRuleDataIncomplete", "DataHasOneCopy"],
    run: (installation, step) => runBrokenLinks(installation, step, ({ leader, followers }) => [leader, followers[1]]),
  },
  {
    name: "agents-lose-broker",
    setups: ["strobe-3"],
    minutes: 6,
    async run(installation, step) {
      const [broker] = (await installation.roles()).followers;
      const [host] = await startHostsAt(installation, broker);
      await step("all is well", () => {});

      await step("the agents cannot reach their broker", () => hideFromAgents(broker, installation.brokers), {
        lastsS: 200,
      });
      await step("web-1 dies", () => host.kill(), { expect: [firing("HostLost", 180, { instance: "web-1" })] });
    },
  },
  {
    name: "broker-restarts",
    setups: ["strobe-1", "alertmanager-1"],
    quick: "alertmanager-1",
    minutes: 3,
    options: { hasQueue: true },
    async run({ brokers: [broker], queue }, step) {
      await jamQueue(step, queue);

      // Restored alerts are held for a minute, so a wrong resolution would come after that.
      await step("the broker is killed, and starts", () => broker.kill().then(() => broker.start()), { lastsS: 90 });
      await drainQueue(step, queue);
    },
  },
  {
    name: "only-broker-paused",
    setups: ["strobe-1"],
    minutes: 9,
    options: { hasQueue: true, args: ["--heartbeat"] },
    async run(installation, step) {
      const { queue } = installation;
      const [broker] = installation.brokers;
      await installation.startHost("web-1");
      await jamQueue(step, queue, { heartbeatBeatsS: 75 });

      // After 5 minutes, the first evaluation finds no sample.
      await step("the broker gets SIGSTOP", () => broker.pause(), { heartbeatStopsS: 15, lastsS: 320 });
      await step("it continues", () => broker.resume(), { heartbeatBeatsS: 150, lastsS: 60 });
      await drainQueue(step, queue, 120);
    },
  },
  {
    name: "only-broker-stopped",
    setups: ["strobe-1"],
    minutes: 9,
    options: { hasQueue: true },
    async run(installation, step) {
      const { queue } = installation;
      const [broker] = installation.brokers;
      await jamQueue(step, queue);

      await step("the broker is stopped", () => broker.kill("SIGTERM"), { lastsS: 320 });
      await step("it starts", () => broker.start(), { lastsS: 60 });
      await drainQueue(step, queue, 120);
    },
  },
];

/** A follower with hosts loses the brokers that `choose` returns. The receiver hears of it, and of no host. */
async function runBrokenLinks(installation, step, choose) {
  const roles = await installation.roles();
  const [broker] = roles.followers;
  await startHostsAt(installation, broker);
  await step("all is well", () => {});

  await step("the links break", () => breakLinks(broker, choose(roles)), {
    expect: [firing("BrokerDown", 195, { broker: broker.id })],
    lastsS: 200,
  });
  await step("they are repaired", healPartition, { expect: [resolved("BrokerDown", 270, { broker: broker.id })] });
}

async function startHostsAt(installation, broker) {
  const names = HOSTS.slice(0, 3);
  const hosts = await Promise.all(names.map((name) => installation.startHost(name)));
  for (const name of names) await broker.command("cluster", "move", name, broker.id);
  return hosts;
}

/** The other two brokers take over. Neither the firing alert nor the healthy host may notice. */
async function runLeaderLoss(installation, step, { failure, fail, repair }) {
  const { queue } = installation;
  await installation.startHost("web-1");
  await jamQueue(step, queue);

  const { leader } = await installation.roles();
  await step(failure, () => fail(leader), { expect: [firing("BrokerDown", 195, { broker: leader.id })] });
  await step("it returns", () => repair(leader), { expect: [resolved("BrokerDown", 270, { broker: leader.id })] });
  await drainQueue(step, queue, 150);
}
