// Reads the public API of a workspace from its rustdoc JSON, as its users see it: by import path, through re-exports
// and type aliases, also from one crate to another.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** @typedef {any} Item An item of rustdoc's JSON, with its `crate` added. */
/** @typedef {{item: Item, isDocumented: boolean, isPromised: boolean}} Export */

export class PublicApi {
  /** Every import path. A key starts with its namespace, since a module and a function may share a name.
   * @type {Map<string, Export>} */
  exports = new Map();
  /** @type {Map<string, Item>} */
  #definitions = new Map();

  /** @param {string} folder Holds one JSON file per crate. */
  constructor(folder) {
    const files = readdirSync(folder).filter((name) => name.endsWith(".json"));
    const crates = files.sort().map((name) => JSON.parse(readFileSync(join(folder, name), "utf8")));

    for (const crate of crates) {
      for (const item of Object.values(crate.index)) {
        item.crate = crate;
        const summary = crate.paths[item.id];
        if (summary?.crate_id === 0) this.#definitions.set(definitionKey(summary), item);
      }
    }
    for (const crate of crates) {
      const root = crate.index[crate.root];
      this.#addModule(root, [root.name], [], []);
    }
  }

  /** Returns the item with this id, unless it is defined outside the workspace.
   * @param {any} crate @param {number} id @returns {Item | undefined} */
  resolve(crate, id) {
    const item = crate.index[id] ?? this.#definitions.get(definitionKey(crate.paths[id]));
    const target = item?.inner.type_alias?.type.resolved_path;
    return (target && this.resolve(item.crate, target.id)) ?? item;
  }

  /** @param {Item} module @param {string[]} path
   * @param {Item[]} via The modules and re-exports on the way here. @param {string[]} shadowed */
  #addModule(module, path, via, shadowed) {
    if (via.includes(module)) return;
    const children = items(module, module.inner.module.items);
    const names = children
      .filter((child) => !child.inner.use?.is_glob)
      .map((child) => child.name ?? child.inner.use?.name);

    for (const child of children.filter((child) => child.visibility === "public")) {
      const use = child.inner.use;
      const item = this.resolve(child.crate, use ? use.id : child.id) ?? child;
      const chain = [...via, module, child];
      if (use?.is_glob) {
        if (item.inner.module) this.#addModule(item, path, chain, [...shadowed, ...names]);
        continue;
      }

      const name = use?.name ?? child.name;
      const isValue = item.inner.function || item.inner.constant || item.inner.static;
      const key = `${isValue ? "value" : "item"} ${[...path, name].join("::")}`;
      if (shadowed.includes(name) && this.exports.has(key)) continue;
      // Old names are hidden, but they are deprecated too, and still promised.
      const isDocumented = ![...chain, item].some(isHidden);
      const isPromised = isDocumented || isOldName([...chain, item]);
      this.exports.set(key, { item, isDocumented, isPromised });
      if (item.inner.module) this.#addModule(item, [...path, name], use ? chain : [...via, module], []);
    }
  }
}

/** Returns the fields, variants, methods and trait implementations of an item that other crates can use.
 * @param {Item} item @returns {Item[]} */
export function members(item) {
  const body = item.inner.struct ?? item.inner.enum ?? item.inner.trait ?? {};
  const impls = items(item, body.impls).filter(({ inner }) => !inner.impl.blanket_impl && !inner.impl.is_synthetic);
  const inherent = impls.filter(({ inner }) => !inner.impl.trait).flatMap((impl) => items(impl, impl.inner.impl.items));
  return [
    ...items(item, body.variants ?? body.items),
    ...[...fields(item), ...inherent].filter((member) => member.visibility === "public" || item.inner.variant),
    // The list also has implementations for other types, in which this one is only an argument.
    ...impls.filter(({ inner }) => inner.impl.trait && inner.impl.for.resolved_path?.id === item.id),
  ];
}

/** Returns the fields or variants of a type that other crates can build or match in full; adding one breaks them.
 * @param {Item} item @returns {string[] | undefined} */
export function exhaustiveParts(item) {
  if (item.attrs.includes("non_exhaustive")) return undefined;
  const isOpen = (/** @type {Item} */ field) => field.visibility === "public" && !isHidden(field);

  if (item.inner.enum) return items(item, item.inner.enum.variants).map((variant) => variant.name);
  if (item.inner.variant || (item.inner.struct && fields(item).every(isOpen)))
    return fields(item).map((field) => field.name);
  return undefined;
}

/** @param {Item} item @returns {boolean} */
export function isHidden(item) {
  return item.attrs.some((/** @type {any} */ attribute) => attribute.other === "#[doc(hidden)]");
}

/** A deprecated module that re-exports a whole crate does not promise that crate's hidden modules.
 * @param {Item[]} steps The modules and re-exports that lead to an item, and the item. @returns {boolean} */
function isOldName(steps) {
  const deprecatedAt = steps.findLastIndex((step) => step.deprecation);
  return deprecatedAt >= 0 && !steps.slice(deprecatedAt + 1).some((step) => step.inner.module && isHidden(step));
}

/** @param {Item} item @returns {Item[]} */
function fields(item) {
  const kind = (item.inner.struct ?? item.inner.variant)?.kind;
  return items(item, kind?.tuple ?? (kind?.plain ?? kind?.struct)?.fields);
}

/** @param {Item} parent @param {number[]} [ids] @returns {Item[]} */
function items(parent, ids) {
  return (ids ?? []).map((id) => parent.crate.index[id]).filter(Boolean);
}

/** @param {{kind: string, path: string[]} | undefined} summary @returns {string} */
function definitionKey(summary) {
  return `${summary?.kind} ${summary?.path.join("::")}`;
}
