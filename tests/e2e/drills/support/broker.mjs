// One `strobe up` on a disk of its own.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { programPath } from "../../../../viz/web/test/process-kit.mjs";
import { clientOf } from "../../../../viz/web/test/strobe-kit.mjs";
import { Daemon } from "./daemon.mjs";

/** Ports are fixed, because a drill has its own network. */
export const quicAddress = (index) => `127.0.0.1:${7901 + index}`;

export class Broker extends Daemon {
  /** Its ID in a cluster, as in the label `broker`. @type {string | undefined} */
  id;

  constructor({ dir, index, disk, clock, args }) {
    const http = `127.0.0.1:${7801 + index}`;
    const quic = quicAddress(index);
    const state = join(disk.path, "state");

    // The firewall recognizes a broker's packets by its group, whichever socket sends them.
    const gid = 7901 + index;
    const command = [
      ["setpriv", `--regid=${gid}`, "--keep-groups", programPath("strobe"), "up", "--no-agent", "--log-level=info"],
      ["--dir", state, "--listen", http, "--broker-listen", quic, ...args],
    ].flat();
    super({ dir, name: `broker-${index + 1}`, command, env: clock?.env });

    this.url = `http://${http}`;
    this.quic = quic;
    this.state = state;
    this.gid = gid;
    this.disk = disk;
    this.clock = clock;
    Object.assign(this, clientOf(this.url));
  }

  /** Runs `strobe` on this broker's machine, and returns its output. */
  async command(...words) {
    const { stdout } = await promisify(execFile)(programPath("strobe"), [...words, "--dir", this.state]);
    return stdout.trim();
  }
}
