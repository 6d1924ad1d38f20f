// Certificate authorities and certificates from openssl, all with P-256 keys.

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDir } from "../../../../viz/web/test/process-kit.mjs";

const DAY_S = 86_400;
const CONFIG = `
[ca]
default_ca = issuer
[issuer]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
policy = policy
[policy]
commonName = supplied
[authority]
basicConstraints = critical, CA:true
keyUsage = keyCertSign
[server]
extendedKeyUsage = serverAuth
subjectAltName = DNS:*.shop.test, IP:127.0.0.1
[client]
extendedKeyUsage = clientAuth
`;

/**
 * Issues a certificate that expires in `days`, which may be negative. Without `issuer` it is self-signed.
 * The result's `cert` and `key` are options for a TLS server, and `cert` has the chain without its root.
 *
 * @param {"authority" | "server" | "client"} purpose
 */
export function issue(purpose, name, { issuer, days = 90 } = {}) {
  const dir = temporaryDir();
  const openssl = (...args) => execFileSync("openssl", args.flat(), { cwd: dir, stdio: "pipe" });
  const certFile = join(dir, "cert.pem");
  const keyFile = join(dir, "key.pem");
  writeFileSync(join(dir, "config"), CONFIG);
  writeFileSync(join(dir, "index"), "");

  // Before OpenSSL 3.4, only `openssl ca` takes dates in the past.
  const nowS = Math.floor(Date.now() / 1000);
  const expiresS = nowS + days * DAY_S;
  const date = (unixS) => new Date(unixS * 1000).toISOString().replace(/[-:T]|\.000/g, "");
  openssl(
    ["req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"],
    ["-subj", `/CN=${name}`, "-keyout", keyFile, "-out", "request"],
  );
  openssl(
    ["ca", "-batch", "-notext", "-config", "config", "-extensions", purpose, "-in", "request", "-out", certFile],
    ["-startdate", date(nowS - 30 * DAY_S), "-enddate", date(expiresS)],
    issuer ? ["-cert", issuer.certFile, "-keyfile", issuer.keyFile] : ["-selfsign", "-keyfile", keyFile],
  );

  const cert = readFileSync(certFile, "utf8") + (issuer?.issuer ? issuer.cert : "");
  return { cert, key: readFileSync(keyFile, "utf8"), certFile, keyFile, expiresS, issuer };
}

/** Returns a private root, an intermediate, and a server's certificate from that. */
export function issueChain() {
  const root = issue("authority", "Root", { days: 3650 });
  const intermediate = issue("authority", "Intermediate", { issuer: root, days: 365 });
  return { root, intermediate, leaf: issue("server", "Shop", { issuer: intermediate }) };
}
