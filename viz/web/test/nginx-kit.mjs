// A real nginx to put in front of the dashboard.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { freeAddress, Program, temporaryDir } from "./process-kit.mjs";

const MANUAL = readFileSync(new URL("../../../docs/security/https.md", import.meta.url), "utf8");
/** The `location` block that the manual recommends. It passes /strobe/ on to 127.0.0.1:7800. */
export const [, RECIPE] = /```nginx\n([^`]+)```/.exec(MANUAL);

/** Returns the port of an nginx with this `location` block. It ends with the test. */
export async function startNginx(t, location, scheme) {
  const dir = temporaryDir();
  const port = Number((await freeAddress("tcp")).split(":")[1]);

  const certificate = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x -keyout key -out crt";
  execFileSync("openssl", certificate.split(" "), { cwd: dir, stdio: "ignore" });
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((it) => `${it}_temp_path ${dir}/${it};`);
  writeFileSync(
    join(dir, "nginx.conf"),
    `daemon off; master_process off; pid pid; error_log stderr crit; events {}
     http { access_log off; ${folders.join(" ")} ssl_certificate crt; ssl_certificate_key key;
       server { listen 127.0.0.1:${port} ${scheme === "https" ? "ssl" : ""}; ${location} } }`,
  );
  const nginx = new Program("nginx", ["-p", dir, "-c", join(dir, "nginx.conf")]);
  t.after(() => nginx.kill("SIGTERM"));
  await nginx.waitUntil("nginx listens", async () => {
    const socket = connect(port, "127.0.0.1");
    const isOpen = await once(socket, "connect").catch(() => false);
    socket.destroy();
    return isOpen;
  });
  return port;
}
