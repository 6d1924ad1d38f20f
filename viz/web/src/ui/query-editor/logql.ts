// LogQL for CodeMirror: colours and completion.

import { autocompletion, type Completion, type CompletionContext } from "@codemirror/autocomplete";
import type { Extension } from "@codemirror/state";
import { Decoration, type DecorationSet, EditorView } from "@codemirror/view";
import { type CursorPosition, positionAt } from "./logql-position";
import { DURATIONS, FUNCTIONS, GROUPINGS, PIPES, STAGES } from "./logql-words";
import { fieldNames, fieldValues, labelNames, labelValues } from "./lookups";
import { isLogql, isPipeline, quote, type Token, tokenize } from "./tokens";

/** With `allowsWords`, a text that does not look like LogQL gets neither colours nor completion. */
export function logqlExtension(allowsWords: boolean): Extension {
  const isQuery = (text: string) => !allowsWords || isLogql(text) || isPipeline(text) || /^\s*\{\w*$/.test(text);
  const complete = async ({ state, pos, explicit }: CompletionContext) => {
    const position = isQuery(state.doc.toString()) ? positionAt(state.sliceDoc(0, pos)) : null;

    // A list that opens after a finished query would cover the button that runs it.
    const isOptional = ["pipe", "grouping", "function"].includes(position?.kind ?? "") && position?.from === pos;
    if (!position || (isOptional && !explicit)) return null;
    return { from: position.from, options: await choicesAt(position), validFor: /^\w+$/ };
  };

  return [
    autocompletion({ override: [complete] }),
    EditorView.decorations.compute(["doc"], ({ doc }) => colorize(isQuery(doc.toString()) ? doc.toString() : "")),
  ];
}

async function choicesAt(position: CursorPosition): Promise<Completion[]> {
  switch (position.kind) {
    case "label":
      return lookedUp(labelNames("logql", position.selector), "property");
    case "label value":
      return lookedUp(labelValues("logql", position.name, position.selector), "text");
    case "stage":
      return [...described(STAGES, "keyword"), ...(await lookedUp(fieldNames(position.query), "property"))];
    case "field":
      return lookedUp(fieldNames(position.query), "property");
    case "field value":
      return lookedUp(fieldValues(position.name, position.query), "text");
    case "function":
      return described(FUNCTIONS, "function");
    case "grouping":
      return described(GROUPINGS, "keyword");
    case "pipe":
      return described(PIPES, "keyword");
    case "duration":
      return DURATIONS.map((label, i) => ({ label, type: "constant", boost: -i }));
  }
}

function described(words: Record<string, string>, type: string): Completion[] {
  return Object.entries(words).map(([label, info]) => ({ label, info, type, boost: 1 }));
}

/** A failed lookup only means fewer choices. Running the query reports what is wrong. */
async function lookedUp(names: Promise<string[]>, type: string): Promise<Completion[]> {
  return (await names.catch(() => [])).map((label) => ({ label, type, apply: quote(label).slice(1, -1) }));
}

function colorize(query: string): DecorationSet {
  const mark = (token: Token) => Decoration.mark({ class: `tok-${colorOf(token)}` }).range(token.from, token.to);
  return Decoration.set(tokenize(query).map(mark));
}

function colorOf({ kind, text }: Token): string {
  if (kind !== "name") return kind;
  return [STAGES, FUNCTIONS, GROUPINGS].some((words) => Object.hasOwn(words, text)) ? "keyword" : "labelName";
}
