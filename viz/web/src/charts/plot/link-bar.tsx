// The links that a chart offers after a range is selected or a point is clicked. The bar has a root of its own, so
// that it outlasts the chart, which a zoom may load again.

import { effect } from "@preact/signals";
import { render } from "preact";
import { announce } from "../../app/announcer";
import { link } from "../../app/links";
import { type ChartSubject, logsLink } from "../../app/log-links";
import { type Visit, visit } from "../../app/router";
import type { TimeWindow } from "../../app/time-window";
import { duration, moment } from "../../ui/format";
import type { ChartLink } from "./scene";

let close: (() => void) | undefined;

export function showRangeLinks({ from, to }: TimeWindow, subject: ChartSubject): void {
  const instances = subject.labels["instance"];
  showLinks(`${duration(to - from)} from ${moment(from).slice(11)}`, [
    {
      title: "What changed?",
      href: link("/changes", { from, to, instance: instances?.length === 1 ? instances : null }),
    },
    { title: "Logs", href: logsLink(subject, { from, to }) },
  ]);
}

/** The bar stays until it is closed, or the page or its time range changes. Call it after a zoom has been applied. */
export function showLinks(title: string, links: ChartLink[]): void {
  hideLinks();
  const root = document.body.appendChild(document.createElement("div"));
  render(
    <aside class="chart-links" aria-label="Chart selection">
      <span>{title}</span>
      {links.map(({ title, href, opensNewTab }) => (
        <a key={href} href={href} target={opensNewTab ? "_blank" : undefined} rel="noreferrer" onClick={hideLater}>
          {title}
        </a>
      ))}
      <button type="button" aria-label="Close" onClick={hideLinks}>
        ×
      </button>
    </aside>,
    root,
  );
  announce(`${title}. Links at the end of the page: ${links.map((one) => one.title).join(", ")}`);

  const view = viewOf(visit.peek());
  const stopWatching = effect(() => {
    if (viewOf(visit.value) !== view) hideLinks();
  });
  const onKey = (event: KeyboardEvent) => event.key === "Escape" && hideLinks();
  addEventListener("keydown", onKey);
  close = () => {
    stopWatching();
    removeEventListener("keydown", onKey);
    root.remove();
  };
}

export function hideLinks(): void {
  close?.();
  close = undefined;
}

function viewOf(shown: Visit | null): string {
  return String([shown?.path, ...["from", "to", "range"].map((name) => shown?.query.get(name))]);
}

/** The link must still be on the page when the browser follows it. */
function hideLater(): void {
  setTimeout(hideLinks);
}
