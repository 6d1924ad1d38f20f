// Live and broken sites on loopback. None of them keeps the process from exiting.

import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { createServer as createTcpServer } from "node:net";
import { deflateRawSync, deflateSync, gzipSync } from "node:zlib";

/** Nothing listens there. */
export const CLOSED_PORT = 1;
/** It is in every page, and must never be in a reason. */
export const PRIVATE_TEXT = "card-4111";

const PAGE = `<h1>Welcome back</h1> ${PRIVATE_TEXT}`;
const MEBIBYTE = Buffer.alloc(1 << 20, "x");

/** By the first part of the path. Each gets the second part, decoded, as `argument`. */
const PAGES = {
  status: ({ response, argument }) => response.writeHead(Number(argument)).end(PAGE),
  switched: ({ response, site }) => response.writeHead(site.status).end(PAGE),
  redirect: ({ response, argument }) => response.writeHead(302, { location: argument }).end(),
  loop: ({ response }) => response.writeHead(302, { location: "/loop" }).end(),
  cookie({ request, response }) {
    if (request.headers.cookie === "visited=1") response.end(PAGE);
    else response.writeHead(302, { location: "/cookie", "set-cookie": "visited=1; Path=/" }).end();
  },
  "set-cookies"({ response, argument }) {
    const { cookies, to } = JSON.parse(argument);
    response.writeHead(302, { location: to, "set-cookie": cookies }).end();
  },
  "needs-cookie": ({ request, response }) => response.writeHead(request.headers.cookie === "s=1" ? 200 : 403).end(),
  capitals: ({ request, response }) => response.writeHead(request.rawHeaders.includes("User-Agent") ? 200 : 400).end(),
  gzip: ({ response }) => response.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync(PAGE)),
  xgzip: ({ response }) => response.writeHead(200, { "content-encoding": "X-Gzip" }).end(gzipSync(PAGE)),
  zlib: ({ response }) => response.writeHead(200, { "content-encoding": "deflate" }).end(deflateSync(PAGE)),
  deflate: ({ response }) => response.writeHead(200, { "content-encoding": "deflate" }).end(deflateRawSync(PAGE)),
  split({ response }) {
    response.write("<h1>Welco");
    setTimeout(() => response.end("me back</h1>"), 200);
  },
  hints({ response }) {
    response.writeEarlyHints({ link: "</style.css>; rel=preload; as=style" });
    setTimeout(() => response.end(PAGE), 50);
  },
  truncated: ({ response }) =>
    response.writeHead(200, { "content-length": 1000 }).write(PAGE, () => response.destroy()),
  drip: ({ response }) => drip(response, PAGE),
  flood({ response }) {
    const write = () => response.write(MEBIBYTE);
    response.on("drain", write);
    write();
  },
};

/**
 * Serves `PAGES`, by HTTPS if there are `tls` options. Any other path is a page with status 200.
 * The result's `requests` lists what has arrived, and its `status` is that of /switched.
 */
export async function startSite(tls, address) {
  const site = { requests: [], status: 200 };
  const respond = (request, response) => {
    const clientName = request.socket.getPeerCertificate?.().subject?.CN;
    site.requests.push({ path: request.url, headers: request.headers, clientName });

    const [, name, argument] = request.url.split("/").map(decodeURIComponent);
    if (Object.hasOwn(PAGES, name)) PAGES[name]({ request, response, argument, site });
    else response.end(PAGE);
  };
  const server = tls ? createHttpsServer(tls, respond) : createHttpServer(respond);
  const port = await listen(server, address);
  const url = (path = "/", host = "www.shop.test") => `${tls ? "https" : "http"}://${host}:${port}${path}`;
  const requestsFor = (path) => site.requests.filter((request) => request.path === path);
  return Object.assign(site, { server, port, url, requestsFor });
}

/** Calls `respond` with a connection once its client has sent something. `sockets` has the open connections. */
export async function startRawSite(respond = () => {}) {
  const sockets = new Set();
  const server = createTcpServer((socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    // Clients give up on these sites, which may reset the connection.
    socket.on("error", () => {});
    socket.once("data", () => respond(socket));
  });
  return { server, sockets, port: await listen(server) };
}

/** Writes `data` again and again, more often than any timeout for a single read would allow. */
export function drip(stream, data) {
  const timer = setInterval(() => stream.write(data), 100).unref();
  stream.on("close", () => clearInterval(timer));
}

/** Returns the path of a page that redirects to `location`. */
export const redirectTo = (location) => `/redirect/${encodeURIComponent(location)}`;

/** Returns the path of a page that sets `cookies`, and redirects to `to`. */
export const setCookies = (cookies, to) => `/set-cookies/${encodeURIComponent(JSON.stringify({ cookies, to }))}`;

async function listen(server, host = "127.0.0.1") {
  server.on("connection", (socket) => socket.unref());
  await once(server.listen({ host, port: 0, backlog: 2048 }).unref(), "listening");
  return server.address().port;
}
