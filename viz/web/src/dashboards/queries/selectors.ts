// Finds the series and stream selectors in a query, without parsing the rest of it.

import type { Language } from "./data-sources";

export interface Selector {
  text: string;
  /** The metric's name, if it stands before the braces. */
  name: string;
  /** With the braces. Empty if there are none. */
  matchers: string;
  /** The `5m` of a `[5m]` that follows at once. */
  window: string | undefined;
}

export interface LabelMatcher {
  text: string;
  label: string;
  operator: string;
  value: string;
}

const STRING = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`/.source;
const COMMENT = "#[^\\n]*";
const MATCHERS = `\\{(?:${STRING}|${COMMENT}|[^{}"'\`#])*\\}`;
const LABEL_LIST = "(?:by|without|on|ignoring|group_left|group_right)\\s*\\([^()]*\\)";

/** The groups are a name, its matchers, and matchers without a name. The other branches skip what holds no selector. */
const TOKEN = new RegExp(
  `${STRING}|${COMMENT}|\\[[^[\\]]*\\]|${LABEL_LIST}|[\\d.][\\w.]*|([a-z_:][\\w:]*)(?:\\s*(${MATCHERS}))?|(${MATCHERS})`,
  "gi",
);
const KEYWORD = /^(and|or|unless|atan2|bool|offset|group_left|group_right|inf|nan)$/i;
/** Follows a function, an aggregation, or a metric name that has its own matchers. */
const NOT_BARE = /^(?:\s|#[^\n]*\n)*(?:[({]|(?:by|without)\s*\()/i;
const MATCHER = new RegExp(`${COMMENT}|(\\w+|${STRING})\\s*(=~|!~|!=|=)\\s*(${STRING})`, "g");
const WINDOW = new RegExp(`${STRING}|${COMMENT}|\\[\\s*(\\w+)\\s*\\]`, "g");

export function replaceSelectors(expr: string, language: Language, replace: (selector: Selector) => string): string {
  return expr.replace(TOKEN, (token, word = "", named: string | undefined, unnamed: string | undefined, at: number) => {
    const rest = expr.slice(at + token.length);
    const matchers = named ?? unnamed ?? "";
    const name: string = language === "logql" || KEYWORD.test(word) ? "" : word;
    if (!matchers && (!name || NOT_BARE.test(rest))) return token;

    const text = name ? token : matchers;
    const window = /^\s*\[\s*(\w+)\s*\]/.exec(rest)?.[1];
    return token.slice(0, -text.length) + replace({ text, name, matchers, window });
  });
}

export function selectorsOf(expr: string, language: Language): Selector[] {
  const found = new Map<string, Selector>();
  replaceSelectors(expr, language, (selector) => {
    found.set(`${selector.text} ${selector.window}`, selector);
    return "";
  });
  return [...found.values()];
}

export function matchersOf({ matchers }: Pick<Selector, "matchers">): LabelMatcher[] {
  return [...matchers.matchAll(MATCHER)].flatMap(([text, label, operator = "", literal = ""]) => {
    const inner = literal.slice(1, -1);
    const value = literal.startsWith("`") ? inner : inner.replace(/\\(["'\\])/g, "$1");
    return label ? { text, label, operator, value } : [];
  });
}

/** The durations in a query's square brackets. */
export function windowsOf(expr: string): string[] {
  return [...expr.matchAll(WINDOW)].flatMap(([, window]) => window ?? []);
}

export function withWindows(expr: string, windowMs: number): string {
  return expr.replace(WINDOW, (token, window) => (window ? `[${windowMs}ms]` : token));
}
