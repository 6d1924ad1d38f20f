#!/usr/bin/env node
// Prints the THIRD-PARTY-NOTICES of programs: the components that they contain, and the license texts of those.
//
//   scripts/third-party-notices.mjs [--static PROGRAM]… CPU LIBC_PACKAGE CARGO_PACKAGE…
//
// CPU is the processor's name in `uname -m`, or armv7. Each static PROGRAM adds its C library. A stripped program does
// not name its version of glibc, so that is taken from LIBC_PACKAGE, the installed Debian package that has its libc.a.
// `print_notices` in scripts/dist-env supplies these arguments. STROBE_SOURCE_URL is the address of Strobe's source.
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const ROOT = join(dirname(fileURLToPath(import.meta.url)), "..");
const TARGETS = {
  x86_64: "x86_64-unknown-linux-gnu",
  aarch64: "aarch64-unknown-linux-gnu",
  armv7: "armv7-unknown-linux-gnueabihf",
  riscv64: "riscv64gc-unknown-linux-gnu",
};
/** The crates that the standard library links on Linux. */
const STD_CRATES = "addr2line adler2 cfg-if gimli hashbrown libc memchr miniz_oxide object rustc-demangle".split(" ");
/** Matches LICENSE-MIT, NOTICE.txt and .licenses/Author-MIT, but not src/license.rs. */
const LICENSE_FILE = /(^|\/)\.?(licen[cs]es?|unlicense|copying|copyright|notice)\b(?!.*\.(rs|[cm]?[jt]sx?|toml)$)/i;
const KERNEL_PROBES = {
  name: "strobe-kernel's eBPF probes",
  license: "MIT OR GPL-2.0-only",
  texts: [],
  note: `These are Strobe's own C files, in agent/kernel. Linux lets an eBPF program read kernel structures
only if its license is compatible with the GPL, version 2.`,
};

/** A component is { name, license, texts, note }, where `license` is an SPDX expression. */
function main() {
  const { values, positionals } = parseArgs({
    options: { static: { type: "string", multiple: true } },
    allowPositionals: true,
  });
  const [cpu, libcPackage, ...packages] = positionals;
  if (!TARGETS[cpu] || packages.length === 0) {
    console.error("usage: scripts/third-party-notices.mjs [--static PROGRAM]… CPU LIBC_PACKAGE CARGO_PACKAGE…");
    process.exit(2);
  }

  const libcs = sortedSet((values.static ?? []).map(detectLibc));
  const target = libcs.join() === "musl" ? TARGETS[cpu].replace("gnu", "musl") : TARGETS[cpu];
  const sections = Object.entries({
    "C library, statically linked": libcs.map((libc) => (libc === "glibc" ? glibc(libcPackage) : musl())),
    "Code that runs in the kernel": packages.includes("strobe-kernel") ? [KERNEL_PROBES] : [],
    "Rust standard library": standardLibrary(),
    "Rust crates, with the C code that they bundle": crates(packages, target),
    "npm packages in the dashboard": packages.includes("strobe-viz") ? npmPackages() : [],
  }).filter(([, components]) => components.length > 0);
  const components = sections.flatMap(([, components]) => components);

  // scripts/package reads the combined license for the RPM's License field.
  console.log(`Third-party notices for Strobe

Strobe is licensed under Apache-2.0. Its programs contain the components that are listed here.
The license texts follow the lists. Each text is printed once, below the components that have it.

Combined license: ${combinedLicense(components)}`);
  for (const [title, components] of sections) console.log(heading(title) + components.map(listEntry).join("\n"));
  for (const { names, text } of distinctTexts(components)) console.log(heading([...names].join("\n")) + text);
}

/** Each library has an error message that every Rust program links, and that stripping keeps. */
function detectLibc(program) {
  const bytes = readFileSync(program);
  if (bytes.includes("Fatal error: glibc detected an invalid stdio handle")) return "glibc";
  if (bytes.includes("No error information")) return "musl";
  throw new Error(`${program} is not statically linked with glibc or musl`);
}

function glibc(libcPackage) {
  const copyright = readInstalled(`/usr/share/doc/${libcPackage}/copyright`);

  // A cross compiler's library has another source package, which names glibc's in Built-Using.
  const format = `--showformat=\${source:Package} (= \${source:Version}), \${Built-Using}\n`;
  const version = /\bglibc \(= (.+?)\)/.exec(run("dpkg-query", "--show", format, libcPackage))?.[1];
  if (!version) throw new Error(`dpkg does not know the glibc version of ${libcPackage}`);
  const distribution = /^NAME="?([^"\n]+)/m.exec(read("/etc/os-release"))[1];
  const archive = distribution.startsWith("Debian") ? `\nhttps://snapshot.debian.org/package/glibc/${version}/` : "";
  const commit = existsSync(join(ROOT, ".git")) ? `at commit ${run("git", "rev-parse", "HEAD")}` : "of this version";
  const address = process.env.STROBE_SOURCE_URL ? `\nStrobe's source is at ${process.env.STROBE_SOURCE_URL}` : "";

  return {
    name: `glibc ${version}`,
    license: "LGPL-2.1-or-later",
    texts: [readInstalled("/usr/share/common-licenses/LGPL-2.1"), copyright],
    note: `The GNU C Library is covered by the GNU Lesser General Public License, version 2.1 or later.
Its source is the source package glibc ${version} of ${distribution}:
apt-get source glibc=${version}${archive}
That package is based on https://ftp.gnu.org/gnu/glibc/glibc-${version.split("-")[0]}.tar.xz
You may modify the library and relink the programs. To do so, install your build in place of the
package ${libcPackage}, and run \`make dist\` in a fresh copy of Strobe's source
${commit}.${address}`,
  };
}

/** Rust's musl targets bring the library without its notice, so Debian's package supplies that. */
function musl() {
  return { name: "musl", license: "MIT", texts: [readInstalled("/usr/share/doc/musl/copyright")] };
}

function standardLibrary() {
  const docs = join(run("rustc", "--print", "sysroot"), "share/doc/rust");
  const libraryPage = read(join(docs, "COPYRIGHT-library.html"));
  const copyrights = libraryPage.slice(libraryPage.indexOf('<h2 id="short'), libraryPage.indexOf('<h2 id="out-of'));
  const licenses = ["Apache-2.0", "MIT", "Unicode-3.0", "BSD-2-Clause", "LLVM-exception"];
  const std = {
    name: `Rust ${run("rustc", "--version").split(" ")[1]}`,
    license: "(Apache-2.0 OR MIT) AND Unicode-3.0",
    texts: [
      htmlToText(copyrights).replace(/\s*\n\s*/g, "\n"),
      ...licenses.map((license) => read(join(docs, `licenses/${license}.txt`))),
    ],
    note: "Its runtime also has code of LLVM (compiler-rt, and libunwind with musl), under the LLVM exception.",
  };

  // The library's page omits some of its crates. The compiler's page has them, though not always in the same version.
  const entries = (libraryPage + read(join(docs, "COPYRIGHT.html"))).split("<h3>📦 ");
  const dependencies = STD_CRATES.map((name) => {
    const entry = entries.find((entry) => new RegExp(`^${name}-\\d`).test(entry));
    if (!entry) throw new Error(`Rust's copyright pages lack ${name}: update STD_CRATES`);
    return {
      name: `${name} (in Rust's standard library)`,
      license: /License:<\/b> (.*?)<\/p>/.exec(entry)[1],
      texts: [...entry.matchAll(/<pre>(.*?)<\/pre>/gs)].map(([, html]) => htmlToText(html)),
    };
  });
  return [std, ...dependencies];
}

/** `cargo metadata` would enable the features of the whole workspace, and download the crates of its tests. */
function crates(packages, target) {
  // Procedural macros run in the compiler, and are not linked.
  const options = ["--locked", "--quiet", "--edges=normal,no-proc-macro", "--prefix=none", "--format={p}|{l}|{r}|"];
  const tree = run("cargo", "tree", ...options, `--target=${target}`, ...packages.map((name) => `--package=${name}`));
  const sources = join(process.env.CARGO_HOME ?? join(homedir(), ".cargo"), "registry/src");

  const lines = sortedSet(tree.split("\n").map((line) => line.replace(/ \(\*\)$/, "")));
  const thirdParty = lines.filter((line) => line && !line.includes(` (${ROOT}/`));
  return thirdParty.map((line) => {
    const [crate, license, repository] = line.split("|");
    const [name, version] = crate.split(" v");
    const directory = readdirSync(sources)
      .map((registry) => join(sources, registry, `${name}-${version}`))
      .find(existsSync);
    if (!directory) throw new Error(`the source of ${crate} is not in ${sources}`);
    return packageComponent({ name, version, license, repository, directory });
  });
}

function npmPackages() {
  const { packages } = JSON.parse(read(join(ROOT, "viz/web/package-lock.json")));

  // esbuild makes the bundle, and is not in it. The optional packages are its programs, and type declarations.
  const isBundled = (path) => path && !packages[path].dev && !packages[path].optional && basename(path) !== "esbuild";
  return sortedSet(Object.keys(packages).filter(isBundled)).map((path) => {
    const directory = join(ROOT, "viz/web", path);
    if (!existsSync(directory)) throw new Error(`${directory} is missing: \`npm --prefix viz/web ci\` installs it`);
    const { name, version, license, repository } = JSON.parse(read(join(directory, "package.json")));
    return packageComponent({ name, version, license, repository: repository?.url ?? repository, directory });
  });
}

function packageComponent({ name, version, license, repository, directory }) {
  // Bundled code, such as that of zstd and ring, has its licenses in subdirectories.
  const files = sortedSet(listFiles(directory).filter((file) => LICENSE_FILE.test(file)));
  return {
    name: `${name} ${version}`,
    // A package may have only a file instead of an expression.
    license: license || `LicenseRef-${name.replace(/[^a-z0-9]/gi, "-")}`,
    texts: files.map((file) => read(join(directory, file))),
    note: files.length > 0 ? "" : `It ships no license text. Repository: ${repository || "not stated"}`,
  };
}

function listFiles(directory, prefix = "") {
  return readdirSync(join(directory, prefix), { withFileTypes: true }).flatMap((entry) => {
    if (!entry.isDirectory()) return [prefix + entry.name];
    return entry.name === "node_modules" ? [] : listFiles(directory, `${prefix}${entry.name}/`);
  });
}

/** Returns the SPDX expression that covers Strobe and all components, with each term once. */
function combinedLicense(components) {
  const terms = components.flatMap(({ license }) => {
    // Older crates write a slash for OR.
    const expression = license.replace(/ *\/ */g, " OR ");
    const parts = expression.split(" AND ").map((part) => part.replace(/^\((.*)\)$/, "$1"));
    if (parts.some((part) => /[()]/.test(part))) return [`(${expression})`];
    return parts.map((part) => (part.includes(" OR ") ? `(${sortedSet(part.split(" OR ")).join(" OR ")})` : part));
  });
  return [...new Set(["Apache-2.0", ...sortedSet(terms)])].join(" AND ");
}

/** Texts that differ only in white space count as one. */
function distinctTexts(components) {
  const groups = new Map();
  for (const { name, texts } of components) {
    for (const text of texts) {
      const key = text.replace(/\s+/g, " ").trim();
      if (!groups.has(key)) groups.set(key, { names: new Set(), text: text.replace(/^\s*\n/, "").trimEnd() });
      groups.get(key).names.add(name);
    }
  }
  return groups.values();
}

function listEntry({ name, license, note }) {
  return `${name}: ${license}${note ? `\n${note.replace(/^/gm, "    ")}` : ""}`;
}

function heading(title) {
  return `\n${"=".repeat(80)}\n${title}\n${"=".repeat(80)}\n\n`;
}

function htmlToText(html) {
  return html.replace(/<[^>]*>/g, "").replace(/&#(\d+);/g, (_, code) => String.fromCodePoint(code));
}

function sortedSet(values) {
  return [...new Set(values)].sort();
}

function readInstalled(path) {
  if (!existsSync(path)) throw new Error(`${path} is missing: \`make setup-dist\` installs it on Debian`);
  return read(path);
}

function read(path) {
  return readFileSync(path, "utf8").replaceAll("\r\n", "\n");
}

function run(program, ...args) {
  return execFileSync(program, args, { cwd: ROOT, encoding: "utf8", stdio: "pipe" }).trim();
}

try {
  main();
} catch (error) {
  console.error(`third-party-notices: ${error.message}`);
  process.exitCode = 1;
}
