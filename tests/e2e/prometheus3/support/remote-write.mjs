// Encodes remote-write 1.0 and 2.0. A series is `{ labels, samples, histograms }`, with pairs of milliseconds and value.

import assert from "node:assert/strict";
import { post } from "./client.mjs";

/** Stands for the stale marker, since JavaScript need not keep the bits of a NaN. */
export const STALE = Symbol("stale");
const CONTENT_TYPES = { 1: "application/x-protobuf", 2: "application/x-protobuf;proto=io.prometheus.write.v2.Request" };
/** Three tags, a length, a double and a varint. */
const SAMPLE_BYTES_MAX = 3 + 1 + 8 + 10;

/** Sends series, and asserts that all are accepted. */
export async function write(server, series, version = 1) {
  const { status, body } = await tryWrite(server, series, version);
  assert.equal(status, 204, body);
}

export const tryWrite = (server, series, version = 1) =>
  postWrite(server, snappy(encode(series, version)), version, "snappy");

export const postWrite = (server, body, version, encoding) =>
  post(server, "/api/v1/write", body, { "content-type": CONTENT_TYPES[version], "content-encoding": encoding });

export function encode(series, version) {
  const symbols = [""];
  const reference = (symbol) => varint(symbols.push(symbol) - 1);
  const messages = series.map(({ labels, samples = [], histograms = [] }) => {
    const pairs = Object.entries(labels).sort();
    const floats = floatSamples(samples);
    const natives = histograms.map(([atMs, it]) => bytes(version === 1 ? 4 : 3, histogram(it), integer(15, atMs)));
    if (version === 1) return bytes(1, pairs.map(label), floats, natives);
    return bytes(5, bytes(1, pairs.flat().map(reference)), floats, natives);
  });
  return concat(version === 1 ? messages : [symbols.map((symbol) => string(4, symbol)), messages]);
}

/** Snappy without compression: the length, then one literal whose length takes 4 bytes. */
export const snappy = (message) =>
  concat([varint(message.length), Buffer.of(0xfc), Buffer.from(Uint32Array.of(message.length - 1).buffer), message]);

/** Writes all samples into one buffer, since the aged store has millions of them. */
function floatSamples(samples) {
  const buffer = Buffer.allocUnsafe(samples.length * SAMPLE_BYTES_MAX);
  let end = 0;
  for (const [atMs, value] of samples) {
    // The sample's tag, its length, the value as field 1, and the time as field 2.
    const start = end;
    buffer[start] = 0x12;
    buffer[start + 2] = 0x09;
    if (value === STALE) float(STALE).copy(buffer, start + 3);
    else buffer.writeDoubleLE(value, start + 3);
    buffer[start + 11] = 0x10;
    end = start + 12;

    let rest = atMs;
    while (rest >= 128) {
      const higher = Math.floor(rest / 128);
      buffer[end++] = 128 + (rest - higher * 128);
      rest = higher;
    }
    buffer[end++] = rest;
    buffer[start + 1] = end - start - 2;
  }
  return buffer.subarray(0, end);
}

function histogram({ count, sum, schema, zeroThreshold, zeroCount, negative, positive, bounds, isFloat, isGauge }) {
  return [
    isFloat ? [double(2, count), double(7, zeroCount)] : [integer(1, count), integer(6, zeroCount)],
    double(3, sum),
    integer(4, zigzag(schema)),
    double(5, zeroThreshold),
    buckets(8, negative, isFloat),
    buckets(11, positive, isFloat),
    isGauge ? integer(14, 3) : [],
    bounds ? bytes(16, bounds.map(float)) : [],
  ];
}

function buckets(number, countsByIndex, isFloat) {
  const indexes = [...countsByIndex.keys()].sort((a, b) => a - b);
  const counts = indexes.map((index) => countsByIndex.get(index));
  const spans = [];
  indexes.forEach((index, at) => {
    const offset = index - (indexes[at - 1] ?? -1) - 1;
    if (at > 0 && offset === 0) spans.at(-1).length++;
    else spans.push({ offset, length: 1 });
  });

  const delta = (count, at) => varint(zigzag(count - (counts[at - 1] ?? 0)));
  return [
    spans.map(({ offset, length }) => bytes(number, integer(1, zigzag(offset)), integer(2, length))),
    isFloat ? bytes(number + 2, counts.map(float)) : bytes(number + 1, counts.map(delta)),
  ];
}

function bytes(number, ...parts) {
  const body = concat(parts);
  return concat([varint(number * 8 + 2), varint(body.length), body]);
}

const concat = (parts) => Buffer.concat(parts.flat(Infinity));
const septets = (n) => (n < 128 ? [n] : [128 + (n % 128), ...septets(Math.floor(n / 128))]);
const varint = (n) => Buffer.from(septets(n));
const zigzag = (n) => (n < 0 ? -2 * n - 1 : 2 * n);
const float = (value) =>
  Buffer.from((value === STALE ? BigUint64Array.of(0x7ff0000000000002n) : Float64Array.of(value)).buffer);
const integer = (number, value) => [varint(number * 8), varint(value)];
const double = (number, value) => [varint(number * 8 + 1), float(value)];
const string = (number, text) => bytes(number, Buffer.from(text));
const label = ([name, value]) => bytes(1, string(1, name), string(2, value));
