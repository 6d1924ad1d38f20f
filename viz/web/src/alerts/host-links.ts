// Links from an alert, which knows its host by name, to the host's page, whose address has an id.
// Such a link appears late, so it belongs last in its line: there it moves nothing from under the pointer.

import { hosts } from "../api";
import { type Child, h } from "../dom";
import { print, type Window } from "../view";
import type { SectionContext } from "../widgets/section";

export class HostLinks {
  private ids: Map<string, string | undefined> | null = null;

  constructor(private readonly context: SectionContext) {}

  /** Nothing if no agent has this name. The list of hosts is large, so it is asked for at the first use. */
  link(instance: string, held: Window | null): Child {
    if (instance && !this.ids) void this.load();
    const id = this.ids?.get(instance);
    return id
      ? h("a", { href: print({ page: "host", id, range: "15m", held, burst: null }) }, `Charts of ${instance}`)
      : null;
  }

  private async load(): Promise<void> {
    this.ids = new Map();
    try {
      this.ids = new Map((await hosts(this.context.signal)).map((host) => [host.instance, host.id]));
      this.context.redraw();
    } catch {
      // The next refresh of the list asks again.
      this.ids = null;
    }
  }
}
