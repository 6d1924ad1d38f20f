// The Logs page: a search in the logs of all hosts and services.

import type { VNode } from "preact";
import { DialogOutlet } from "../../ui/dialog";
import { LogConsole } from "./console";

export default function LogsPage(): VNode {
  return (
    <div class="page sheets query-page">
      <LogConsole heading={<h1 tabIndex={-1}>Logs</h1>} />
      <DialogOutlet />
    </div>
  );
}
