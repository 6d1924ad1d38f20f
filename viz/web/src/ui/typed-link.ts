// Reads the links that are typed into forms. tests/fixtures/typed-values.json has the cases that commands share.

/** A colon before a digit begins a port, as in `nas:5000`. */
const SCHEME = /^[a-z][a-z\d+.-]*:(?!\d)/i;

/** Returns null unless it is an http or https URL. Without a scheme, as in `wiki.example.org/db-1`, it is https. */
export function parseLink(typed: string): URL | null {
  const text = typed.trim();

  // The URL parser would take the start of a path for the host.
  if (/^\/(?!\/)/.test(text)) return null;

  try {
    const url = new URL(SCHEME.test(text) ? text : `https://${text}`);
    return ["http:", "https:"].includes(url.protocol) ? url : null;
  } catch {
    return null;
  }
}
