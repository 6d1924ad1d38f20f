// Generated log lines of several formats, and what `grep` finds among them.
//
// JSON and logfmt lines share field names, two services share a statement, and some statements contain others.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDir } from "./process-kit.mjs";

const ADDRESSES = ["203.0.113.7", "203.0.113.8", "198.51.100.20"];
const PATHS = ["/healthz", "/cart", "/cart/pay"];
const STATUSES = [200, 200, 404, 500];
const LEVELS = ["info", "info", "warn", "error"];
const USERS = ["ann", "bob", "a.b+c"];

/** What a search is made of. Each occurs in some lines, in some case. */
export const TERMS = [...ADDRESSES, ...PATHS, "GET", "CART", "200", "500", "job", "a.b+c", "?v=", "is done", "ü"];

/** For each field, the extended regular expressions of which one matches a line that has `value`, itself one. */
const FIELDS = {
  ...Object.fromEntries(["status", "user", "path"].map((name) => [name, (value) => structured(name, value)])),
  access_status: (value) => [`HTTP/1.1" ${value} `],
  access_address: (value) => [`^${value} - - `],
  access_path: (value) => [`"[A-Z]+ ${value}[ ?]`],
};
const LABELS = ["service_name", "instance", "detected_level"];

/** The names that can be checked, with all their values. */
export const VALUES = {
  service_name: ["nginx", "api", "shop", "cron", "backup"],
  instance: ["web-1", "web-2"],
  detected_level: ["info", "warn", "error"],
  status: ["200", "404", "500"],
  user: USERS,
  path: PATHS,
  access_status: ["200", "404", "500"],
  access_address: ADDRESSES,
  access_path: [...PATHS, "/static/app.1.js", "/static/app.2.js"],
};
/** The other fields that the lines really have. */
export const OTHER_NAMES = ["level", "msg", "n", "access_method"];

export class LogCorpus {
  /** @param {number} count The lines have the indexes up to this, oldest first. */
  constructor(random, count) {
    this.lines = Array.from({ length: count }, (_, index) => generateLine(random, index));

    // The two files have the same line numbers.
    const dir = temporaryDir();
    this.textFile = join(dir, "texts");
    this.labelFile = join(dir, "labels");
    writeFileSync(this.textFile, this.lines.map(({ text }) => `${text}\n`).join(""));
    const labelsOf = (line) => LABELS.map((name) => `${name}=${line[name]}`).join(" ");
    writeFileSync(this.labelFile, this.lines.map((line) => `${labelsOf(line)}\n`).join(""));
  }

  /** The body of a push to Loki's API. */
  streams(timeMsOf) {
    return this.lines.map(({ service_name, instance, detected_level, text }, index) => ({
      stream: { service_name, instance },
      values: [[`${timeMsOf(index)}000000`, text, { detected_level }]],
    }));
  }

  withWord(word) {
    return grep(["-F", "-i", "-e", word, this.textFile]);
  }

  withValue(name, value) {
    if (LABELS.includes(name)) return grep(["-F", "-w", "-e", `${name}=${value}`, this.labelFile]);
    return grep(["-E", ...FIELDS[name](escapeRegex(value)).flatMap((regex) => ["-e", regex]), this.textFile]);
  }

  withPattern(pattern) {
    return grep(["-E", "-x", "-e", pattern.split("<_>").map(escapeRegex).join(".*"), this.textFile]);
  }
}

function generateLine({ pick }, n) {
  const [level, status, user, path] = [LEVELS, STATUSES, USERS, PATHS].map(pick);
  const url = pick([path, path, `/static/app.${pick([1, 2])}.js?v=${n}`]);
  const request = `"${pick(["GET", "GET", "POST"])} ${url} HTTP/1.1"`;
  const [service_name, text] = pick([
    ["nginx", `${pick(ADDRESSES)} - - [04/Jan/2027:09:00:00 +0000] ${request} ${status} ${n}`],
    ["api", JSON.stringify({ level, msg: "GET served", status, user, path, n })],
    ["shop", `level=${level} msg="Cart of Ü saved" status=${status} user=${user} path=${path} n=${n}`],
    pick([
      ["cron", `job ${n} done`],
      ["cron", `job ${n} failed twice but is done`],
      ["backup", `job ${n} done`],
    ]),
  ]);
  return { service_name, instance: pick(VALUES.instance), detected_level: level, text };
}

function structured(name, value) {
  return [`"${name}":"?${value}"?[,}]`, ` ${name}=${value} `];
}

function escapeRegex(text) {
  return text.replace(/[\\^$.*+?()[{|]/g, "\\$&");
}

/** Returns the indexes of the matching lines. */
function grep(args) {
  const env = { PATH: process.env.PATH, LC_ALL: "C.UTF-8" };
  const { status, stdout, stderr } = spawnSync("grep", ["-n", ...args], { encoding: "utf8", env });
  assert.ok(status === 0 || status === 1, stderr);
  return new Set([...stdout.matchAll(/^\d+/gm)].map(([number]) => Number(number) - 1));
}
