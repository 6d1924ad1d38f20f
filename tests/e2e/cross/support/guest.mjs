// Boots Debian's armhf kernel in QEMU, with BusyBox and an agent in its initramfs, and runs commands on its console.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Program, temporaryDir } from "../../../../viz/web/test/process-kit.mjs";

/** QEMU's user-mode network passes what is sent here to the host's loopback address. */
const HOST_ADDRESS = "10.0.2.2";
const MODULES = ["virtio_mmio", "virtio_net", "virtio_rng", "tcp_diag"];
const KERNEL_OPTIONS = [
  "console=ttyAMA0 panic=-1",
  // The console is for the shell alone.
  "loglevel=0",
  // Debian reserves 16 MB for devices that this machine lacks.
  "cma=0",
  // Writes to /dev/kmsg are otherwise rate-limited.
  "printk.devkmsg=on",
];

const initScript = (modules) => `#!/bin/busybox sh
/bin/busybox mkdir -p /proc /sys /dev
/bin/busybox mount -t proc proc /proc
/bin/busybox --install -s /bin
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t cgroup2 cgroup /sys/fs/cgroup
for module in ${modules.join(" ")}; do insmod /$module && rm /$module; done
ip link set lo up
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
stty -echo -onlcr
echo "the guest is ready"
while read -r command; do eval "$command" </dev/null; echo "[exit $?]"; done
`;

/** Downloads the kernel unless it is cached, and returns its directory. */
const fetchKernel = () => run(fileURLToPath(new URL("fetch-kernel", import.meta.url)), []).trim();

/**
 * Runs this test file again in a network namespace that has only loopback, and exits. Returns only inside it.
 * With `restrict=on`, QEMU cannot forward a guest's UDP, and without it the guest could reach any host.
 */
export function enterNetworkNamespace() {
  if (Object.keys(networkInterfaces()).join() === "lo" && process.env.STROBE_TEST_NAMESPACE) return;
  fetchKernel();

  const user = process.getuid() === 0 ? [] : ["--map-root-user"];
  const script = 'ip link set lo up && exec "$@"';
  const args = ["--net", ...user, "sh", "-c", script, "sh", process.execPath, ...process.execArgv, process.argv[1]];
  const env = { ...process.env, STROBE_TEST_NAMESPACE: "1" };
  const { status, error } = spawnSync("unshare", args, { stdio: "inherit", env });
  assert.ifError(error);
  process.exit(status ?? 1);
}

export class Guest {
  /** `agent` is the path of a static program for armv7. The guest is killed when test `t` ends. */
  static async boot(t, { agent, memoryMib }) {
    const root = fetchKernel();
    const [release] = readdirSync(join(root, "lib/modules"));
    const options = {
      machine: "virt,highmem=off",
      cpu: "cortex-a15",
      m: `${memoryMib}`,
      display: "none",
      serial: "stdio",
      kernel: join(root, `boot/vmlinuz-${release}`),
      initrd: packInitramfs({ root, release, agent }),
      append: KERNEL_OPTIONS.join(" "),
      netdev: "user,id=net,ipv6=off",
    };
    const args = Object.entries(options).flatMap(([name, value]) => [`-${name}`, value]);
    const devices = ["-nodefaults", "-device", "virtio-net-device,netdev=net", "-device", "virtio-rng-device"];
    const qemu = new Program("qemu-system-arm", [...args, ...devices, "-no-reboot"], { stdin: "pipe" });
    t.after(() => qemu.kill());

    await qemu.waitUntil("the guest has booted", () => qemu.output().includes("the guest is ready\n"));
    return new Guest(qemu);
  }

  constructor(qemu) {
    this.qemu = qemu;
  }

  /** Runs one line in the guest's shell, checks that it succeeds, and returns its output. */
  async run(command) {
    const start = this.qemu.output().length;
    this.qemu.child.stdin.write(`${command}\n`);
    const findEnd = () => /^(.*)\[exit (\d+)\]\n/s.exec(this.qemu.output().slice(start));
    const [, output, code] = await this.qemu.waitUntil(`\`${command}\` ends`, findEnd);
    assert.equal(code, "0", `${command}: ${output}`);
    return output.trim();
  }

  /** Starts the agent as the host `guest`. The shell's variable `agent` has its pid. */
  async startAgent(broker, flags = "") {
    const token = (await broker.command("token", "create")).trim();
    const address = broker.quic.replace("127.0.0.1", HOST_ADDRESS);
    const identity = `--dir /state --broker ${address} --token ${token} --instance guest`;
    await this.run(`strobe-agent ${identity} ${flags} >>/agent.log 2>&1 & agent=$!`);
  }

  stopAgent = () => this.run("kill $agent && wait $agent");
}

/** Returns the path of a new initramfs. */
function packInitramfs({ root, release, agent }) {
  const dir = temporaryDir();
  const tree = join(dir, "tree");
  mkdirSync(join(tree, "bin"), { recursive: true });
  copyFileSync(join(root, "bin/busybox"), join(tree, "bin/busybox"));
  copyFileSync(agent, join(tree, "bin/strobe-agent"));

  const plan = run("/sbin/modprobe", ["--all", "--dirname", root, "--set-version", release, "-D", ...MODULES]);
  const modules = [...new Set(plan.match(/(?<=^insmod )\S+/gm))];
  for (const path of modules) copyFileSync(path, join(tree, basename(path)));
  writeFileSync(join(tree, "init"), initScript(modules.map((path) => basename(path))), { mode: 0o755 });

  run("sh", ["-c", "find . | cpio --quiet -o -H newc -R 0:0 >../initramfs"], tree);
  return join(dir, "initramfs");
}

const run = (program, args, cwd) => execFileSync(program, args, { cwd, encoding: "utf8", stdio: "pipe" });
