// What the shipped units deny to strobe-hardware and strobe-kernel, and that both still do their work.

import assert from "node:assert/strict";
import { values } from "../../prometheus3/support/client.mjs";
import { bootHost, installKernelHelper, startStrobe, untilStored } from "../support/host.mjs";
import { NVME_DRIVES } from "../support/machine.mjs";
import { addSasDisks } from "../support/sas.mjs";

/** Each gets a file that only root may read. */
const SECRET_DIRS = [
  ...["/etc/ssh", "/etc/strobe", "/usr/local/etc", "/root", "/home/user", "/boot", "/efi"],
  ...["/var/backups", "/var/lib", "/var/log", "/var/spool", "/var/tmp", "/tmp", "/dev/shm"],
  ...["/run/credentials/other.service", "/run/secrets", "/media", "/mnt", "/opt", "/srv", "/.snapshots", "/sysroot"],
];
const SECRET_FILES = [...SECRET_DIRS.map((dir) => `${dir}/secret`), "/swapfile", "/swap.img"];

/**
 * Prints the outcome of each argument: a file to open, or a system call by its number on x86_64.
 * Perl is the only program in the guest that can make any system call.
 */
const PROBE = String.raw`
  my $parameters = "\0" x 120;
  my %calls = (
    io_uring_setup => sub { syscall(425, 1, $parameters) },
    keyctl => sub { syscall(250, 0, -4, 1) }, # the ID of the user's keyring
    shmget => sub { syscall(29, 0, 4096, 0600) },
  );
  for my $name (@ARGV) {
    my $is_allowed = $calls{$name} ? $calls{$name}->() >= 0 : open(my $file, "<", $name);
    print "$name: ", ($is_allowed ? "allowed" : $!), "\n";
  }`;
const EPERM = /^Operation not permitted$/;
const HIDDEN = /^(No such file or directory|Permission denied)$/;

/** @type {import("../../drills/table.mjs").Row} */
export const CONFINEMENT_ROW = {
  name: "confinement",
  setups: ["qemu"],
  minutes: 3,
  async run(installation, _step, check) {
    const [broker] = installation.brokers;
    const machine = await bootHost(installation);
    await installKernelHelper(machine);
    const neighbour = await prepareGuest(machine);

    await check("strobe-hardware cannot read root's files", () =>
      assertDenied(machine, "strobe-hardware", ["/etc/shadow", "/proc/kcore", ...SECRET_FILES], HIDDEN),
    );
    await check("it cannot read other processes' files, environment or memory", () => {
      const paths = [1, neighbour].flatMap((pid) => [
        `/proc/${pid}/root/etc/shadow`,
        `/proc/${pid}/environ`,
        `/proc/${pid}/mem`,
      ]);
      return assertDenied(machine, "strobe-hardware", paths, HIDDEN);
    });
    await check("it cannot use io_uring, keyrings or shared memory", () =>
      assertDenied(machine, "strobe-hardware", ["io_uring_setup", "keyctl", "shmget"], EPERM),
    );
    await check("it sees the names of other processes, to find exporters", async () => {
      const path = `/proc/${neighbour}/comm`;
      assert.deepEqual(await probeInUnit(machine, "strobe-hardware", [path]), { [path]: "allowed" });
    });
    await check("strobe-kernel cannot use io_uring", () =>
      assertDenied(machine, "strobe-kernel", ["io_uring_setup"], EPERM),
    );

    await addSasDisks(machine, 1);
    await startStrobe(installation, machine);
    await check("strobe-hardware reports NVMe, SATA and SAS drives, and the BMC", async () => {
      await untilStored(broker, `count(smartctl_device_smart_status == 1) == ${NVME_DRIVES.length + 2}`);
      await untilStored(broker, "ipmi_up == 1");
      assert.deepEqual(await values(broker, 'ipmi_temperature_celsius{name="CPU1 Temp"}'), [45]);
    });
    await check("strobe-kernel reports", async () => {
      await machine.run("systemctl start strobe-kernel");
      await untilStored(broker, "sum(strobe_workload_cpu_wait_seconds_count) > 0");
    });
  },
};

/** Writes the secrets and the probe. Returns the PID of a service that runs as root without capabilities. */
function prepareGuest(machine) {
  return machine.run(`
    for path in ${SECRET_FILES.join(" ")}; do install -D -m 600 /etc/hostname $path; done
    cat >/usr/local/bin/probe.pl <<'PERL'${PROBE}\nPERL
    systemd-run --quiet --unit=neighbour --service-type=exec --property=CapabilityBoundingSet= sleep infinity
    systemctl show --value --property=MainPID neighbour`);
}

/** Root must succeed outside the unit, or a wrong path or a kernel without io_uring would pass. */
async function assertDenied(machine, unit, names, expectedError) {
  const unconfined = parseOutcomes(await machine.run(probeCommand(names)));
  const confined = await probeInUnit(machine, unit, names);
  for (const name of names) {
    assert.equal(unconfined[name], "allowed", `${name} outside the unit: ${unconfined[name]}`);
    assert.match(confined[name], expectedError, `${name} in ${unit}: ${confined[name]}`);
  }
  return `${names.length} refused`;
}

/** Runs the probe in a copy of the installed unit, in place of its program. */
async function probeInUnit(machine, unit, names) {
  const overrides = [
    ...["[Service]", "Type=oneshot", "Restart=no", "StandardOutput=file:/run/probe-output"],
    ...["ExecStart=", `ExecStart=${probeCommand(names)}`],
  ];
  const output = await machine.run(`
    rm -f /run/probe-output
    printf '%s\\n' '${overrides.join("' '")}' |
      cat /usr/lib/systemd/system/${unit}.service - >/run/systemd/system/probe.service
    systemctl daemon-reload
    systemctl start probe || { journalctl --unit=probe --lines=10; false; }
    cat /run/probe-output`);
  return parseOutcomes(output);
}

const probeCommand = (names) => `/usr/bin/perl /usr/local/bin/probe.pl ${names.join(" ")}`;

const parseOutcomes = (output) => Object.fromEntries(output.split("\n").map((line) => line.split(": ")));
