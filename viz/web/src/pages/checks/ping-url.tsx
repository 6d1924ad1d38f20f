// The dialog that shows a job's URL once, with a `curl` command that fails unless the run is recorded.

import type { VNode } from "preact";
import { get, getText } from "../../api/client";
import { useQuery } from "../../api/query";
import { Copyable, shellCommand } from "../../ui/copyable";
import { InfoDialog } from "../../ui/dialog";
import { QueryView } from "../../ui/query-view";
import { Hint, Notice } from "../../ui/status";

/** By default, curl takes a redirect for a success. Following none with `-L` makes it an error. */
const CURL = "curl -fsSL --max-redirs 0 -m 10 --retry 5 -o /dev/null";
/** A job's working directory is not known. */
const AUTHORITY_FILE = "~/strobe-authority.crt";

export function PingUrlDialog({ url }: { url: string }): VNode {
  const authority = useQuery((signal) => loadAuthority(url, signal), [url], { retryMs: 3000 });
  return (
    <InfoDialog title="The job's URL">
      <Notice tone="warn">Copy it now: it is shown only once. Anyone who has it can report runs of this job.</Notice>
      <Copyable text={url} />
      <QueryView subject="the certificate" query={authority}>
        {({ pem }) => <Commands url={url} pem={pem} />}
      </QueryView>
      <Hint>
        Append <code>/start</code> to report the start, <code>/fail</code> for a failure, or <code>/$?</code> for the
        exit code. Add <code>--data-raw "TEXT"</code> to leave a message on the job's page.
      </Hint>
    </InfoDialog>
  );
}

function Commands({ url, pem }: { url: string; pem: string | null }): VNode {
  return (
    <>
      {pem && (
        <div class="column job-authority">
          <p>Run this once, as the job's user on its machine, so that curl can verify Strobe's certificate:</p>
          <Copyable text={`cat > ${AUTHORITY_FILE} <<'EOF'\n${pem.trim()}\nEOF`} />
        </div>
      )}
      <p>Run this after each successful run:</p>
      <Copyable text={`${CURL}${pem ? ` --cacert ${AUTHORITY_FILE}` : ""} ${shellCommand(url)}`} />
      {pem && (
        <Hint>
          Behind a proxy with its own certificate, leave out <code>--cacert</code> and its file.
        </Hint>
      )}
    </>
  );
}

/** `pem` is the certificate of the fleet's CA, or null if that has not signed the dashboard's. */
async function loadAuthority(url: string, signal: AbortSignal): Promise<{ pem: string | null }> {
  const isFleetSigned = url.startsWith("https:") && (await get("/-/certificate", {}, signal)).source === "fleet";
  return { pem: isFleetSigned ? await getText("/authority.crt", signal) : null };
}
