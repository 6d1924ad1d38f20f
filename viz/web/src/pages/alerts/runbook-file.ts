// Splits docs/runbooks.md into its runbooks, and renders them. Load it with `import()`, since it needs the parser.

import { Lexer, type Token, walkTokens } from "marked";
import type { ComponentChildren } from "preact";
import { alertsLink } from "../../app/links";
import { tokenNodes } from "../../ui/markdown-nodes";
import { linkTarget } from "./labels";

export interface Runbook {
  title: string;
  render(): ComponentChildren;
}

/** Cuts the file at its headings. A heading without text of its own is no runbook. */
export function runbooksOf(markdown: string): Runbook[] {
  const tokens = Lexer.lex(markdown);
  walkTokens(tokens, redirectLink);

  const sections: { title: string; body: Token[] }[] = [];
  for (const token of tokens) {
    if (token.type === "heading") sections.push({ title: token.text, body: [] });
    else if (token.type !== "space") sections.at(-1)?.body.push(token);
  }
  return sections
    .filter(({ body }) => body.length > 0)
    .map(({ title, body }) => ({ title, render: () => tokenNodes(body) }));
}

/** An anchor leads to another runbook. The other pages of the manual are not served, so they are named instead. */
function redirectLink(token: Token): void {
  if (token.type !== "link" || linkTarget(token.href) !== null) return;

  if (token.href.startsWith("#")) {
    token.href = alertsLink("runbook", { name: token.href.slice(1) });
  } else {
    const page = ` (docs/${token.href})`;
    Object.assign(token, { type: "text", tokens: [...(token.tokens ?? []), { type: "text", raw: page, text: page }] });
  }
}
