// Renders the tokens of marked's lexer as Preact nodes.

import { Lexer, type MarkedToken, Parser, type Token, type Tokens } from "marked";
import { type ComponentChildren, h } from "preact";
import { htmlNodes, TextHeading, TextImage, TextLink } from "./safe-html";

export { htmlNodes, nodes as tokenNodes };

export function markdownNodes(text: string): ComponentChildren {
  const tokens = Lexer.lex(text);

  // An HTML element can open in one token and close in another, which only an HTML parser can pair up.
  return /<[a-z/!]|&#?\w+;/i.test(text) ? htmlNodes(Parser.parse(tokens)) : nodes(tokens);
}

function nodes(tokens: Token[]): ComponentChildren {
  return tokens.map((token) => node(token as MarkedToken));
}

function node(token: MarkedToken): ComponentChildren {
  switch (token.type) {
    case "heading":
      return <TextHeading level={token.depth}>{nodes(token.tokens)}</TextHeading>;
    case "paragraph":
      return <p>{nodes(token.tokens)}</p>;
    case "blockquote":
    case "strong":
    case "em":
    case "del":
      return h(token.type, null, nodes(token.tokens));
    case "br":
    case "hr":
      return h(token.type, null);
    case "code":
      return <pre>{token.text}</pre>;
    case "codespan":
      return <code>{token.text}</code>;
    case "link":
      return <TextLink url={token.href}>{nodes(token.tokens)}</TextLink>;
    case "image":
      return <TextImage url={token.href} alt={token.text} />;
    case "list":
      return token.ordered ? <ol start={token.start || 1}>{nodes(token.items)}</ol> : <ul>{nodes(token.items)}</ul>;
    case "list_item":
      return <li>{nodes(token.tokens)}</li>;
    case "table":
      return table(token);
    case "text":
      return token.tokens ? nodes(token.tokens) : token.text;
    case "escape":
      return token.text;
    case "space":
    case "def":
      return null;
    default:
      return token.raw;
  }
}

function table({ header, rows }: Tokens.Table): ComponentChildren {
  const row = (cells: Tokens.TableCell[]) => (
    <tr>
      {cells.map((cell) => h(cell.header ? "th" : "td", { style: { textAlign: cell.align } }, nodes(cell.tokens)))}
    </tr>
  );
  return (
    <table>
      <thead>{row(header)}</thead>
      <tbody>{rows.map(row)}</tbody>
    </table>
  );
}
