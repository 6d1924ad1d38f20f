// The ways in which a generated certificate can differ from an ordinary one. Some are valid and some are not.
//
// A trait is a set of fields that replace those of `ordinaryPlan` in generated-chains.mjs. Its `extensions` are merged
// by name: each is a list of encoded extensions, which is empty to remove one. Traits come in groups, and a group is
// chosen first, so that a long list does not crowd out the others.

import {
  bits,
  COMMON_NAME,
  directory,
  distinguishedName,
  dns,
  EMAIL_ADDRESS,
  element,
  email,
  integer,
  ip,
  NULL,
  ORGANIZATION,
  octets,
  oid,
  sequence,
  TRUE,
  uri,
  utf8,
} from "./der.mjs";

const EXTENSION_IDS = {
  subjectKeyIdentifier: "2.5.29.14",
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  issuerAltName: "2.5.29.18",
  basicConstraints: "2.5.29.19",
  nameConstraints: "2.5.29.30",
  crlDistributionPoints: "2.5.29.31",
  certificatePolicies: "2.5.29.32",
  authorityKeyIdentifier: "2.5.29.35",
  policyConstraints: "2.5.29.36",
  extendedKeyUsage: "2.5.29.37",
  inhibitAnyPolicy: "2.5.29.54",
  authorityInfoAccess: "1.3.6.1.5.5.7.1.1",
  ipAddrBlocks: "1.3.6.1.5.5.7.1.7",
  autonomousSysIds: "1.3.6.1.5.5.7.1.8",
  proxyCertInfo: "1.3.6.1.5.5.7.1.14",
  nsCertType: "2.16.840.1.113730.1.1",
  unknownExtension: "1.3.6.1.4.1.32473.1",
};

export const extension = (name, value, ...flags) => sequence(oid(EXTENSION_IDS[name]), ...flags, octets(value));
export const SERVER_AUTH = oid("1.3.6.1.5.5.7.3.1");

const CLIENT_AUTH = oid("1.3.6.1.5.5.7.3.2");
const ANY_PURPOSE = oid("2.5.29.37.0");
const SITE = dns("www.shop.test");
const SITE_URI = uri("http://www.shop.test/");
const LOOPBACK = ip(127, 0, 0, 1);

const plain = (name, ...values) => ({ extensions: { [name]: values.map((value) => extension(name, value)) } });
const critical = (name, value) => ({ extensions: { [name]: [extension(name, value, TRUE)] } });
const without = (...names) => ({ extensions: Object.fromEntries(names.map((name) => [name, []])) });
const altNames = (...names) => plain("subjectAltName", sequence(...names));
const onlyCommonName = (commonName) => ({ ...without("subjectAltName"), commonName });
const subtrees = (tag, name) => sequence(element(tag, sequence(name)));
const table = (keys, toEntry) => Object.fromEntries(keys.map(toEntry));

/** A well-formed value of each extension that restricts no generated site. */
const SAMPLES = {
  subjectKeyIdentifier: octets("another key"),
  keyUsage: bits(0, 5),
  subjectAltName: sequence(SITE, LOOPBACK),
  issuerAltName: sequence(SITE_URI),
  basicConstraints: sequence(TRUE),
  nameConstraints: subtrees(0xa1, dns("bank.test")),
  crlDistributionPoints: sequence(sequence(element(0xa0, element(0xa0, SITE_URI)))),
  certificatePolicies: sequence(sequence(oid("2.23.140.1.2.1"))),
  authorityKeyIdentifier: sequence(),
  policyConstraints: sequence(element(0x80, [0])),
  extendedKeyUsage: sequence(SERVER_AUTH, CLIENT_AUTH),
  inhibitAnyPolicy: integer(0),
  authorityInfoAccess: sequence(sequence(oid("1.3.6.1.5.5.7.48.2"), SITE_URI)),
  ipAddrBlocks: sequence(sequence(octets([0, 1]), sequence(element(0x03, [0, 127])))),
  autonomousSysIds: sequence(element(0xa0, sequence(integer(64)))),
  proxyCertInfo: sequence(sequence(oid("1.3.6.1.5.5.7.21.1"))),
  nsCertType: bits(1, 5),
  unknownExtension: NULL,
};
const NAMES = Object.keys(SAMPLES);

const CONSTRAINED_NAMES = {
  "shop.test": dns("shop.test"),
  ".shop.test": dns(".shop.test"),
  "www.shop.test": SITE,
  "bank.test": dns("bank.test"),
  "every DNS name": dns(""),
  "127/8": ip(127, 0, 0, 0, 255, 0, 0, 0),
  "10/8": ip(10, 0, 0, 0, 255, 0, 0, 0),
  "mail at bank.test": email("bank.test"),
  "URIs at bank.test": uri("bank.test"),
  "O=Bank": directory(distinguishedName([[ORGANIZATION, "Bank"]])),
};

const NAME_CONSTRAINTS = Object.fromEntries(
  Object.entries(CONSTRAINED_NAMES).flatMap(([label, name]) => [
    [`permits ${label}`, critical("nameConstraints", subtrees(0xa0, name))],
    [`excludes ${label}`, plain("nameConstraints", subtrees(0xa1, name))],
  ]),
);

const PATTERNS = [
  ...["www.shop.test", "WWW.Shop.Test", "www.shop.test.", ".shop.test", "bank.test", "www.shop.test\0.bank.test"],
  ...[
    "*.shop.test",
    "*.shop.test.",
    "*.test",
    "*.test.",
    "*",
    "*.*.test",
    "www.*.test",
    "w*.shop.test",
    "*w.shop.test",
  ],
  ...["**.shop.test", "127.0.0.1", "*.0.0.1"],
];

/** For any certificate. */
const COMMON_GROUPS = [
  {
    "version 1": { version: 1, hasExtensions: false },
    "version 1 with extensions": { version: 1 },
    "version 2 with extensions": { version: 2 },
    "no extensions": { hasExtensions: false },
  },
  {
    "no basicConstraints": without("basicConstraints"),
    "no basicConstraints or keyUsage": without("basicConstraints", "keyUsage"),
    "CA:false": critical("basicConstraints", sequence()),
    "CA:false with pathlen": critical("basicConstraints", sequence(integer(1))),
    "non-critical CA:true": plain("basicConstraints", sequence(TRUE)),
    ...table([-1, 0, 1, 2], (limit) => [
      `pathlen:${limit}`,
      critical("basicConstraints", sequence(TRUE, integer(limit))),
    ]),
  },
  {
    "no keyUsage": without("keyUsage"),
    ...table([[], [0], [1], [2], [4], [5], [6], [0, 5]], (set) => [
      `keyUsage bits [${set}]`,
      critical("keyUsage", bits(...set)),
    ]),
  },
  {
    "no extendedKeyUsage": without("extendedKeyUsage"),
    "empty extendedKeyUsage": plain("extendedKeyUsage", sequence()),
    clientAuth: plain("extendedKeyUsage", sequence(CLIENT_AUTH)),
    anyExtendedKeyUsage: plain("extendedKeyUsage", sequence(ANY_PURPOSE)),
    "anyExtendedKeyUsage and serverAuth": plain("extendedKeyUsage", sequence(ANY_PURPOSE, SERVER_AUTH)),
    ...table([[], [0], [1], [5], [6]], (set) => [`nsCertType bits [${set}]`, plain("nsCertType", bits(...set))]),
  },
  table(NAMES, (name) => [name, plain(name, SAMPLES[name])]),
  table(NAMES, (name) => [`critical ${name}`, critical(name, SAMPLES[name])]),
  table(NAMES, (name) => [`duplicate ${name}`, plain(name, SAMPLES[name], SAMPLES[name])]),
  {
    ...table(NAMES, (name) => [`${name} of a wrong type`, plain(name, utf8("text"))]),
    ...table(NAMES, (name) => [`${name} with a wrong member`, plain(name, sequence(NULL))]),
    ...table(NAMES, (name) => [`truncated ${name}`, plain(name, SAMPLES[name].subarray(0, -1))]),
    "an empty distribution point": plain("crlDistributionPoints", sequence(sequence())),
    "a malformed directory name": altNames(SITE, LOOPBACK, directory(NULL)),
    "a malformed other name": altNames(SITE, LOOPBACK, element(0xa0, oid("1.2.3"))),
  },
  {
    "no key identifiers": without("subjectKeyIdentifier", "authorityKeyIdentifier"),
    "no subjectKeyIdentifier": without("subjectKeyIdentifier"),
    "no authorityKeyIdentifier": without("authorityKeyIdentifier"),
    "a wrong authority key": { authority: { key: "wrong" } },
    "the authority's serial": { authority: { name: "right", serial: "right" } },
    "a wrong authority serial": { authority: { key: "right", name: "right", serial: "wrong" } },
    "a wrong authority name": { authority: { key: "right", name: "wrong", serial: "right" } },
  },
  {
    "self-issued": { isSelfIssued: true },
    "self-issued without identifiers": { isSelfIssued: true, ...without("authorityKeyIdentifier") },
    trusted: { isTrusted: true },
    untrusted: { isTrusted: false },
    sent: { isSent: true },
  },
  {
    expired: { endDays: -2 },
    "not valid yet": { startDays: 2 },
    "ends soon": { endDays: 2 },
    "a bad signature": { hasBadSignature: true },
    "serial 0": { serial: 0 },
    "a negative serial": { serial: -5 },
  },
  {
    ...table(["P-192", "P-384", "P-521", "explicit P-256", "Ed25519", "RSA-1024", "RSA-2048"], (keyType) => [
      keyType,
      { keyType },
    ]),
    ...table(["sha1", "sha384", "sha512"], (digest) => [digest, { digest }]),
  },
];

export const AUTHORITY_GROUPS = [
  ...COMMON_GROUPS,
  NAME_CONSTRAINTS,
  NAME_CONSTRAINTS,
  { "not sent": { isSent: false } },
];

/** Names in the subject, to which name constraints apply too. */
export const SUBJECT_TRAITS = {
  "CN=bank.test": { commonName: "bank.test" },
  "CN=Shop": { commonName: "Shop" },
  "a second common name": { moreAttributes: [[COMMON_NAME, "bank.test"]] },
  "an email address in the subject": { moreAttributes: [[EMAIL_ADDRESS, "ops@shop.test"]] },
  "only an address as subjectAltName": { ...altNames(LOOPBACK), host: "127.0.0.1" },
  "only an address, and CN=bank.test": { ...altNames(LOOPBACK), host: "127.0.0.1", commonName: "bank.test" },
};

export const LEAF_GROUPS = [
  ...COMMON_GROUPS,
  SUBJECT_TRAITS,
  table(PATTERNS, (pattern) => [`DNS:${JSON.stringify(pattern)}`, altNames(dns(pattern))]),
  table(PATTERNS, (pattern) => [`only CN=${JSON.stringify(pattern)}`, onlyCommonName(pattern)]),
  {
    "only an address as common name": { ...onlyCommonName("127.0.0.1"), host: "127.0.0.1" },
    "subjectAltName with an address": altNames(LOOPBACK),
    "subjectAltName with an email address": altNames(email("ops@shop.test")),
    "subjectAltName with a URI": altNames(SITE_URI),
    "subjectAltName of all kinds": altNames(SITE, LOOPBACK, email("ops@shop.test"), SITE_URI),
    "subjectAltName with a second domain": altNames(SITE, LOOPBACK, dns("bank.test")),
    "empty subjectAltName": altNames(),
  },
  table(["127.0.0.1", "shop.test", "a.b.shop.test", "www.shop.test.", "my_host.shop.test"], (host) => [
    `asked as ${host}`,
    { host },
  ]),
];

/** webpki refuses these leaves, so that Strobe's own code verifies the chain. */
export const UNUSUAL_LEAVES = {
  "version 1": { version: 1, hasExtensions: false },
  "CA:true": critical("basicConstraints", sequence(TRUE)),
  "no subjectAltName": without("subjectAltName"),
  "critical certificatePolicies": critical("certificatePolicies", SAMPLES.certificatePolicies),
};

/** Constraints that an ordinary leaf satisfies. */
export const SATISFIED_CONSTRAINTS = table(
  ["permits shop.test", "excludes bank.test", "permits 127/8", "permits mail at bank.test"],
  (label) => [label, NAME_CONSTRAINTS[label]],
);
