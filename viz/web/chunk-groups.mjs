// An esbuild plugin that merges shared code into a few chunks.
//
// esbuild makes one chunk for each set of entry points that share a module, and a dashboard then needs 65 requests
// for its scripts. Here shared modules are sorted into groups. Each `import()` is led through a small module that also
// imports the whole of every group it needs. All modules of a group then have the same entry points, and so one chunk.

import { relative, resolve } from "node:path";
import { build } from "esbuild";

/** A module belongs to the first that matches. What the app imports statically also belongs to the first. */
const GROUPS = [
  /^src\/(api\/(alert-text|promql|quantities)|app\/(time-[\w-]+|calendar|share)|dashboards\/(time-range|queries\/selectors)|ui\/(?!markdown-|safe-html|virtual-list)[\w-]+)\.tsx?$/,
  /^src\/charts\/(plot\/|traces\/|subject)/,
  /^src\/(charts\/fields\/|dashboards\/(json|field-names|reducers|regex\/))/,
  /^src\/dashboards\/(queries|variables|transformations)\/(?!explain-empty)/,
  /^src\/charts\/panels\/(chart\/|values\/|(time-series|stat|gauge|bar-gauge)\.)/,
];

/** `root` is the folder that holds src/, and `app` the path of the entry point in it. */
export function chunkGroups(root, app) {
  return {
    name: "chunk-groups",
    setup(bundler) {
      let graph;
      bundler.onStart(async () => {
        graph = await readGraph(root, app);
      });

      bundler.onResolve({ filter: /^\./ }, ({ kind, path, importer }) => {
        if (kind !== "dynamic-import") return undefined;
        const target = graph?.inputs[relative(root, importer)]?.imports.find(({ original }) => original === path);
        return target && { path: target.path, namespace: "grouped" };
      });
      bundler.onLoad({ filter: /./, namespace: "grouped" }, ({ path }) => ({
        contents: entryModule(graph, path, app),
        resolveDir: root,
      }));
    },
  };
}

/** Returns undefined if the sources have errors, which the main build reports. */
async function readGraph(root, app) {
  const options = { bundle: true, splitting: true, format: "esm", metafile: true, write: false, logLevel: "silent" };
  const result = await build({
    ...options,
    absWorkingDir: root,
    entryPoints: [app],
    outdir: resolve(root, "dist"),
  }).catch(() => undefined);
  return result?.metafile;
}

function entryModule({ inputs, outputs }, entry, app) {
  const shell = staticImports(inputs, app);
  const groupOf = (path) => (shell.has(path) ? 0 : GROUPS.findIndex((pattern) => pattern.test(path)));
  const sources = Object.keys(inputs).filter((path) => /^src\/.*\.tsx?$/.test(path) && path !== app);

  // A group's other members may need further groups. The loop also visits what it adds.
  const needed = staticImports(inputs, entry);
  const groups = new Set([-1]);
  for (const path of needed) {
    const group = groupOf(path);
    if (groups.has(group)) continue;
    groups.add(group);
    for (const member of sources) if (groupOf(member) === group) staticImports(inputs, member, needed);
  }
  const members = sources.filter((path) => needed.has(path) && groupOf(path) >= 0);

  const { exports } = Object.values(outputs).find(({ entryPoint }) => entryPoint === entry);
  const quoted = (path) => JSON.stringify(`./${path}`);
  return `${members.map((path) => `import ${quoted(path)};`).join("\n")} export { ${exports} } from ${quoted(entry)};`;
}

/** Returns `path` and every module that it imports statically, directly or not. */
function staticImports(inputs, path, found = new Set()) {
  found.add(path);
  for (const { kind, external, path: next } of inputs[path].imports)
    if (kind === "import-statement" && !external && !found.has(next)) staticImports(inputs, next, found);
  return found;
}
