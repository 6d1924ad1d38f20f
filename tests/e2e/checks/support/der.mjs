// Encodes the parts of certificates in DER (ITU-T X.690), also those that openssl refuses to issue.

export function element(tag, ...parts) {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const size = content.length;
  if (size < 0x80) return Buffer.from([tag, size, ...content]);
  const sizeBytes = size < 0x100 ? [size] : [size >> 8, size & 0xff];
  return Buffer.from([tag, 0x80 | sizeBytes.length, ...sizeBytes, ...content]);
}

export const NULL = element(0x05);
export const TRUE = element(0x01, [0xff]);
export const sequence = (...parts) => element(0x30, ...parts);
export const octets = (bytes) => element(0x04, bytes);
export const utf8 = (text) => element(0x0c, text);

/** `value` is from -128 to 127. */
export const integer = (value) => element(0x02, [value & 0xff]);

/** Returns a bit string of at most one byte, in which `positions` are set. */
export function bits(...positions) {
  if (positions.length === 0) return element(0x03, [0]);
  const byte = positions.reduce((sum, position) => sum | (0x80 >> position), 0);
  return element(0x03, [7 - Math.max(...positions), byte]);
}

export function oid(text) {
  const [first, second, ...rest] = text.split(".").map(Number);
  const base128 = (arc, flag = 0) => [...(arc > 0x7f ? base128(arc >> 7, 0x80) : []), (arc & 0x7f) | flag];
  return element(0x06, ...[40 * first + second, ...rest].map((arc) => base128(arc)));
}

export function utcTime(unixMs) {
  const digits = new Date(unixMs).toISOString().replace(/\D/g, "");
  return element(0x17, `${digits.slice(2, 14)}Z`);
}

/** Each attribute is a pair of an object identifier and a text. */
export function distinguishedName(attributes) {
  const encode = ([id, text]) => sequence(oid(id), id === EMAIL_ADDRESS ? element(0x16, text) : utf8(text));
  return sequence(...attributes.map((attribute) => element(0x31, encode(attribute))));
}

// The kinds of GeneralName (RFC 5280, 4.2.1.6).
export const email = (address) => element(0x81, address);
export const dns = (name) => element(0x82, name);
export const directory = (name) => element(0xa4, name);
export const uri = (text) => element(0x86, text);
export const ip = (...bytes) => element(0x87, bytes);

export const COMMON_NAME = "2.5.4.3";
export const ORGANIZATION = "2.5.4.10";
export const EMAIL_ADDRESS = "1.2.840.113549.1.9.1";
