// Turns untrusted HTML into Preact nodes. DOMPurify removes all but the listed elements and attributes. What is left
// is rendered with the same links, headings and images as Markdown.

import DOMPurify from "dompurify";
import { type ComponentChildren, h } from "preact";
import { safeUrl } from "./safe-url";

const ALLOWED_TAGS =
  `a b blockquote br caption center code dd del details div dl dt em h1 h2 h3 h4 h5 h6 hr i img ins kbd li
  mark ol p pre s small span strong sub summary sup table tbody td tfoot th thead tr u ul`.split(/\s+/);
const ALLOWED_ATTR = ["align", "alt", "colspan", "data-style", "href", "rowspan", "src"];
/** DOMPurify does not check CSS. Nothing here loads a resource or leaves the panel, and colours assume one theme. */
const STYLES = /^(text-align|text-decoration|font-(size|weight|style)|vertical-align|padding(-[a-z]+)?)$/;
const DEPTH_MAX = 40;

export function htmlNodes(html: string): ComponentChildren {
  // Chromium reports styles and event handlers as violations of the Content-Security-Policy even in an inert
  // document. Renaming them only keeps the console quiet: safety does not depend on it.
  const quiet = html
    .replace(/<(\/?)style\b/gi, "<$1script")
    .replace(/<base\b/gi, "<wbr")
    .replace(/<[a-z][^<>]*/gi, (tag) => tag.replace(/([\s"'])(style|on[a-z]+)(?=\s*=)/gi, "$1data-$2"));
  const clean = DOMPurify.sanitize(quiet, { ALLOWED_TAGS, ALLOWED_ATTR, RETURN_DOM_FRAGMENT: true });
  return clean && copyChildren(clean, 0);
}

export function TextLink({ url, children }: { url: unknown; children: ComponentChildren }) {
  const href = safeUrl(url);
  if (href === undefined) return <>{children}</>;
  return (
    <a href={href} target={href.startsWith("#") ? undefined : "_blank"} rel="noopener noreferrer">
      {children}
    </a>
  );
}

/** A text's headings are no part of the page's outline, so they only look like headings. */
export function TextHeading({ level, children }: { level: number; children: ComponentChildren }) {
  return (
    <div class="rich-heading" data-level={level}>
      {children}
    </div>
  );
}

/** The page loads nothing from other sites, so only embedded images are shown. */
export function TextImage({ url, alt }: { url: string; alt: string }) {
  if (/^data:image\/(png|jpeg|gif|webp);base64,/.test(url)) return <img src={url} alt={alt} />;
  return <span class="note">[Image not loaded{alt && `: ${alt}`}]</span>;
}

function copyChildren(parent: Node, depth: number): ComponentChildren {
  return Array.from(parent.childNodes, (node) => {
    if (node instanceof Text) return node.data;
    return node instanceof HTMLElement && depth < DEPTH_MAX ? copyElement(node, depth) : null;
  });
}

function copyElement(element: HTMLElement, depth: number): ComponentChildren {
  const tag = element.localName;
  const attribute = (name: string) => element.getAttribute(name) ?? "";
  if (tag === "img") return <TextImage url={attribute("src")} alt={attribute("alt")} />;
  if (tag === "br" || tag === "hr") return h(tag, null);

  const children = copyChildren(element, depth + 1);
  const style = safeStyle(`text-align:${tag === "center" ? tag : attribute("align")};${attribute("data-style")}`);
  if (tag === "a") return <TextLink url={attribute("href")}>{children}</TextLink>;
  if (tag === "center") return <div style={style}>{children}</div>;
  if (/^h[1-6]$/.test(tag))
    return (
      <TextHeading level={Number(tag[1])}>
        <div style={style}>{children}</div>
      </TextHeading>
    );

  const spans = element instanceof HTMLTableCellElement && { colSpan: element.colSpan, rowSpan: element.rowSpan };
  return h(tag, { style, ...spans }, children);
}

function safeStyle(declarations: string): Record<string, string> {
  const pairs = declarations.split(";").map((one) => one.split(":").map((part) => part.trim().toLowerCase()));
  return Object.fromEntries(pairs.filter(([name = "", value = ""]) => STYLES.test(name) && /^[\w .%-]+$/.test(value)));
}
