// Which host a smartctl_exporter or an ipmi_exporter belongs to. Its `instance` is seldom exactly the host's name.

import { queryFiguresAt } from "../../../api/figures";
import type { ListedMachine } from "../../../api/generated";
import type { Labels } from "../../../api/types/prometheus";
import { escapeRegex } from "../../../ui/logs/highlight";
import { HOST_METRIC } from "../scraped";

export interface HostSources {
  /** They select the host's own series and those of its exporters. */
  matchers: string[];
  /** A smartctl_exporter has the agent's address. Behind NAT that is the gateway's, so its series are not shown. */
  hasExporterAtAddress: boolean;
}

const LOOPBACK = "(127[.].*|localhost|.::1.)(:[0-9]+)?";
const IS_LOOPBACK = new RegExp(`^${LOOPBACK}$`);
const EXPORTERS = '__name__=~"smartctl_device|smartctl_device_smart_status|ipmi_up"';

/** An exporter has the host's name, or its agent scrapes it on loopback, or it lists one of the host's drives. */
export async function findSources(host: ListedMachine, atMs: number, signal: AbortSignal): Promise<HostSources> {
  const name = JSON.stringify(host.instance);
  const leftToExporter = `strobe_drive_state{instance=${name},state="exporter",serial_number!=""}`;
  const similar = `instance=~${JSON.stringify(`${escapeRegex(shortName(host.instance))}([.:].*)?`)}`;
  const addresses = [host.instance, host.address, host.remote_address].flatMap((one) => (one ? escapeRegex(one) : []));
  const atAddress = `instance=~${JSON.stringify(`\\[?(${addresses.join("|")})\\]?:[0-9]+`)}`;
  const queries = {
    local: `group by (instance) ({${EXPORTERS},agent_host=${name},instance=~"${LOOPBACK}"})`,
    similar: `group by (instance, agent_host) ({${EXPORTERS},${similar}} unless on (instance) ${HOST_METRIC}{${similar}})`,
    atAddress: `group(smartctl_device{${atAddress},agent_host=""})`,
    leftToExporter: `group(${leftToExporter})`,
  };
  const { series } = await queryFiguresAt(queries, atMs, signal);
  const hostOf = hostFinder([host.instance]);
  const found = [...series.local, ...series.similar.filter(({ labels }) => hostOf(labels) === host.instance)];

  // This reads the drives of the whole fleet, so it is only for a host that is known to have an exporter.
  if (series.leftToExporter.length > 0) {
    const owners = `group by (instance) (smartctl_device and on (serial_number) ${leftToExporter})`;
    const candidates = (await queryFiguresAt({ owners }, atMs, signal)).series.owners;

    // Emulated drives share their serial numbers.
    if (candidates.length === 1) found.push(...candidates);
  }

  const instances = new Set([host.instance, ...found.map(({ labels }) => labels["instance"]!)]);
  const matchers = [`instance=~${JSON.stringify([...instances].map(escapeRegex).join("|"))}`];

  // Other agents scrape the same loopback address.
  const hasLoopback = found.some(({ labels }) => IS_LOOPBACK.test(labels["instance"]!));
  if (hasLoopback) matchers.push(`agent_host=~${JSON.stringify(`${escapeRegex(host.instance)}|`)}`);
  return { matchers, hasExporterAtAddress: series.atAddress.length > 0 };
}

/** Returns a function that finds the host of a series. Ports may differ, and either name may lack its domain. */
export function hostFinder(names: string[]): (labels: Labels) => string | undefined {
  const known = new Set(names);
  const byAddress = new Map(names.map((name) => [withoutPort(name), name]));
  const byShortName = new Map(names.map((name) => [shortName(name), name]));
  return ({ instance = "", agent_host }) => {
    if (known.has(instance)) return instance;
    if (agent_host && IS_LOOPBACK.test(instance)) return agent_host;
    const address = withoutPort(instance);
    return byAddress.get(address) ?? byAddress.get(shortName(instance)) ?? byShortName.get(address);
  };
}

function withoutPort(instance: string): string {
  return instance.replace(/:\d+$/, "");
}

/** Without the port and the domain. An IP address stays whole. */
function shortName(instance: string): string {
  const address = withoutPort(instance);
  return /^[\d.]+$/.test(address) ? address : address.split(".")[0]!;
}
