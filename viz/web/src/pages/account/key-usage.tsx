// What to paste into the program that a new key is for.

import { Hint } from "../../ui/status";

interface KeyUsageProps {
  isWriter: boolean;
  secret: string;
  /** The server's certificate is signed by the fleet's own authority. */
  needsCa: boolean;
}

export function KeyUsage({ isWriter, secret, needsCa }: KeyUsageProps) {
  const base = new URL(".", location.href).href;
  const prometheusLines = [
    "remote_write:",
    `  - url: ${base}api/v1/write`,
    `    authorization: {credentials: ${secret}}`,
    ...(needsCa ? ["    tls_config: {ca_file: authority.crt}"] : []),
  ];

  // Every local user can read curl's arguments. `echo` is built into the shell, so it starts no process.
  const curl = `echo 'Authorization: Bearer ${secret}' | curl${needsCa ? " --cacert authority.crt" : ""} -H @-`;

  return (
    <>
      {isWriter ? (
        <>
          <h3>In prometheus.yml</h3>
          <pre class="usage">{prometheusLines.join("\n")}</pre>
        </>
      ) : (
        <>
          <h3>In Grafana</h3>
          <Hint>
            Add a Prometheus data source at <code>{base}</code> with basic authentication. Use any user name, and the
            key as the password.
          </Hint>
          <h3>With curl</h3>
          <pre class="usage">{`${curl} '${base}api/v1/query?query=up'`}</pre>
        </>
      )}
      {needsCa && (
        <Hint>
          The program also needs{" "}
          <a href="authority.crt" download>
            authority.crt
          </a>{" "}
          as its CA certificate.
        </Hint>
      )}
    </>
  );
}
