// An import resumes after an interruption, and names and skips a damaged block.

import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { afterEach, before, test } from "node:test";
import { BLOCK_SAMPLES, blockNames, launchImport, writeBlocks } from "./support/blocks.mjs";
import { instant, values } from "./support/client.mjs";
import { HOUR_MS, START_MS, sequence } from "./support/float-data.mjs";
import { startBroker, stopAll, temporaryDir } from "./support/servers.mjs";

const DAMAGES = [
  ["meta.json", (path) => writeFileSync(path, "{")],
  ["index", (path) => truncateSync(path, 100)],
  ["index", (path) => flipByte(path, 20)],
  ["chunks/000001", (path) => flipByte(path, 20)],
  ["chunks/000001", (path) => rmSync(path)],
  ["tombstones", (path) => flipByte(path, 6)],
];
const BLOCK_COUNT = DAMAGES.length + 2;

let dir;
before(async () => {
  dir = await writeBlocks(sequence(BLOCK_COUNT, (at) => START_MS - 2 * (BLOCK_COUNT - at) * HOUR_MS));
});
afterEach(stopAll);

test("a killed import resumes with the blocks that are missing", async (t) => {
  const strobe = await startBroker();
  let writeCount = 0;
  const proxy = createServer((incoming, response) => {
    if (incoming.url.startsWith("/api/v1/write") && ++writeCount === 4) return first.kill();
    const options = { method: incoming.method, headers: incoming.headers, agent: false };
    incoming.pipe(
      request(strobe.url + incoming.url, options, (it) => it.pipe(response.writeHead(it.statusCode, it.headers))),
    );
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close().closeAllConnections());

  const target = { url: `http://127.0.0.1:${proxy.address().port}` };
  const first = launchImport(target, dir);
  const { output } = await first.ended;
  assert.equal(await sampleCount(strobe), 3 * BLOCK_SAMPLES, output);

  assert.match(await launchImport(target, dir).succeeded(), /Resuming/);
  assert.equal(writeCount, BLOCK_COUNT + 1);
  assert.equal(await sampleCount(strobe), BLOCK_COUNT * BLOCK_SAMPLES);
});

test("damaged blocks are named, and can be imported after a repair", async () => {
  const strobe = await startBroker();
  const copy = temporaryDir();
  cpSync(dir, copy, { recursive: true });
  const damaged = blockNames(copy).slice(1, -1);
  DAMAGES.forEach(([file, damage], at) => damage(join(copy, damaged[at], file)));

  const { code, output } = await launchImport(strobe, copy).ended;
  assert.equal(code, 1, output);
  DAMAGES.forEach(([file], at) => assert.ok(output.includes(`${damaged[at]}: ${file}`), output));
  // The first and the last block are intact. So is the second of the 2 chunks in the file with a flipped byte.
  assert.equal(Math.floor((await sampleCount(strobe)) / BLOCK_SAMPLES), 2);

  cpSync(dir, copy, { recursive: true });
  await launchImport(strobe, copy).succeeded();
  assert.equal(await sampleCount(strobe), BLOCK_COUNT * BLOCK_SAMPLES);
});

test("a directory without blocks is an error", async () => {
  const { code, output } = await launchImport(await startBroker(), temporaryDir()).ended;
  assert.equal(code, 1);
  assert.match(output, /no readable blocks/);
});

async function sampleCount(strobe) {
  return (await values(strobe, "count_over_time(level[1d])", instant(START_MS)))[0];
}

function flipByte(path, offset) {
  const bytes = readFileSync(path);
  bytes[offset] ^= 0xff;
  writeFileSync(path, bytes);
}
