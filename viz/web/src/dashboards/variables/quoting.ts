// Writes values into the string literals of PromQL and LogQL, which have 3 kinds of quotes.

const LITERAL = /"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|`[^`]*`?|#[^\n]*/gs;
const ESCAPE = /\\(?:[abfnrtv\\]|[0-7]{3}|x[\da-fA-F]{2}|[uU][\da-fA-F]{4})/g;

/** Returns a function that gives the quote of the literal around a position, or "". Positions must ascend. */
export function quoteFinder(query: string): (offset: number) => string {
  const literals = query.matchAll(LITERAL);
  let literal = literals.next().value;
  return (offset) => {
    while (literal && literal.index + literal[0].length <= offset) literal = literals.next().value;
    return literal && literal.index < offset ? literal[0][0]!.replace("#", "") : "";
  };
}

/** Backticks have no escapes. `\x60` keeps the query valid, and means a backtick in a regular expression. */
export function escapeString(value: string, quote: string): string {
  if (quote === "`") return value.replaceAll("`", "\\x60");
  return value.replaceAll("\\", "\\\\").replaceAll(quote, `\\${quote}`).replaceAll("\n", "\\n");
}

/** For text that its author may have escaped already: it changes only if it would break the literal. */
export function escapeIfInvalid(value: string, quote: string): string {
  if (!quote) return value;
  const plain = value.replace(ESCAPE, "").replaceAll(`\\${quote}`, "");
  return plain.includes(quote) || /[\\\n]/.test(plain) ? escapeString(value, quote) : value;
}
