// Shows one section of docs/runbooks.md. The file is part of the dashboard, so it needs no internet.
// Only the Markdown that this file uses is understood.

import { type Child, h } from "../dom";
import { alertsLink } from "../view";
import { hint, notice, sentence } from "../widgets/parts";
import type { SectionContext } from "../widgets/section";
import { userLink } from "./parts";

interface Runbook {
  title: string;
  body: string;
}

export function runbookSection({ query, signal }: SectionContext): HTMLElement {
  const root = h("article", { class: "sheet prose" }, hint("Loading…"));
  const name = query.get("name") ?? "";

  const show = async () => {
    const response = await fetch("runbooks.txt", { signal });
    if (!response.ok) throw new Error(`Strobe answered ${response.status}`);
    const all = runbooksOf(await response.text());
    const found = all.find(({ title }) => anchorOf(title) === anchorOf(name));
    if (found) return root.replaceChildren(h("h2", {}, found.title), ...blocks(found.body));

    const links = all.map(({ title }) => h("li", {}, h("a", { href: alertsLink("runbook", { name: title }) }, title)));
    root.replaceChildren(h("h2", {}, name ? `No runbook is named “${name}”` : "All runbooks"), h("ul", {}, ...links));
  };
  show().catch((error: Error) =>
    root.replaceChildren(
      notice("alarm", `The runbook cannot be read. ${sentence(error.message)} Reload to try again.`),
    ),
  );
  return root;
}

/** Cuts the file at its headings. A `#` inside a block of code is a comment. */
export function runbooksOf(markdown: string): Runbook[] {
  const all: Runbook[] = [];
  let isCode = false;
  for (const line of markdown.split(/\r?\n/)) {
    if (line.trimStart().startsWith("```")) isCode = !isCode;
    const title = isCode ? undefined : /^#+ (.*)/.exec(line)?.[1];
    if (title) all.push({ title, body: "" });
    else if (all.length > 0) all.at(-1)!.body += `${line}\n`;
  }
  return all.filter(({ body }) => body.trim());
}

function anchorOf(title: string): string {
  return title.toLowerCase().replaceAll(" ", "-");
}

function blocks(body: string): HTMLElement[] {
  // Between the fences, text and code take turns. "Look:" and "Do:" begin paragraphs, to be found at a glance.
  return body
    .split(/^ *```.*\n/m)
    .flatMap((part, i) =>
      i % 2 === 1 ? [h("pre", {}, part.trimEnd())] : part.split(/\n\n|\s(?=\*(?:Look|Do):\*)/).flatMap(paragraph),
    );
}

function paragraph(source: string): HTMLElement[] {
  const [lead = "", ...items] = source.trim().split(/^(?:-|\d+\.) /m);
  const list = h(/^\d+\. /m.test(source) ? "ol" : "ul", {}, ...items.map((item) => h("li", {}, ...inline(item))));
  return [...(lead ? [h("p", {}, ...inline(lead))] : []), ...(items.length > 0 ? [list] : [])];
}

function inline(source: string): Child[] {
  return source.split(/(`[^`]+`|\*\*[^*]+\*\*|\*[^*]+\*|\[[^\]]+\]\([^)]+\))/).map((part, i) => {
    if (i % 2 === 0) return part;
    if (part.startsWith("`")) return h("code", {}, part.slice(1, -1));
    if (part.startsWith("*")) return h("b", {}, ...inline(part.replaceAll("*", "")));

    // The other pages of the manual are not served, so they are named instead.
    const [label = "", target = ""] = part.slice(1, -1).split("](");
    if (target.startsWith("#")) return h("a", { href: alertsLink("runbook", { name: target.slice(1) }) }, label);
    return userLink(target, label) ?? `${label} (docs/${target})`;
  });
}
