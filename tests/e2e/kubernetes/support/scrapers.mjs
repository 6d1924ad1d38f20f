// Starts Strobe or Prometheus with a prometheus.yml, and reads its targets.
import { IN_CLUSTER_ENV } from "./api-server.mjs";
import { Daemon, request, WORK, write } from "./system.mjs";

let nextPort = 9000;

export class Scraper extends Daemon {
  /** `program` is "strobe" or "prometheus". */
  constructor(program, config) {
    const port = nextPort++;
    const name = `${program}-${port}`;
    const address = `127.0.0.1:${port}`;
    const file = write(`${WORK}/${name}.yml`, config);
    const args = {
      strobe: [
        "up",
        "--no-agent",
        `--dir=${WORK}/${name}`,
        `--listen=${address}`,
        `--broker-listen=${address}`,
        `--prometheus-config=${file}`,
      ],
      prometheus: [`--storage.tsdb.path=${name}`, `--web.listen-address=${address}`, `--config.file=${file}`],
    };
    super(name, [program, ...args[program]], IN_CLUSTER_ENV);
    this.url = `http://${address}`;
  }

  async targets() {
    return (await request(`${this.url}/api/v1/targets`)).json().data;
  }
}
