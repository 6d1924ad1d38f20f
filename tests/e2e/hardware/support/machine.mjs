// A server in QEMU: Debian with systemd, two NVMe drives, 6 SATA disks, 10 virtual disks, 3 network ports and a BMC.
//
// Its root file system is a copy-on-write view of the cached image, so every boot starts from the same state.
// The guest's /share is the directory `share` of the machine's own directory, which also has its console.log.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, truncateSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Bmc } from "./bmc.mjs";
import { FIRMWARE_DIRS, startEmulator } from "./emulators.mjs";

/** Debian 13 has Linux 6.12, whose scsi_debug can make a single drive hang. Debian 12 (bookworm) has Linux 6.1. */
export const RELEASE = process.env.STROBE_GUEST_RELEASE ?? "trixie";

/** QEMU's user-mode network passes what is sent here to the host's loopback address. */
export const HOST_ADDRESS = "10.0.2.2";
/** With `reachesHost`, this address leads to the same port of the guest, which is smartctl_exporter's. */
export const FORWARDED_ADDRESS = "127.0.0.1:9633";

/** The guest's paths of its disks. Kernel names, such as sda, differ from boot to boot. */
export const SATA_DISKS = Array.from({ length: 6 }, (_, index) => `/dev/disk/by-id/ata-QEMU_HARDDISK_SATA${index}`);
export const VIRTUAL_DISKS = Array.from(
  { length: 10 },
  (_, index) => `/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_virtual${index}`,
);
export const NVME_DRIVES = [0, 1].map((index) => `/dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_NVME${index}`);
/** The bit of an NVMe drive's critical warning that says that its media are failing. */
export const NVME_RELIABILITY_DEGRADED = 4;
const DISK_BYTES = 256 << 20;

/** A boot takes a minute of an idle core, and much longer on a loaded machine. */
const COMMAND_S_MAX = 15 * 60;
/** Waits for udev, for longer than its default of 2 minutes. */
export const SETTLE = `udevadm settle --timeout=${COMMAND_S_MAX}`;

/** Builds the guest's image unless it is cached, and returns its directory. */
export function buildImage() {
  const script = fileURLToPath(new URL("build-image", import.meta.url));
  return execFileSync(script, [RELEASE], { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();
}

export class Machine {
  /** @type {Bmc | undefined} Only in the process that has booted the machine. */
  bmc;
  /** @type {import("../../../../viz/web/test/process-kit.mjs").Program | undefined} Likewise. */
  qemu;

  #dir;
  #lastCommand = Promise.resolve();

  /**
   * With `reachesHost`, the guest can reach whatever this process can, so use it only in a network namespace.
   * QEMU cannot forward UDP from a restricted guest. Without `hasArrayDisks` it has 1 SATA disk and no virtual one,
   * and boots faster.
   */
  static async boot(dir, { reachesHost = false, hasArrayDisks = true } = {}) {
    const machine = new Machine(dir);
    mkdirSync(machine.share, { recursive: true });
    machine.bmc = await Bmc.start(dir);

    const args = [
      ...systemArgs(buildImage()),
      ...diskArgs(dir, hasArrayDisks),
      ...networkArgs(reachesHost),
      ...machine.bmc.qemuArgs,
    ];
    machine.qemu = startEmulator("qemu-system-x86_64", args, { cwd: dir });
    await machine.qemu.waitUntil("QEMU listens", () => existsSync(join(dir, "commands.sock")));
    await machine.run(`
      ${SETTLE}
      modprobe --all ipmi_si ipmi_devintf
      ip link set eth0 up
      ip address add 10.0.2.15/24 dev eth0`);
    return machine;
  }

  /** Attaches to the machine that runs in `dir`. */
  constructor(dir) {
    this.#dir = dir;
    this.share = join(dir, "share");
  }

  /** Runs a bash script in the guest, checks that all its commands succeed, and returns its output. */
  async run(script) {
    const { code, output } = await this.tryRun(script);
    assert.equal(code, 0, `${script}\n${output}`);
    return output.trim();
  }

  /** The guest runs one script at a time. @returns {Promise<{ code: number, output: string }>} */
  tryRun(script) {
    const result = this.#lastCommand.then(async () => {
      const id = randomUUID();
      const request = `${id} ${Buffer.from(script).toString("base64")}`;
      const reply = await this.#exchange("commands.sock", request, (line) => line.startsWith(id));
      const [, code, output] = reply.split(" ");
      return { code: Number(code), output: Buffer.from(output, "base64").toString() };
    });
    this.#lastCommand = result.catch(() => {});
    return result;
  }

  /** Sends a command of the QEMU Machine Protocol, and returns its result. */
  async qmp(execute, args = {}) {
    const requests = [{ execute: "qmp_capabilities" }, { execute, arguments: args, id: "command" }];
    const text = requests.map((request) => JSON.stringify(request)).join("\n");
    const reply = JSON.parse(await this.#exchange("qmp.sock", text, (line) => JSON.parse(line).id === "command"));
    assert.ifError(reply.error);
    return reply.return;
  }

  /** Sets the critical warning bits in the health log of the drive whose serial number is NVME`index`. */
  setNvmeWarning(index, value) {
    return this.qmp("qom-set", { path: `/machine/peripheral/nvme${index}`, property: "smart_critical_warning", value });
  }

  /** Plugs in or pulls the cable of eth1 or eth2. */
  setLink(name, up) {
    return this.qmp("set_link", { name, up });
  }

  async #exchange(socketName, request, isReply) {
    const socket = connect(join(this.#dir, socketName));
    socket.setTimeout(COMMAND_S_MAX * 1000, () => socket.destroy(new Error(`no reply on ${socketName}`)));
    socket.write(`${request}\n`);
    try {
      for await (const line of createInterface({ input: socket })) if (isReply(line)) return line;
      throw new Error(`QEMU has ended; see ${join(this.#dir, "console.log")}`);
    } finally {
      socket.destroy();
    }
  }
}

function systemArgs(image) {
  const kernelOptions = [
    "console=ttyS0 rw loglevel=4 panic=-1 net.ifnames=0",
    `systemd.default_timeout_start_sec=${COMMAND_S_MAX} udev.event_timeout=${COMMAND_S_MAX}`,
    // These only make the emulation faster.
    "mitigations=off init_on_alloc=0 cryptomgr.notests nokaslr norandmaps tsc=reliable",
  ].join(" ");
  return [
    ...FIRMWARE_DIRS.flatMap((path) => ["-L", path]),
    ...["-nodefaults", "-no-reboot", "-display", "none", "-machine", "q35", "-cpu", "Nehalem", "-m", "1024"],
    ...["-kernel", join(image, "vmlinuz"), "-initrd", join(image, "initramfs"), "-append", kernelOptions],
    ...["-drive", `file=${join(image, "root.img")},format=raw,if=virtio,snapshot=on`],
    ...["-virtfs", "local,path=share,mount_tag=share,security_model=none"],
    ...["-serial", "file:console.log", "-qmp", "unix:qmp.sock,server=on,wait=off"],
    ...["-chardev", "socket,id=commands,path=commands.sock,server=on,wait=off"],
    ...["-device", "virtio-serial", "-device", "virtserialport,chardev=commands,name=commands"],
    ...["-device", "virtio-rng"],
  ];
}

function diskArgs(dir, hasArrayDisks) {
  const addDisk = (id, device) => {
    writeFileSync(join(dir, `${id}.img`), "");
    truncateSync(join(dir, `${id}.img`), DISK_BYTES);
    return ["-drive", `id=${id},file=${id}.img,format=raw,if=none,cache=unsafe`, "-device", `${device},drive=${id}`];
  };
  const nvme = (_, index) => addDisk(`flash${index}`, `nvme,id=nvme${index},serial=NVME${index}`);
  const sata = (_, index) => addDisk(`sata${index}`, `ide-hd,bus=ide.${index},serial=SATA${index}`);
  const virtual = (_, index) => addDisk(`virtual${index}`, "scsi-hd");
  if (!hasArrayDisks) return [...NVME_DRIVES.flatMap(nvme), ...SATA_DISKS.slice(0, 1).flatMap(sata)];
  return [
    ...NVME_DRIVES.flatMap(nvme),
    ...SATA_DISKS.flatMap(sata),
    ...["-device", "virtio-scsi", ...VIRTUAL_DISKS.flatMap(virtual)],
  ];
}

/** eth0 leads to the host. eth1 and eth2 are for a bond, and lead nowhere. */
function networkArgs(reachesHost) {
  return ["eth0", "eth1", "eth2"].flatMap((id) => {
    const access = reachesHost && id === "eth0" ? `hostfwd=tcp:${FORWARDED_ADDRESS}-:9633` : "restrict=on";
    return ["-netdev", `user,id=${id},ipv6=off,${access}`, "-device", `virtio-net,netdev=${id},romfile=`];
  });
}
