// A command or a piece of configuration, with a button that copies it.

import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { Button } from "./button";

/** The button reports the outcome itself, because a toast would be behind an open dialog. */
export function Copyable({ text }: { text: string }): VNode {
  const block = useRef<HTMLPreElement>(null);
  const [outcome, setOutcome] = useState<{ text: string; label: string } | null>(null);

  const copy = async () => {
    getSelection()?.selectAllChildren(block.current!);
    try {
      await navigator.clipboard.writeText(text);
      setOutcome({ text, label: "Copied" });
    } catch {
      // Without HTTPS a page has no clipboard, but it may be allowed to copy the selection.
      setOutcome({ text, label: document.execCommand("copy") ? "Copied" : "Selected" });
    }
  };
  return (
    <div class="copyable">
      <pre ref={block}>{text}</pre>
      <Button onClick={copy} aria-live="polite">
        {outcome?.text === text ? outcome.label : "Copy"}
      </Button>
    </div>
  );
}

/** Joins words into a command for a POSIX shell. Host names come from agents, so they may contain anything. */
export function shellCommand(...words: string[]): string {
  const quote = (word: string) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);
  return words.map(quote).join(" ");
}
