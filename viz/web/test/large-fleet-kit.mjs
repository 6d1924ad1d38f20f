// A large fleet for the fleet page. Thousands of agents would be too slow, so the hosts are added to the live stream
// and to the list of hosts. They are named node-0 and up, and their values change each second.

import { once } from "node:events";
import { createServer, request } from "node:http";
import { json } from "node:stream/consumers";
import { WebSocket, WebSocketServer } from "ws";
import { editLiveMessages } from "./live-kit.mjs";

const RACKS = 50;
const SITES = ["berlin", "lisbon", "osaka"];
const HOSTS_PATH = "/api/strobe/v1/hosts";

/** Returns a `prepare` for `visitPage` that adds `count` hosts. */
export function withExtraHosts(count) {
  const { identities, listed } = extraHosts(count);
  return async (page) => {
    await page.route(`**${HOSTS_PATH}`, async (route) => {
      try {
        await route.fulfill({ json: [...(await (await route.fetch()).json()), ...listed] });
      } catch {
        // The page has closed while the request ran.
      }
    });
    await editLiveMessages(page, `(${hostAdder})(${JSON.stringify(identities)}, ${figures})`);
  };
}

/**
 * Starts a proxy on loopback that adds `count` hosts, with history, to the Strobe at `url`. It is for measurements:
 * unlike `withExtraHosts`, it takes no time of the page's own thread.
 */
export async function startLargeFleetProxy(url, count) {
  const { identities, listed, addHistory } = extraHosts(count);
  const extend = hostAdder(identities, figures);
  const server = createServer((incoming, response) => {
    const isList = incoming.url === HOSTS_PATH;
    const headers = { ...incoming.headers, host: new URL(url).host, "accept-encoding": "identity" };
    const forwarded = request(url + incoming.url, { method: incoming.method, headers }, async (answer) => {
      if (!isList) return answer.pipe(response.writeHead(answer.statusCode, answer.headers));
      response.setHeader("content-type", "application/json").end(JSON.stringify([...(await json(answer)), ...listed]));
    });
    incoming.pipe(forwarded.on("error", () => response.destroy()));
  });

  new WebSocketServer({ server }).on("connection", (page, { url: path }) => {
    const strobe = new WebSocket(url.replace("http", "ws") + path).on("error", () => page.terminate());
    const opened = new Promise((resolve) => strobe.on("open", resolve));
    page.on("message", (text) => opened.then(() => strobe.send(String(text))));
    page.on("close", () => strobe.terminate());
    strobe.on("message", (text) => page.send(JSON.stringify(addHistory(extend(JSON.parse(text))))));
  });

  await once(server.listen(0, "127.0.0.1"), "listening");
  return { url: `http://127.0.0.1:${server.address().port}`, stop: () => server.close().closeAllConnections() };
}

function extraHosts(count) {
  const identities = Array.from({ length: count }, (_, i) => ({
    id: `extra-${i}`,
    instance: `node-${i}`,
    state: "fresh",
    version: "0.1.0",
    kernel: "6.1.0-18-amd64",
  }));
  const listed = identities.map((host, i) => ({
    ...host,
    job: "node",
    interval_ms: 1000,
    labels: { rack: `r${i % RACKS}`, site: SITES[i % SITES.length] },
  }));

  // The terms are busy CPU time, all CPU time, and bytes received and sent.
  const addHistory = (message) => {
    const { count: points, terms = [] } = message.answer?.data ?? {};
    if (terms.length !== 4) return message;
    identities.forEach(({ instance }, i) => {
      const past = Array.from({ length: points }, (_, point) => figures(i, point));
      const lines = [past.map((it) => it.cpu), past.map(() => 1), past.map((it) => it.rx), past.map((it) => it.tx)];
      lines.forEach((line, term) => Object.assign(terms[term], { [instance]: line }));
    });
    return message;
  };
  return { identities, listed, addHistory };
}

/** Returns a function that adds hosts to a message. Like `figures`, it also runs in the page, without this module. */
function hostAdder(identities, figuresOf) {
  return (message) => {
    const second = Math.floor(message.now_ms / 1000);
    if (!message.hosts) return message;
    return {
      ...message,
      hosts: message.hosts.concat(identities.map((host, i) => ({ ...host, ...figuresOf(i, second) }))),
    };
  };
}

/** Multiplying by primes scatters the values, so that sorting by them has work to do. */
function figures(i, second) {
  const share = (prime, percentMax) => ((i * prime + second * (1 + (i % 3))) % percentMax) / 100;
  return {
    cores: 4,
    cpu: share(37, 61),
    load1: share(37, 307),
    mem: (20 + ((i * 53) % 59)) / 100,
    disk_busy: share(17, 23),
    fs: i % 97 === 13 ? 0.93 : (10 + ((i * 29) % 41)) / 100,
    rx: Math.round(1e7 * share(71, 89)),
    tx: Math.round(1e6 * share(13, 83)),
    pressure: { cpu: share(7, 5), memory: 0, io: share(11, 3) },
  };
}
