// A real nginx to put in front of the dashboard.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "./strobe-kit.mjs";

const MANUAL = readFileSync(new URL("../../../docs/security/https.md", import.meta.url), "utf8");
/** The `location` block that the manual recommends. It passes /strobe/ on to 127.0.0.1:7800. */
export const [, RECIPE] = /```nginx\n([^`]+)```/.exec(MANUAL);

/** Returns the port of an nginx with this `location` block. It ends with the test. */
export async function startNginx(t, location, scheme) {
  const dir = mkdtempSync(join(tmpdir(), "strobe-nginx-"));
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address();
  await once(probe.close(), "close");

  const certificate = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x -keyout key -out crt";
  execFileSync("openssl", certificate.split(" "), { cwd: dir, stdio: "ignore" });
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((it) => `${it}_temp_path ${dir}/${it};`);
  writeFileSync(
    join(dir, "nginx.conf"),
    `daemon off; master_process off; pid pid; error_log stderr crit; events {}
     http { access_log off; ${folders.join(" ")} ssl_certificate crt; ssl_certificate_key key;
       server { listen 127.0.0.1:${port} ${scheme === "https" ? "ssl" : ""}; ${location} } }`,
  );
  const nginx = spawn("nginx", ["-p", dir, "-c", join(dir, "nginx.conf")], { stdio: ["ignore", "ignore", "inherit"] });
  const ended = once(nginx, "close");
  t.after(async () => {
    nginx.kill();
    await ended;
    rmSync(dir, { recursive: true, force: true });
  });
  await until("nginx listens", async () => {
    const socket = connect(port, "127.0.0.1");
    const isOpen = await once(socket, "connect").catch(() => false);
    socket.destroy();
    return isOpen;
  });
  return port;
}
