// Bundles the dashboard into dist/, with a gzipped copy of each file, and fails if a first load exceeds its budget.
// `node build.mjs --watch` rebuilds on every change, without the copies. `--out=FOLDER` replaces that folder
// instead of dist/, which the Rust build watches.

import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { constants, gzipSync } from "node:zlib";
import { build, context } from "esbuild";
import { chunkGroups } from "./chunk-groups.mjs";

const FIRST_LOAD_BYTES_MAX = 110_000;
/** The style sheets that are not part of style.css, with the pages that load them. See src/app/page-style.ts. */
const PAGE_STYLES = {
  "fleet.css": ["fleet", "containers", "filesystems"],
  "host.css": ["host", "compare", "services/detail"],
};
const here = dirname(fileURLToPath(import.meta.url));
const dist = resolve(process.argv.find((word) => word.startsWith("--out="))?.slice(6) || join(here, "dist"));

/** CSS has no way to name a set of declarations: `@dark;` stands for those of dark.css. */
const dark = {
  name: "dark",
  setup: ({ onLoad }) =>
    onLoad({ filter: /\/style\.css$/ }, ({ path }) => {
      const [style, set] = [path, join(here, "dark.css")].map((file) => readFileSync(file, "utf8"));
      return { contents: style.replaceAll("@dark;", set), loader: "css", watchFiles: [path, join(here, "dark.css")] };
    }),
};

const options = {
  entryPoints: [
    { in: join(here, "src/app/main.tsx"), out: "app" },
    ...["style.css", ...Object.keys(PAGE_STYLES)].map((name) => ({
      in: join(here, name),
      out: basename(name, ".css"),
    })),
  ],
  outdir: dist,
  bundle: true,
  splitting: true,
  metafile: true,
  minify: true,
  format: "esm",
  target: ["es2022", "chrome109", "firefox115", "safari16"],
  legalComments: "none",
  logLevel: "warning",
  plugins: [dark, chunkGroups(here, "src/app/main.tsx")],
};

const isForeign = dist !== join(here, "dist") && existsSync(dist) && readdirSync(dist).length > 0;
if (isForeign && !existsSync(join(dist, "runbooks.txt"))) throw new Error(`${dist} is neither empty nor a bundle.`);
rmSync(dist, { recursive: true, force: true });
mkdirSync(dist, { recursive: true });
for (const name of ["index.html", "icon.svg"]) copyFileSync(join(here, name), join(dist, name));
copyFileSync(process.env.STROBE_RUNBOOKS ?? join(here, "../../docs/runbooks.md"), join(dist, "runbooks.txt"));

if (process.argv.includes("--watch")) {
  await (await context(options)).watch();
} else {
  const { outputs } = (await build(options)).metafile;
  const app = Object.keys(outputs).find((path) => basename(path) === "app.js");
  const [, ...shared] = staticImports(outputs, app);
  preload(shared.map((path) => basename(path)));
  checkFirstLoads(outputs, app, compress());
}

/** Returns `path` and every chunk that it imports statically, directly or not. */
function staticImports(outputs, path, found = new Set()) {
  found.add(path);
  for (const { kind, path: next } of outputs[path].imports)
    if (kind === "import-statement" && !found.has(next)) staticImports(outputs, next, found);
  return found;
}

/** Names the chunks in the page. Otherwise the browser would learn of them only once it has app.js. */
function preload(chunks) {
  const page = join(dist, "index.html");
  const links = chunks.map((name) => `<link rel="modulepreload" href="${name}">\n`).join("");
  writeFileSync(page, readFileSync(page, "utf8").replace("</head>", `${links}</head>`));
}

/** Returns the compressed size of each file, by name. */
function compress() {
  const sizes = new Map();
  for (const name of readdirSync(dist)) {
    const packed = gzipSync(readFileSync(join(dist, name)), { level: constants.Z_BEST_COMPRESSION });
    writeFileSync(join(dist, `${name}.gz`), packed);
    sizes.set(name, packed.length);
  }
  return sizes;
}

/** A link can make any page the first one, so each must fit the budget together with the app's shell. */
function checkFirstLoads(outputs, app, sizes) {
  for (const [path, { entryPoint = "" }] of Object.entries(outputs)) {
    const page = /src\/pages\/(.+)\/index\.tsx$/.exec(entryPoint)?.[1];
    if (!page) continue;

    const scripts = [...staticImports(outputs, path, staticImports(outputs, app))].map((chunk) => basename(chunk));
    const styles = Object.keys(PAGE_STYLES).filter((name) => PAGE_STYLES[name].includes(page));
    const files = ["index.html", "icon.svg", "style.css", ...styles, ...scripts];
    const total = files.reduce((sum, name) => sum + sizes.get(name), 0);
    console.log(`first load of ${page.padEnd(16)} ${total} B gzip, of ${FIRST_LOAD_BYTES_MAX} allowed`);
    if (total > FIRST_LOAD_BYTES_MAX) {
      console.error(`The page "${page}" exceeds the budget. Make it smaller, or load a part of it with import().`);
      process.exitCode = 1;
    }
  }
}
