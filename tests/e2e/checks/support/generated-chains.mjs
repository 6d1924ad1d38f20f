// Generates a chain of 1 to 4 certificates from a seed. The seed decides everything but the keys.

import { createHash, generateKeyPairSync, sign } from "node:crypto";
import {
  AUTHORITY_GROUPS,
  extension,
  LEAF_GROUPS,
  SATISFIED_CONSTRAINTS,
  SERVER_AUTH,
  SUBJECT_TRAITS,
  UNUSUAL_LEAVES,
} from "./chain-traits.mjs";
import {
  bits,
  COMMON_NAME,
  directory,
  distinguishedName,
  dns,
  element,
  integer,
  ip,
  NULL,
  ORGANIZATION,
  octets,
  oid,
  sequence,
  TRUE,
  utcTime,
} from "./der.mjs";

const DAY_MS = 86_400_000;
const KEY_TYPES = {
  "P-192": ["ec", { namedCurve: "P-192" }],
  "P-256": ["ec", { namedCurve: "P-256" }],
  "P-384": ["ec", { namedCurve: "P-384" }],
  "P-521": ["ec", { namedCurve: "P-521" }],
  "explicit P-256": ["ec", { namedCurve: "P-256", paramEncoding: "explicit" }],
  Ed25519: ["ed25519"],
  "RSA-1024": ["rsa", { modulusLength: 1024 }],
  "RSA-2048": ["rsa", { modulusLength: 2048 }],
};
const ECDSA_ARCS = { sha1: "1", sha256: "3.2", sha384: "3.3", sha512: "3.4" };
const RSA_ARCS = { sha1: 5, sha256: 11, sha384: 12, sha512: 13 };

/** By type and depth. Chains share keys, but no names. */
const keys = new Map();

/**
 * Returns the `host` to request, the server's `key`, and the PEM of the `leaf`, of the `intermediates` that the server
 * sends and of the `trusted` certificates. `traits` describes the chain.
 */
export function generateChain(seed) {
  const { plans, traits } = planChain(seed);

  let issuer;
  const certificates = [];
  for (const plan of plans.toReversed()) {
    issuer = issueCertificate(plan, issuer, seed);
    certificates.unshift(issuer);
  }

  const [leaf, ...authorities] = certificates;
  const bundle = (members) => members.map((member) => member.pem).join("");
  return {
    seed,
    traits,
    host: leaf.host,
    commonName: leaf.commonName,
    key: leaf.key.pem,
    leaf: leaf.pem,
    intermediates: bundle(authorities.filter((authority) => authority.isSent)),
    trusted: bundle(certificates.filter((certificate) => certificate.isTrusted)),
  };
}

/** Returns the plan of each certificate, from the leaf to the root. */
function planChain(seed) {
  let drawCount = 0;
  const draw = () => createHash("sha256").update(`${seed} ${drawCount++}`).digest().readUInt32BE();
  const pick = (choices) => choices[draw() % choices.length];
  const isOneIn = (count) => draw() % count === 0;

  const length = pick([1, 2, 2, 3, 3, 3, 4, 4]);
  const plans = Array.from({ length }, (_, depth) => ordinaryPlan(depth, depth === length - 1));
  const traits = [];
  const apply = (plan, group) => {
    const [label, trait] = pick(Object.entries(group));
    Object.assign(plan, trait, { extensions: { ...plan.extensions, ...trait.extensions } });
    traits.push(`${plan.role}: ${label}`);
  };

  // Some rules matter only in combinations that chance alone would seldom produce.
  const [leaf, ...authorities] = plans;
  if (isOneIn(3)) apply(leaf, UNUSUAL_LEAVES);
  if (length > 1 && isOneIn(6)) {
    apply(pick(plans.slice(0, -1)), { trusted: { isTrusted: true } });
    if (isOneIn(2)) apply(plans.at(-1), { untrusted: { isTrusted: false } });
  }
  if (length > 1 && isOneIn(10)) {
    apply(pick(authorities), SATISFIED_CONSTRAINTS);
    apply(leaf, SUBJECT_TRAITS);
  }

  // One defect hides all others, so a chain has few traits.
  for (let count = pick([1, 1, 1, 2, 2, 3]); count > 0; count--) {
    const plan = pick([leaf, ...plans]);
    apply(plan, pick(plan === leaf ? LEAF_GROUPS : AUTHORITY_GROUPS));
  }
  return { plans, traits: [`length ${length}`, ...traits] };
}

function ordinaryPlan(depth, isRoot) {
  const leaf = {
    role: "leaf",
    host: "www.shop.test",
    commonName: "www.shop.test",
    extensions: {
      extendedKeyUsage: [extension("extendedKeyUsage", sequence(SERVER_AUTH))],
      subjectAltName: [extension("subjectAltName", sequence(dns("*.shop.test"), ip(127, 0, 0, 1)))],
    },
  };
  const authority = {
    role: isRoot ? "root" : `issuer ${depth}`,
    commonName: `Authority ${depth}`,
    extensions: {
      basicConstraints: [extension("basicConstraints", sequence(TRUE), TRUE)],
      keyUsage: [extension("keyUsage", bits(5), TRUE)],
    },
  };
  return {
    ...(depth === 0 ? leaf : authority),
    depth,
    version: 3,
    serial: depth + 1,
    startDays: -30,
    endDays: 90,
    keyType: "P-256",
    digest: "sha256",
    moreAttributes: [],
    authority: { key: "right" },
    hasExtensions: true,
    isTrusted: isRoot,
    isSent: !isRoot,
  };
}

/** Without `parent`, the certificate is self-signed. */
function issueCertificate(plan, parent, seed) {
  const attributes = [[ORGANIZATION, `Chain ${seed}`], [COMMON_NAME, plan.commonName], ...plan.moreAttributes];
  const subject = plan.isSelfIssued && parent ? parent.subject : distinguishedName(attributes);
  const certificate = { ...plan, subject, issuerName: parent?.subject ?? subject, key: keyFor(plan) };
  const issuer = parent ?? certificate;

  const extensions = Object.values({
    subjectKeyIdentifier: [extension("subjectKeyIdentifier", octets(`key ${plan.depth}`))],
    authorityKeyIdentifier: [extension("authorityKeyIdentifier", authorityIdentifier(plan.authority, issuer))],
    ...plan.extensions,
  }).flat();
  const algorithm = signatureAlgorithm(issuer.key.type, plan.digest);
  const signed = sequence(
    plan.version === 1 ? [] : element(0xa0, integer(plan.version - 1)),
    integer(plan.serial),
    algorithm,
    issuer.subject,
    sequence(...[plan.startDays, plan.endDays].map((days) => utcTime(Date.now() + days * DAY_MS))),
    subject,
    certificate.key.publicDer,
    plan.hasExtensions ? element(0xa3, sequence(...extensions)) : [],
  );

  const signature = sign(issuer.key.type === "ed25519" ? null : plan.digest, signed, issuer.key.privateKey);
  if (plan.hasBadSignature) signature[signature.length - 1] ^= 1;
  const base64 = sequence(signed, algorithm, element(0x03, [0], signature)).toString("base64");
  const lines = ["-----BEGIN CERTIFICATE-----", ...base64.match(/.{1,64}/g), "-----END CERTIFICATE-----", ""];
  return { ...certificate, pem: lines.join("\n") };
}

/** Each of the three fields is "right", "wrong" or absent. */
function authorityIdentifier({ key, name, serial }, issuer) {
  const stranger = distinguishedName([[COMMON_NAME, "Stranger"]]);
  return sequence(
    key ? element(0x80, key === "right" ? `key ${issuer.depth}` : "unknown key") : [],
    name ? element(0xa1, directory(name === "right" ? issuer.issuerName : stranger)) : [],
    serial ? element(0x82, [serial === "right" ? issuer.serial : 99]) : [],
  );
}

function signatureAlgorithm(keyType, digest) {
  if (keyType === "ec") return sequence(oid(`1.2.840.10045.4.${ECDSA_ARCS[digest]}`));
  if (keyType === "rsa") return sequence(oid(`1.2.840.113549.1.1.${RSA_ARCS[digest]}`), NULL);
  return sequence(oid("1.3.101.112"));
}

function keyFor({ keyType, depth }) {
  const id = `${keyType} ${depth}`;
  if (!keys.has(id)) {
    const [type, options] = KEY_TYPES[keyType];
    const { privateKey, publicKey } = generateKeyPairSync(type, options);
    const pem = privateKey.export({ type: "pkcs8", format: "pem" });
    keys.set(id, { type, privateKey, pem, publicDer: publicKey.export({ type: "spki", format: "der" }) });
  }
  return keys.get(id);
}
