// Brings what is on the page in line with freshly made elements, changing only what differs. Focus, selected text
// and open <details> therefore survive a refresh.
//
// Siblings that come, go or move carry `data-key`. A handler is set as `onclick`, and must not refer to its own
// element, which may be thrown away in favour of the old one. An element with a life of its own goes in by `slot`.

import { type Child, h } from "./dom";

const slots = new WeakMap<Node, Element>();
const slotted = new WeakSet<Node>();

/** Stands in for `element`, which `patch` puts in place and never looks into. */
export function slot(element: Element): Element {
  const placeholder = h("slot");
  slots.set(placeholder, element);
  slotted.add(element);
  return placeholder;
}

/** Makes `children` the content of `parent`. */
export function patch(parent: HTMLElement, ...children: Child[]): void {
  const focused = document.activeElement as HTMLElement | null;
  const ancestry: HTMLElement[] = [];
  for (let at = focused; at && parent.contains(at); at = at.parentElement) ancestry.push(at);

  patchChildren(parent, h("div", {}, ...children));

  // Moving an element takes the focus from it. If it is gone, the keyboard goes on from what contained it.
  const heir = ancestry.find((element) => element.isConnected);
  if (!heir || document.activeElement === focused) return;
  if (heir !== focused) heir.tabIndex = -1;
  heir.focus({ preventScroll: true });
}

function patchChildren(parent: Element, fresh: Element): void {
  const spare = new Map<string, Node[]>();
  for (const node of parent.childNodes) {
    if (slotted.has(node)) continue;
    const key = keyOf(node);
    if (!spare.has(key)) spare.set(key, []);
    spare.get(key)!.push(node);
  }

  const wanted = [...fresh.childNodes].map(
    (node) => slots.get(node) ?? update(spare.get(keyOf(node))?.shift() ?? node.cloneNode(), node),
  );

  // Remove first, so that what stays need not move.
  const kept = new Set(wanted);
  for (const node of [...parent.childNodes]) if (!kept.has(node)) node.remove();
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function update(node: Node, fresh: Node): Node {
  if (!(node instanceof HTMLElement && fresh instanceof HTMLElement)) {
    if (node.nodeValue !== fresh.nodeValue) node.nodeValue = fresh.nodeValue;
    return node;
  }

  // The reader has set `open`, and `patch` has set `tabindex`.
  for (const name of node.getAttributeNames()) {
    if (!fresh.hasAttribute(name) && name !== "open" && name !== "tabindex") node.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  node.onclick = fresh.onclick;
  patchChildren(node, fresh);
  return node;
}

function keyOf(node: Node): string {
  return node instanceof HTMLElement ? `${node.tagName} ${node.dataset["key"] ?? node.className}` : "";
}
