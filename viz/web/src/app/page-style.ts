// Style sheets that only some pages need, and that the others therefore do not download. build.mjs lists them.

const requested = new Map<string, Promise<unknown>>();

/** Resolves with the page's code once its style sheet applies too, so that the page never appears unstyled. */
export async function withStyle<Module>(file: string, page: Promise<Module>): Promise<Module> {
  const style = requested.get(file) ?? loadStyle(file);
  requested.set(file, style);
  const [module] = await Promise.all([page, style]);
  return module;
}

function loadStyle(href: string): Promise<unknown> {
  return new Promise((onload, reject) => {
    const onerror = () => {
      // The next visit tries again.
      requested.delete(href);
      reject(new Error(`Cannot load ${href}.`));
    };
    document.head.append(Object.assign(document.createElement("link"), { rel: "stylesheet", href, onload, onerror }));
  });
}
