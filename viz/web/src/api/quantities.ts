// What "file system used", "CPU busy", "available memory" and a host's totals mean, for the charts and the rule form.
//
// The broker has the same choice of devices in broker/hosts/src/devices.rs, which explains it.
// test/quantity-pages.mjs checks that the fleet table, the charts and the rules agree.

/** A label and the regular expression that it has to match, or must not. */
export interface LabelFilter {
  label: string;
  not: boolean;
  pattern: string;
}

/** A total is over the devices that have the marker or, without any, over the first filter that takes a device. */
export interface DeviceChoice {
  marker: string;
  filters: LabelFilter[];
}

const exceptDevices = (pattern: string): LabelFilter => ({ label: "device", not: true, pattern });

export const BUSY_MODES: LabelFilter = { label: "mode", not: true, pattern: "idle|iowait" };
export const DISKS_SHOWN = exceptDevices("(z?ram|loop|fd|sr)[0-9].*");
export const FILESYSTEMS_SHOWN: LabelFilter = {
  label: "fstype",
  not: true,
  pattern: "tmpfs|devtmpfs|ramfs|overlay|squashfs|erofs|iso9660|udf",
};

export const LINKS: DeviceChoice = {
  marker: "strobe_network_counted",
  filters: [
    {
      label: "device",
      not: false,
      pattern: "(eth|em|ib|usb|host|venet)[0-9_]+|p[0-9]+p[0-9_]+|(en|ib|wl|ww)[abcdopPsuvxX][0-9a-zA-Z]+",
    },
    exceptDevices(
      "lo|.*[.:].*|(bond|team|br|virbr|vmbr|lxdbr|fw|ovs|docker|podman|cni|cali|cilium|lxc|kube|veth|vnet|vlan|macv|ipvl|vxlan|genev|gre|erspan|sit|ip6|ip_vti|tun|tap|wg|tailscale|zt|ppp|ifb|dummy).*",
    ),
    exceptDevices("lo"),
  ],
};
export const DISKS: DeviceChoice = {
  marker: "strobe_disk_counted",
  filters: [
    exceptDevices("(dm-|md|bcache|drbd|zd|loop|z?ram|fd).*|([hsv]|xv)d[a-z]+[0-9]+|.*[0-9]p[0-9]+|nvme[0-9]+c.*"),
    DISKS_SHOWN,
  ],
};

/**
 * Returns the PromQL for available memory. The kernel counts ZFS' cache (ARC) as used, although ZFS gives it up on
 * demand, down to `c_min`. `selector` is empty, or label matchers in braces.
 */
export function availableMemory(selector = ""): string {
  const available = `node_memory_MemAvailable_bytes${selector}`;
  return `${available} + clamp_min(node_zfs_arc_size${selector} - node_zfs_arc_c_min${selector}, 0) or ${available}`;
}

/** Returns the test of a filter. */
export function filterTest({ label, not, pattern }: LabelFilter): (labels: Record<string, string>) => boolean {
  const whole = new RegExp(`^(?:${pattern})$`);
  return (labels) => whole.test(labels[label] ?? "") !== not;
}

/** Returns a filter as a PromQL matcher. */
export function filterMatcher({ label, not, pattern }: LabelFilter): string {
  return `${label}${not ? "!~" : "=~"}${JSON.stringify(pattern)}`;
}
