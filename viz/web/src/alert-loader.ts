// Fetches the code of the alert pages when one is first opened, so that the fleet does not wait for it.

import { h } from "./dom";
import type { AlertsView } from "./view";

export class AlertsLoader {
  private readonly heading = h("h1", { tabindex: "-1" }, "Alerts");
  private readonly head = h("div", { class: "sheets-head" }, this.heading);
  readonly root = h("div", { class: "page sheets" }, this.head);
  private readonly left = new AbortController();

  constructor(view: AlertsView, changed: (view: AlertsView) => void) {
    const { root, head, heading } = this;
    const { signal } = this.left;
    import("./alerts/page").then(
      ({ openAlerts }) => signal.aborted || openAlerts({ root, head, heading, view, changed, signal }),
      () => root.append(h("p", { class: "note page-note", role: "alert" }, NOT_LOADED)),
    );
  }

  stop(): void {
    this.left.abort();
  }

  retheme(): void {
    for (const chart of this.root.querySelectorAll(".alert-chart")) chart.dispatchEvent(new Event("retheme"));
  }
}

export const NOT_LOADED =
  "This page could not be loaded: Strobe does not answer, or has been upgraded. Reload to try again.";
