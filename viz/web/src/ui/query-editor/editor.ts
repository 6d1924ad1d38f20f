// CodeMirror, set up for one query. It lives in a shadow root: there it adopts its style sheet, whereas in a document
// it would add a style element, which the Content-Security-Policy forbids.

import {
  acceptCompletion,
  autocompletion,
  closeCompletion,
  completionStatus,
  selectedCompletionIndex,
  setSelectedCompletion,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, insertNewline } from "@codemirror/commands";
import { type Diagnostic, linter } from "@codemirror/lint";
import { Annotation, type EditorState, type Extension } from "@codemirror/state";
import { EditorView, keymap, placeholder } from "@codemirror/view";
import { checkableText, locateError } from "./error-position";
import { logqlExtension } from "./logql";
import { checkSyntax } from "./lookups";
import { theme } from "./theme";
import { isLogql, type QueryLanguage } from "./tokens";

export interface EditorOptions {
  language: QueryLanguage;
  label: string;
  placeholder: string;
  allowsWords: boolean;
  onChange(text: string): void;
  onRun(): void;
  /** Receives the syntax error, or the empty text if there is none. */
  onChecked(message: string): void;
}

export interface Editor {
  setText(text: string): void;
  focusAt(selection: { anchor: number; head: number }): void;
  destroy(): void;
}

const CHECK_DELAY_MS = 600;

/** Marks a change that came from the owner, and so is not reported back. */
const fromOwner = Annotation.define<boolean>();

/** PromQL's grammar and help texts are large, so a page that needs only LogQL does not load them. */
export async function loadLanguage({ language, allowsWords }: EditorOptions): Promise<Extension> {
  return language === "logql" ? logqlExtension(allowsWords) : (await import("./promql")).promqlExtension();
}

export function mountEditor(host: HTMLElement, text: string, language: Extension, options: EditorOptions): Editor {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const run = (view: EditorView) => {
    closeCompletion(view);
    options.onRun();
    return true;
  };
  const view = new EditorView({
    root,
    parent: root,
    doc: text,
    extensions: [
      language,
      // Enter accepts the selected suggestion, so none is selected until an arrow key says so.
      autocompletion({ selectOnOpen: false, interactionDelay: 0 }),
      theme,
      history(),
      placeholder(options.placeholder),
      linter((view) => check(view, options), {
        delay: CHECK_DELAY_MS,
        needsRefresh: ({ startState, state }) => isCompleting(startState) !== isCompleting(state),
      }),
      keymap.of([
        { key: "Enter", run, shift: insertNewline },
        { key: "Mod-Enter", run },
        { key: "Tab", run: completeOnTab },
        ...defaultKeymap,
        ...historyKeymap,
      ]),
      EditorView.lineWrapping,
      EditorView.domEventHandlers({ beforeinput: typeOverSelection }),
      EditorView.contentAttributes.of({ "aria-label": options.label, tabindex: "0" }),
      EditorView.updateListener.of(({ docChanged, transactions, state }) => {
        if (docChanged && !transactions.some((one) => one.annotation(fromOwner)))
          options.onChange(state.doc.toString());
      }),
    ],
  });

  return {
    setText(insert) {
      if (insert === view.state.doc.toString()) return;
      view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert }, annotations: fromOwner.of(true) });
    },
    focusAt({ anchor, head }) {
      const { length } = view.state.doc;
      view.dispatch({ selection: { anchor: Math.min(anchor, length), head: Math.min(head, length) } });
      view.focus();
    },
    destroy: () => view.destroy(),
  };
}

/** Takes the first suggestion for a name or value that has been begun. After a finished query, Tab moves the focus. */
function completeOnTab(view: EditorView): boolean {
  const { state } = view;
  const isBegun = /(\b[a-z_][\w:.-]*|[{[]|[=~]\s*["'`][^"'`]*)$/i.test(state.sliceDoc(0, state.selection.main.head));
  if (isBegun && isCompleting(state) && selectedCompletionIndex(state) === null)
    view.dispatch({ effects: setSelectedCompletion(0) });
  return acceptCompletion(view);
}

/** Chromium would carry the colour of the replaced text over in a style attribute, which the policy also forbids. */
function typeOverSelection({ inputType, data }: InputEvent, view: EditorView): boolean {
  const selection = view.state.selection.main;
  if (inputType !== "insertText" || data === null || selection.empty) return false;
  view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
  return true;
}

async function check(view: EditorView, { language, allowsWords, onChecked }: EditorOptions): Promise<Diagnostic[]> {
  const query = view.state.doc.toString();
  const isDue = query.trim() !== "" && !isCompleting(view.state) && (!allowsWords || isLogql(query));
  const text = isDue ? checkableText(query) : null;
  const locate = ({ message }: Error) => locateError(query, message);
  const error = text === null ? null : await checkSyntax(language, text).then(() => null, locate);

  if (query === view.state.doc.toString()) onChecked(error?.message ?? "");
  return error ? [{ ...error, severity: "error" }] : [];
}

/** While suggestions are shown, the query is expected to be unfinished. */
function isCompleting(state: EditorState): boolean {
  return completionStatus(state) === "active";
}
