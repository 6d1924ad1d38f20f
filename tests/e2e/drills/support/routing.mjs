// The alertmanager.yml of all drills, and a real Alertmanager for it.

import { join } from "node:path";
import { Daemon } from "./daemon.mjs";

const ALERTMANAGER_ADDRESS = "127.0.0.1:9093";

/** Each alert is its own group, so that one alert's notification never carries another's. */
export const alertmanagerYml = (receiver, backup) => ({
  route: {
    receiver: "ops",
    group_by: ["..."],
    group_wait: "1s",
    group_interval: "5s",
    routes: [
      { matchers: ['alertname="Heartbeat"'], receiver: "switch", repeat_interval: "10s" },
      { matchers: ['alertname="ChannelFailing"'], receiver: "backup" },
    ],
  },
  receivers: [
    { name: "ops", webhook_configs: [{ url: receiver.url }] },
    { name: "backup", webhook_configs: [{ url: backup.url }] },
    { name: "switch", webhook_configs: [{ url: backup.url, send_resolved: false }] },
  ],
});

export async function startAlertmanager(dir, configFile) {
  const command = [
    "prometheus-alertmanager",
    `--config.file=${configFile}`,
    `--storage.path=${join(dir, "alertmanager")}`,
    `--web.listen-address=${ALERTMANAGER_ADDRESS}`,
    "--cluster.listen-address=",
  ];
  const daemon = new Daemon({ dir, name: "alertmanager", command }).start();
  await daemon.waitUntil(
    "Alertmanager is ready",
    async () => (await fetch(`http://${ALERTMANAGER_ADDRESS}/-/ready`)).ok,
  );
  return Object.assign(daemon, { address: ALERTMANAGER_ADDRESS });
}
