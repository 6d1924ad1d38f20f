// Processes, files, HTTP requests and waiting, inside the namespaces of scripts/test-kubernetes.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { dirname } from "node:path";
import { text } from "node:stream/consumers";
import { Program, until } from "../../../../viz/web/test/process-kit.mjs";

export const WORK = "/run/test";
assert.equal(process.env.HOME, WORK, "this changes mounts and networks: run it with scripts/test-kubernetes");

/** Returns a command's output, or throws with its error output. */
export function run(program, ...args) {
  return execFileSync(program, args, { cwd: WORK, encoding: "utf8", stdio: "pipe", timeout: 120_000 }).trim();
}

/** A background process that logs to NAME.log. If it is not stopped, it ends with the PID namespace. */
export class Daemon extends Program {
  constructor(name, [program, ...args], env = {}) {
    super(program, args, { cwd: WORK, env, logFile: `${process.env.LOG_DIR}/${name}.log` });
    this.child.unref();
  }
}

/** Writes a file and returns its path. An object is written as JSON, which is also YAML. */
export function write(path, content, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content, null, 2), { mode });
  return path;
}

/** Throws unless the response has a 2xx status. The options are those of `https.request`, and `body`. */
export async function request(url, { body, ...options } = {}) {
  const client = url.startsWith("https") ? https : http;
  const sent = client.request(url, { agent: false, signal: AbortSignal.timeout(60_000), ...options }).end(body);
  const [response] = await once(sent, "response");
  const content = await text(response);
  assert.ok(response.statusCode < 300, `${url}: ${response.statusCode} ${content}`);
  return { headers: response.headers, json: () => JSON.parse(content) };
}

/** Repeats `check` until it does not throw, and returns its result. After a timeout, it throws the last error. */
export async function eventually(check, timeoutSeconds = 60) {
  let result;
  let failure;
  const passes = async () => {
    try {
      result = await check();
      return true;
    } catch (error) {
      failure = error;
      return false;
    }
  };
  await until("the check passes", passes, { timeoutMs: timeoutSeconds * 1000, intervalMsMax: 1000 }).catch(() => {
    throw failure;
  });
  return result;
}
