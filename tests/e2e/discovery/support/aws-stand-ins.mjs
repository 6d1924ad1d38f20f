// Stand-ins for EC2 and its instance metadata service, written from their documentation. They cover what moto does
// not: signatures, pages without `MaxResults`, IPv6, and instances without an address.

import { createHash, createHmac } from "node:crypto";
import { jsonReply, startStandIn } from "./scrapers.mjs";

export const PAGED_TARGET_COUNT = 3;

const DUAL_STACK = `<privateIpAddress>10.4.0.2</privateIpAddress><vpcId>vpc-1</vpcId><subnetId>subnet-b</subnetId>
  <networkInterfaceSet>
    ${networkInterface(2, "subnet-b", { "2001:db8::1": false, "2001:db8::2": true })}
    ${networkInterface(0, "subnet-a", { "2001:db8::3": true })}
    ${networkInterface(1, "subnet-b", {})}
  </networkInterfaceSet>`;
const WINDOWS = `<privateIpAddress>10.4.0.1</privateIpAddress><platform>windows</platform>
  <ipAddress>192.0.2.7</ipAddress><dnsName/>
  <tagSet><item><key>a&amp;b</key><value> &#228;&#xA;&lt; </value></item></tagSet>`;
const NO_INTERFACES = "<privateIpAddress>10.4.0.3</privateIpAddress><vpcId>vpc-1</vpcId><subnetId>subnet-a</subnetId>";

/** Pages by their token. A token needs escaping, and a page may be empty without being the last. */
const PAGES = new Map([
  [null, { instances: [instance("windows", "a", WINDOWS), instance("no-address", "a", "")], next: "p+2/==" }],
  ["p+2/==", { instances: [], next: "p3" }],
  ["p3", { instances: [instance("dual-stack", "a", DUAL_STACK), instance("unknown-zone", "z", NO_INTERFACES)] }],
]);

/** It accepts only requests that are signed for `region` with `credentials`. */
export const startEc2StandIn = (region, credentials) =>
  startStandIn((request) => {
    if (!isSigned(request, region, credentials)) {
      const error = "<Error><Code>AuthFailure</Code><Message>The signature is wrong.</Message></Error>";
      return { status: 401, body: `<Response><Errors>${error}</Errors></Response>` };
    }

    const fields = new URLSearchParams(request.body || request.url.search);
    if (fields.get("Action") === "DescribeAvailabilityZones") {
      const zone = "<item><zoneName>zone-a</zoneName><zoneId>az-1</zoneId></item>";
      return xmlReply("DescribeAvailabilityZones", `<availabilityZoneInfo>${zone}</availabilityZoneInfo>`);
    }

    const page = PAGES.get(fields.get("NextToken"));
    if (!page) return { status: 400 };
    const reservation = `<item><ownerId>42</ownerId><instancesSet>${page.instances.join("")}</instancesSet></item>`;
    const nextToken = page.next ? `<nextToken>${page.next}</nextToken>` : "";
    return xmlReply("DescribeInstances", `<reservationSet>${reservation}</reservationSet>${nextToken}`);
  });

/** IMDSv2: every request needs the token that a PUT returns. */
export const startMetadataStandIn = (region, { accessKey, secretKey, sessionToken }) =>
  startStandIn(({ method, url, headers }) => {
    const token = `${secretKey}-metadata`;
    if (url.pathname === "/latest/api/token") {
      const ttl = headers["x-aws-ec2-metadata-token-ttl-seconds"];
      if (method !== "PUT" || !ttl) return { status: 400 };
      return { headers: { "x-aws-ec2-metadata-token-ttl-seconds": ttl }, body: token };
    }
    if (headers["x-aws-ec2-metadata-token"] !== token) return { status: 401 };

    switch (url.pathname) {
      case "/latest/dynamic/instance-identity/document":
        return jsonReply({ region });
      case "/latest/meta-data/placement/region":
        return { body: region };
      case "/latest/meta-data/iam/security-credentials/":
        return { body: "monitoring" };
      case "/latest/meta-data/iam/security-credentials/monitoring":
        return jsonReply({
          Code: "Success",
          AccessKeyId: accessKey,
          SecretAccessKey: secretKey,
          Token: sessionToken,
          Expiration: new Date(Date.now() + 3_600_000).toISOString().replace(/\.\d+/, ""),
        });
      default:
        return { status: 404 };
    }
  });

/** Verifies AWS Signature Version 4. A query must already be in its canonical order. */
function isSigned({ method, url, headers, body }, region, { accessKey, secretKey, sessionToken }) {
  const sha256 = (data) => createHash("sha256").update(data).digest("hex");
  const hmac = (key, data) => createHmac("sha256", key).update(data).digest();
  const parts = headers.authorization?.match(/Credential=([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)/);
  if (!parts || headers["x-amz-security-token"] !== sessionToken) return false;

  const [, credential, names, signature] = parts;
  const time = headers["x-amz-date"] ?? "";
  const scope = [time.slice(0, 8), region, "ec2", "aws4_request"];
  const headerLines = names.split(";").map((name) => `${name}:${headers[name]}\n`);
  const canonical = [method, url.pathname, url.search.slice(1), headerLines.join(""), names, sha256(body)];
  const signed = ["AWS4-HMAC-SHA256", time, scope.join("/"), sha256(canonical.join("\n"))].join("\n");
  const expected = [...scope, signed].reduce(hmac, `AWS4${secretKey}`).toString("hex");
  return credential === [accessKey, ...scope].join("/") && signature === expected;
}

function xmlReply(action, content) {
  const root = `<${action}Response xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">${content}</${action}Response>`;
  return { headers: { "content-type": "text/xml" }, body: `<?xml version="1.0" encoding="UTF-8"?>\n${root}` };
}

function instance(name, zone, content) {
  return `<item>${content}<instanceId>i-${name}</instanceId><imageId>ami-1</imageId><architecture>arm64</architecture>
    <instanceState><code>16</code><name>running</name></instanceState><instanceType>t4g.nano</instanceType>
    <placement><availabilityZone>zone-${zone}</availabilityZone></placement></item>`;
}

/** Its own `privateIpAddress` must not be taken for the instance's. */
function networkInterface(deviceIndex, subnet, isPrimaryByAddress) {
  const addresses = Object.entries(isPrimaryByAddress).map(
    ([address, isPrimary]) =>
      `<item><ipv6Address>${address}</ipv6Address><isPrimaryIpv6>${isPrimary}</isPrimaryIpv6></item>`,
  );
  return `<item><subnetId>${subnet}</subnetId><privateIpAddress>10.4.9.${deviceIndex}</privateIpAddress>
    <attachment><deviceIndex>${deviceIndex}</deviceIndex></attachment>
    <ipv6AddressesSet>${addresses.join("")}</ipv6AddressesSet></item>`;
}
