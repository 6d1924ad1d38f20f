// nginx in front of an application. Its sites are a shop with steady visitors and a blog with none, each with its own log.

import { once } from "node:events";
import { chmodSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { MemoryDisk, MIB } from "./disks.mjs";

export const SHOP_URL = "http://127.0.0.1:8080";
export const BLOG_URL = "http://127.0.0.1:8081";
export const USUAL_DELAY_MS = 30;
export const APPLICATION_PORT = 3000;
/** Where the package puts them, and so where an agent that is not root looks. */
const LOGS = "/var/log/nginx";

export class Application {
  delayMs = USUAL_DELAY_MS;
  /** One of this many requests gets status 500. */
  failsOneIn = Number.POSITIVE_INFINITY;

  #requestCount = 0;
  #server = createServer((request, response) => {
    const fails = ++this.#requestCount % this.failsOneIn === 0 || request.url === "/broken";
    setTimeout(() => response.writeHead(fails ? 500 : 200).end(), this.delayMs);
  });

  async start() {
    await once(this.#server.listen(APPLICATION_PORT, "127.0.0.1"), "listening");
    return this;
  }

  stop() {
    this.#server.close().closeAllConnections();
  }
}

export async function startNginx(installation, { hasErrorLog = false } = {}) {
  // The mount hides the machine's own logs.
  new MemoryDisk(LOGS);
  const { path } = new MemoryDisk(join(installation.dir, "nginx"));
  chmodSync(installation.dir, 0o755);
  writeFileSync(join(path, "download"), Buffer.alloc(MIB));
  writeFileSync(join(path, "nginx.conf"), nginxConf(path));

  const errorLog = hasErrorLog ? join(LOGS, "error.log") : "stderr";
  const nginx = installation.startDaemon("nginx", ["nginx", "-e", errorLog, "-p", path, "-c", "nginx.conf"]);
  await nginx.waitUntil("nginx answers", async () => (await visit(SHOP_URL)) === 200);
  return { service: "nginx" };
}

/** Returns the status of a complete response. */
export async function visit(url) {
  const response = await fetch(url);
  await response.arrayBuffer();
  return response.status;
}

/** Requests the URL regularly, until the returned function is called. */
export function startVisits(url, intervalMs) {
  const timer = setInterval(() => visit(url).catch(() => {}), intervalMs);
  return () => clearInterval(timer);
}

/** The log format is that of docs/metrics/services.md. The download takes about 50 s. */
const nginxConf = (root) => `
  daemon off;
  user www-data;
  pid nginx.pid;
  events {}
  http {
    ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ")}
    log_format timed '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent '
                     '"$http_referer" "$http_user_agent" $request_time';
    root ${root};
    server {
      listen ${new URL(SHOP_URL).host};
      access_log ${LOGS}/access.log timed;
      location = / { proxy_pass http://127.0.0.1:${APPLICATION_PORT}; }
      location = /download { limit_rate 20k; }
    }
    server {
      listen ${new URL(BLOG_URL).host};
      access_log ${LOGS}/blog.access.log timed;
      location / { proxy_pass http://127.0.0.1:${APPLICATION_PORT}; }
    }
  }
`;
