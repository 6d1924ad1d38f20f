#!/usr/bin/env node
// Writes a program's man pages and shell completions, from its --help and that of each subcommand.
//
//   scripts/help-pages.mjs SHARE PROGRAM [EMULATOR]
//
// SHARE gets the layout of /usr/share. SOURCE_DATE_EPOCH is the date of the pages.
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";

const [share, program, emulator] = process.argv.slice(2);
const SHELLS = {
  bash: { file: (name) => `bash-completion/completions/${name}`, script: bashCompletion },
  zsh: { file: (name) => `zsh/site-functions/_${name}`, script: zshCompletion },
  fish: { file: (name) => `fish/vendor_completions.d/${name}.fish`, script: fishCompletion },
};

function main() {
  if (!program) {
    console.error("usage: scripts/help-pages.mjs SHARE PROGRAM [EMULATOR]");
    process.exit(2);
  }
  const name = basename(program);
  const version = run(["--version"]).trim().split(" ")[1];
  const help = writePages([name], version);

  for (const [shell, { file, script }] of Object.entries(SHELLS)) {
    const hasOwnScript = help.subcommands.includes("completions");
    write(file(name), hasOwnScript ? run(["completions", shell]) : script(name, help));
  }
}

/** Writes the page of `command`, such as ["strobe", "cluster"], and those of its subcommands. Returns its help. */
function writePages(command, version) {
  const help = parseHelp(run([...command.slice(1), "--help"]));
  write(`man/man1/${command.join("-")}.1`, manPage(command, help, version));
  for (const subcommand of help.subcommands) writePages([...command, subcommand], version);
  return help;
}

// Help texts show the values of STROBE_ variables, so the program gets none of them.
function run(args) {
  const [file, ...rest] = [emulator, resolve(program), ...args].filter(Boolean);
  return execFileSync(file, rest, { env: { PATH: process.env.PATH }, encoding: "utf8" });
}

function write(path, text) {
  mkdirSync(dirname(join(share, path)), { recursive: true });
  writeFileSync(join(share, path), text);
}

/** Reads both clap's format and that of the agent, broker and dashboard, whose flags have no heading. */
function parseHelp(text) {
  const parts = text.match(/^([\s\S]*?)\n\nUsage: ([\s\S]*?)\n\n([\s\S]*)$/);
  if (!parts) throw new Error(`${program}: this help has no "Usage:" line:\n${text}`);
  const [, about, usage, body] = parts;

  const [intro, ...rest] = body.split(/^(\S.*):\n/m);
  const flagsStart = intro.search(/^ {2}--|$(?![\s\S])/m);
  const headed = flagsStart < intro.length ? ["Options", intro.slice(flagsStart), ...rest] : rest;
  const sections = [];
  for (let index = 0; index < headed.length; index += 2) sections.push(parseSection(headed[index], headed[index + 1]));

  const [summary, ...details] = about.split("\n\n");
  const commands = sections.filter((section) => section.listsCommands).flatMap((section) => section.entries);
  return {
    summary: summary.replace(/^strobe-\w+: /, "").replace(/^./, (first) => first.toUpperCase()),
    notes: [...details, ...intro.slice(0, flagsStart).split("\n")].map((note) => note.trim()).filter(Boolean),
    usage: usage.split("\n").map((line) => line.trim()),
    sections,
    subcommands: commands.map((entry) => entry.term),
  };
}

function parseSection(title, text) {
  const section = { title, listsCommands: /commands$/i.test(title), entries: [], literal: [], notes: [] };
  for (const line of text.split("\n").filter((line) => line.trim())) {
    const startsEntry = /^ {2}\S|^ {6}--\S+( <|\[| {2}|$)/.test(line);
    if (!line.startsWith(" ")) {
      section.notes.push(line);
    } else if (title === "Examples") {
      section.literal.push(line.slice(2));
    } else if (startsEntry) {
      const [term, ...description] = line.trim().split(/ {2,}/);
      section.entries.push({ term, lines: description });
    } else {
      section.entries.at(-1).lines.push(line.trim());
    }
  }
  section.entries = section.entries.filter((entry) => entry.term !== "help");
  return section;
}

function manPage(command, help, version) {
  const name = command.join("-");
  const seconds = process.env.SOURCE_DATE_EPOCH ?? Date.now() / 1000;
  const date = new Date(seconds * 1000).toISOString().slice(0, 10);
  const synopsis = help.usage.map((line) => escapeRoff(line).replace(/^[a-z][a-z\\ -]*[a-z]/, "\\fB$&\\fR"));

  // Hyphenation and justification would garble flags and variable names.
  const lines = [`.TH ${name.toUpperCase()} 1 ${date} "Strobe ${version}" "Strobe Manual"`, ".nh", ".ad l"];
  lines.push(".SH NAME", `${escapeRoff(name)} \\- ${escapeRoff(firstSentence(help.summary))}`);
  lines.push(".SH SYNOPSIS", synopsis.join("\n.br\n"));
  lines.push(".SH DESCRIPTION", [help.summary.replace(/\.?$/, "."), ...help.notes].map(escapeRoff).join("\n.PP\n"));
  for (const section of help.sections) lines.push(...manSection(name, section));

  const parents = command.slice(1).map((_, index) => command.slice(0, index + 1).join("-"));
  const others = ["strobe", "strobe-agent", "strobe-broker", "strobe-viz"].filter((other) => other !== name);
  const related = (parents.length ? parents : others).map((page) => `\\fB${escapeRoff(page)}\\fR(1)`);
  lines.push(".SH SEE ALSO", related.join(",\n"));
  return `${lines.join("\n")}\n`;
}

function manSection(page, { title, listsCommands, entries, literal, notes }) {
  const lines = [`.SH ${escapeRoff(title.toUpperCase())}`];
  for (const entry of entries) {
    const tag = listsCommands ? `\\fB${escapeRoff(`${page}-${entry.term}`)}\\fR(1)` : manTerm(entry.term);
    const description = entry.lines.map((line) => escapeRoff(line.replace(/(\[env: \w+)=\]/, "$1]")));
    lines.push(".TP", tag, description.join("\n.br\n") || "Print the version, or the help.");
  }
  if (literal.length) lines.push(".nf", ...literal.map(escapeRoff), ".fi");
  for (const note of notes) lines.push(".PP", escapeRoff(note));
  return lines;
}

/** Flags are bold, and their values italic. */
function manTerm(term) {
  const words = term.split(" ").map((word) => `\\f${word.startsWith("-") ? "B" : "I"}${escapeRoff(word)}\\fR`);
  return words.join(" ");
}

function escapeRoff(text) {
  const names = { "\\": "\\e", "-": "\\-", "'": "\\(aq", "`": "\\(ga", "~": "\\(ti", "^": "\\(ha", "…": "..." };
  const unicode = (character) => `\\[u${character.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}]`;
  return text.replace(/[-\\'`~^]|[^\0-~]/gu, (found) => names[found] ?? unicode(found)).replace(/^\./, "\\&.");
}

function firstSentence(text) {
  return text.split(/\. (?=[A-Z`])/)[0].replace(/\.$/, "");
}

/** The flags to complete. Those with a free part, such as --scrape.*, are left out. */
function completedFlags(help) {
  const flags = new Map();
  for (const [, flag] of help.usage[0].matchAll(/\[(--[a-z-]+)\]/g)) flags.set(flag, { flag, about: "" });
  for (const { term, lines } of help.sections.flatMap((section) => section.entries)) {
    const about = firstSentence(lines[0] ?? "");
    for (const [, flag, value] of term.matchAll(/(--[^\s,]+)( <?[A-Z]+)?/g)) {
      if (!flag.includes("*")) flags.set(flag, { flag, about, takesValue: Boolean(value) });
    }
  }
  return [...flags.values()];
}

/** The agent names its subcommands only in its usage line. */
function completedWords(help) {
  return help.usage[0].match(/(?<=[[ ])[a-z]+(?=[\] ])/g) ?? [];
}

function bashCompletion(name, help) {
  const flags = completedFlags(help);
  const withValue = flags.filter((flag) => flag.takesValue).map(({ flag }) => flag);
  const handler = `_${name.replaceAll("-", "_")}`;
  return `${handler}() {
  COMPREPLY=()
  case $3 in ${withValue.join("|")}) return ;; esac
  local words="${flags.map(({ flag }) => flag).join(" ")}"
  [ "$COMP_CWORD" != 1 ] || words+=" ${completedWords(help).join(" ")}"
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$2")
}
complete -o default -F ${handler} ${name}
`;
}

function zshCompletion(name, help) {
  const specs = completedFlags(help).map(({ flag, about, takesValue }) => {
    const description = about.replace(/[\\[\]:]/g, "\\$&");
    return `*${flag}[${description}]${takesValue ? ":value:_files" : ""}`;
  });
  const words = completedWords(help);
  if (words.length) specs.push(`1::command:(${words.join(" ")})`);
  const quoted = specs.map((spec) => `'${spec.replaceAll("'", "'\\''")}'`);
  return `#compdef ${name}\n\n_arguments \\\n  ${quoted.join(" \\\n  ")}\n`;
}

function fishCompletion(name, help) {
  const lines = completedFlags(help).map(({ flag, about, takesValue }) => {
    const description = about.replace(/[\\']/g, "\\$&");
    return `complete -c ${name} -l ${flag.slice(2)}${takesValue ? " -r -F" : ""} -d '${description}'`;
  });
  const words = completedWords(help);
  if (words.length) lines.push(`complete -c ${name} -n __fish_is_first_arg -a '${words.join(" ")}'`);
  return `complete -c ${name} -f\n${lines.join("\n")}\n`;
}

main();
