// Reads the links that are typed into forms. tests/fixtures/typed-values.json has the cases that commands share.

/** A colon before a digit begins a port, as in `nas:5000`. */
const SCHEME = /^[a-z][a-z\d+.-]*:(?!\d)/i;
/** With a scheme put before them, these would parse: a path, a scheme without its colon, and an email address. */
const NOT_A_HOST = /^(\/(?!\/)|[a-z]+\/\/|[^/?#]*@)/i;

/** Returns null unless it is an http or https URL. Without a scheme, as in `wiki.example.org/db-1`, it is https. */
export function parseLink(typed: string): URL | null {
  const text = typed.trim();
  const hasScheme = SCHEME.test(text);
  if (!hasScheme && NOT_A_HOST.test(text)) return null;

  try {
    const url = new URL(hasScheme ? text : `https://${text}`);

    // Chromium escapes a space in a host name, where the URL standard refuses it.
    if (url.hostname.includes("%")) return null;
    return ["http:", "https:"].includes(url.protocol) ? url : null;
  } catch {
    return null;
  }
}
