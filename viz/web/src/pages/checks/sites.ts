// Finds the sites in what was typed or pasted into the URL field. A browser pastes line breaks there as spaces.

/** The form sends one request for each. */
export const SITES_MAX = 500;

/** A site without a path, then a comma, a semicolon or directly the scheme of the next one. */
const AFTER_HOST = /^((?:https?:\/\/)?[^/?#]+?\/?)(?:[,;]|(?=https?:\/\/))(.+)$/i;
/** Paths and queries may have commas, so only a scheme ends a path, and nothing ends a query. */
const AFTER_PATH = /^([^?#]+?)[,;](https?:\/\/.+)$/i;

/** Returns each site once. */
export function splitSites(typed: string): string[] {
  const words = typed.trim().split(/[,;]?\s+[,;]?\s*|[,;]$/);
  return [...new Set(words.filter(Boolean).flatMap(splitWord))];
}

/** Whether a word of a list can be a site, rather than the rest of a URL that has a space. */
export function looksLikeSite(word: string): boolean {
  return /^(localhost\b|[^/?#]*[.:].)/.test(word);
}

function splitWord(word: string): string[] {
  const [, first, rest] = AFTER_HOST.exec(word) ?? AFTER_PATH.exec(word) ?? [];
  return first && rest ? [first, ...splitWord(rest)] : [word];
}
