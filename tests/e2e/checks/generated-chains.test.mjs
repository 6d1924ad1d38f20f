// Strobe accepts no generated certificate chain that `openssl verify` refuses. It may refuse more.
//
// Each seed is one chain. `STROBE_SEED=N STROBE_SEEDS=COUNT` runs other seeds.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { before, test } from "node:test";
import { startGuardedStrobe } from "../../../viz/web/test/access-kit.mjs";
import { Program, temporaryDir, until } from "../../../viz/web/test/process-kit.mjs";
import { CHECK_TIMING, credentialsFlag } from "./support/checks.mjs";
import { clientWithKey } from "./support/client.mjs";
import { generateChain } from "./support/generated-chains.mjs";
import { startSite } from "./support/sites.mjs";

const FIRST_SEED = Number(process.env.STROBE_SEED ?? 0);
const SEED_COUNT = Number(process.env.STROBE_SEEDS ?? 400);
/** Bounds the listening sockets, and the roots that one broker searches. */
const BATCH_SIZE = 400;
/** Shares mean little in fewer chains. */
const SAMPLE_SIZE_MIN = 100;
/** As with curl on Debian, any trusted certificate may end a chain, and SHA-1 and RSA-1024 are refused. */
const AS_CURL = ["-partial_chain", "-auth_level", "2"];

const dir = temporaryDir();
const results = [];

before(async () => {
  for (let offset = 0; offset < SEED_COUNT; offset += BATCH_SIZE) {
    const length = Math.min(BATCH_SIZE, SEED_COUNT - offset);
    const chains = Array.from({ length }, (_, index) => generateChain(FIRST_SEED + offset + index));
    results.push(...(await compare(chains)));
  }
});

test("Strobe accepts no chain that OpenSSL refuses", () => {
  const wronglyAccepted = results.filter((result) => result.isAccepted && result.refusal && !result.followsCurl);
  assert.equal(wronglyAccepted.length, 0, wronglyAccepted.map(describeResult).join("\n"));
});

test("both accept a fair share of the chains, and both refuse one", {
  skip: SEED_COUNT < SAMPLE_SIZE_MIN,
}, (context) => {
  const accepted = results.filter((result) => result.isAccepted && !result.refusal).length;
  const refused = results.filter((result) => !result.isAccepted && result.refusal).length;
  const stricter = results.filter((result) => !result.isAccepted && !result.refusal).length;
  const asCurl = results.filter((result) => result.followsCurl).length;
  context.diagnostic(`of ${results.length} chains, both accept ${accepted} and both refuse ${refused}`);
  context.diagnostic(`only Strobe refuses ${stricter}, and it follows curl on ${asCurl}`);

  assert.ok(accepted > SEED_COUNT / 4);
  assert.ok(refused > SEED_COUNT / 5);
});

async function compare(chains) {
  const served = (await Promise.all(chains.map(serve))).filter(Boolean);
  const caFile = writePem("all-trusted", served.map((chain) => chain.trusted).join(""));
  const credentials = credentialsFlag([{ hosts: ["*.test", "*.test.", "127.0.0.1"], tls_config: { ca_file: caFile } }]);
  const strobe = await startGuardedStrobe({ args: ["--no-agent", ...CHECK_TIMING, credentials] });
  try {
    const operator = await clientWithKey(strobe, "operator", "--role=operator");
    const refusals = new Map();
    for (const chain of served) {
      const added = operator.add(`seed-${chain.seed}`, chain.url, { interval: "10s" });
      const [refusal] = await Promise.all([opensslRefusal(chain), added]);
      refusals.set(chain, refusal);
    }

    const rows = await until("every check has a result", async () => {
      const listed = await strobe.get("checks");
      const isComplete = listed.length === served.length && listed.every((row) => row.state !== "unknown");
      return isComplete && new Map(listed.map((row) => [row.check, row]));
    });
    await strobe.kill();

    const compared = [];
    for (const [chain, refusal] of refusals) {
      const isAccepted = rows.get(chain.url).state === "up" || chain.site.requests.length > 0;
      const followsCurl = isAccepted && isNameRuleOfCurl(chain, refusal) && (await curlAccepts(chain));
      compared.push({ seed: chain.seed, traits: chain.traits, isAccepted, refusal, followsCurl });
    }
    return compared;
  } finally {
    await strobe.stop();
    for (const { site } of served) site.server.close();
  }
}

/** Returns null if Node.js cannot load the certificate. */
async function serve(chain) {
  try {
    // At a higher level, the server would refuse to load the weak certificates.
    const site = await startSite({
      key: chain.key,
      cert: chain.leaf + chain.intermediates,
      ciphers: "DEFAULT@SECLEVEL=0",
    });
    return { ...chain, site, url: site.url("/", chain.host) };
  } catch (error) {
    if (/^ERR_(OSSL|SSL)_/.test(error.code)) return null;
    throw error;
  }
}

/** Returns OpenSSL's reasons, or null if it accepts the chain. */
async function opensslRefusal({ host, leaf, intermediates, trusted }) {
  const args = [
    ["verify", "-purpose", "sslserver", "-no-CApath", "-no-CAstore", ...AS_CURL],
    [isIP(host) ? "-verify_ip" : "-verify_hostname", host],
    trusted ? ["-CAfile", writePem("trusted", trusted)] : ["-no-CAfile"],
    intermediates ? ["-untrusted", writePem("intermediates", intermediates)] : [],
    writePem("leaf", leaf),
  ];
  const { code, output } = await new Program("openssl", args.flat()).ended;
  if (code === 0) return null;
  const reasons = [...output.matchAll(/depth lookup: (.*)/g)].map(([, reason]) => reason);
  return [...new Set(reasons)].join(", ") || output;
}

/**
 * curl matches names itself, and Strobe follows it in three cases: an address as the common name, a host with a
 * trailing dot, and a wildcard that stands for a label with an underscore.
 */
function isNameRuleOfCurl({ host, commonName }, refusal) {
  if (refusal === "IP address mismatch") return commonName === host;
  return refusal === "hostname mismatch" && (host.endsWith(".") || host.includes("_"));
}

async function curlAccepts({ url, trusted }) {
  const args = ["-qsS", "--noproxy", "*", "--ciphers", "DEFAULT@SECLEVEL=2", "--cacert", writePem("trusted", trusted)];
  const { code } = await new Program("curl", [...args, url]).ended;
  return code === 0;
}

function writePem(name, text) {
  const file = join(dir, `${name}.pem`);
  writeFileSync(file, text);
  return file;
}

function describeResult({ seed, refusal, traits }) {
  return `seed ${seed}: ${refusal} (${traits.join("; ")})`;
}
