// Podman with its Docker API on a Unix socket, and containers in each kind of network.

import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { Program, temporaryDir } from "./scrapers.mjs";

const IMAGE = "localhost/box:1";

export async function startPodman() {
  const dir = temporaryDir();
  const options = "--cgroup-manager cgroupfs --runtime runc --events-backend none --storage-driver vfs".split(" ");
  const spawn = (args) => new Program("podman", [...options, "--network-config-dir", join(dir, "networks"), ...args]);
  const command = (line) => spawn(line.split(" ")).succeeded();
  const limits = `--cgroup-parent /${process.env.STROBE_TEST_GROUP} --ulimit nofile=1024:1024 --ulimit nproc=1024:1024`;
  const run = (name, flags) => command(`run -d --pull never ${limits} --name ${name} ${flags} ${IMAGE} /sleep 600`);

  mkdirSync(join(dir, "image"));
  copyFileSync("/bin/busybox", join(dir, "image/sleep"));
  await new Program("tar", ["-C", join(dir, "image"), "-cf", join(dir, "image.tar"), "."]).succeeded();
  await spawn(["import", join(dir, "image.tar"), IMAGE]).succeeded();

  await command("network create --disable-dns --subnet 10.89.1.0/24 --label com.example.zone=public front");
  await command("network create --disable-dns --subnet 10.89.2.0/24 --internal back");
  const ports = "-p 127.0.0.1:8080:80 -p 127.0.0.1:8443:443 -p 127.0.0.1:5353:53/udp";
  await run("web", `--network front,back ${ports} --label app=web --label prometheus.io/path=/größe --label empty=`);
  await run("db", "--network back --label app=db --label 9-lives=yes");
  await run("dns", "--network front -p 127.0.0.1:5354:53/udp");
  await run("sidecar", "--network container:db");
  await run("on-host", "--network host");
  await run("offline", "--network none");
  await command(`create --name never-started ${IMAGE} /sleep 600`);

  const socket = join(dir, "docker.sock");
  const service = spawn(["system", "service", "--time", "0", `unix://${socket}`]);
  await service.waitUntil("Podman listens", () => existsSync(socket));
  return { socket, command, run, stop: () => service.kill() };
}
