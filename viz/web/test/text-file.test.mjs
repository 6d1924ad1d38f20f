// A dashboard's file, as editors and shells save it.
import assert from "node:assert/strict";
import { File } from "node:buffer";
import { test } from "node:test";
import { load } from "./load.mjs";

const { readTextFile } = await load("pages/dashboards/list/text-file");

const TEXT = '{\r\n"title": "Größe 温度 📈"\r\n}';
const read = (bytes) => readTextFile(new File([bytes], "shop.json"));
const utf16 = (text) => Buffer.from(`\ufeff${text}`, "utf16le");

for (const [encoding, bytes] of Object.entries({
  "UTF-8": Buffer.from(TEXT),
  "UTF-8 with a byte order mark": Buffer.from(`\ufeff${TEXT}`),
  "UTF-16 from PowerShell": utf16(TEXT),
  "big-endian UTF-16": utf16(TEXT).swap16(),
})) {
  test(`${encoding} is read`, async () => assert.equal(await read(bytes), TEXT));
}

test("a replacement character that the file itself has is kept", async () => {
  assert.equal(await read(Buffer.from('"\ufffd"')), '"\ufffd"');
});

for (const [encoding, title] of Object.entries({
  "Windows-1252": "Gr\xf6\xdfe",
  "Windows-1251": "\xd1\xe5\xf2\xfc",
  "Shift JIS": "\x89\xb7\x93\x78",
})) {
  test(`${encoding} is refused with the file, the line and the remedy`, () =>
    assert.rejects(read(Buffer.from(`{\r\n"title": "${title}"\r\n}`, "latin1")), {
      message: "Cannot read shop.json: line 2 is not valid UTF-8. Save the file as UTF-8.",
    }));
}

test("UTF-16 that is cut inside a character is refused", () =>
  assert.rejects(read(utf16(TEXT).subarray(0, -1)), /line 3 is not valid UTF-16LE/));
