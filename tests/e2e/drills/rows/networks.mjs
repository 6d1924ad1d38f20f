// The network of a monitored host fails.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { python, system } from "../support/system.mjs";
import { firing, resolved } from "../support/timeline.mjs";

const WEB_1 = { instance: "web-1" };
const MINUTE_S = 60;

/** @type {import("../table.mjs").Row[]} */
export const NETWORK_ROWS = [
  {
    name: "link-lost",
    setups: ["strobe-1"],
    minutes: 14,
    strict: ["LinkLost"],
    async run(installation, step) {
      for (const device of ["eth-used", "eth-retired", "eth-spare"]) {
        system("ip", "tuntap", "add", device, "mode", "tap");
        system("ip", "link", "set", device, "up");
      }
      const plugIn = (device) => installation.startDaemon(device, python("tap-cable.py", device));
      const [usedCable, retiredCable] = ["eth-used", "eth-retired"].map(plugIn);

      // A sysfs lists the interfaces of the network namespace that has mounted it.
      const sysfs = join(installation.dir, "sys");
      mkdirSync(sysfs);
      system("mount", "-t", "sysfs", "-o", "ro", "sysfs", sysfs);
      await installation.startHost("web-1", { args: ["--sysfs", sysfs] });
      await installation.untilStored('count(node_network_receive_bytes_total{device=~"eth-.+"} > 2e6) == 2');

      const unplug = async () => {
        system("ip", "link", "set", "eth-retired", "down");
        await Promise.all([usedCable.kill(), retiredCable.kill()]);
      };
      const labels = { ...WEB_1, device: "eth-used" };
      await step("one interface loses its link, and another is taken down", unplug, {
        expect: [firing("LinkLost", 7 * MINUTE_S, labels)],
      });
      await step("the link returns", () => usedCable.start(), { expect: [resolved("LinkLost", 7 * MINUTE_S, labels)] });
    },
  },
  {
    name: "conntrack-full",
    setups: ["strobe-1"],
    minutes: 13,
    async run(installation, step) {
      // The limit is the whole machine's setting, but each network namespace has its own count and timeouts.
      system("nft", "table ip drill { chain output { type filter hook output priority 0; ct state new accept; }; }");
      writeFileSync("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", "90");
      const limit = Number(readFileSync("/proc/sys/net/netfilter/nf_conntrack_max", "utf8"));
      await installation.startHost("web-1");

      // The rest is for the drill's own connections.
      let flood;
      const startFlood = () => {
        flood = installation.startDaemon("flood", python("udp-flood.py", String(Math.round(0.95 * limit))));
      };
      await step("a flood takes 95 % of the connection-tracking table", startFlood, {
        expect: [firing("ConntrackFull", 7 * MINUTE_S, WEB_1)],
      });

      // The entries expire after 90 s, and the kernel takes up to a minute more to remove them.
      await step("the flood ends", () => flood.kill(), { expect: [resolved("ConntrackFull", 8 * MINUTE_S, WEB_1)] });
    },
  },
];
