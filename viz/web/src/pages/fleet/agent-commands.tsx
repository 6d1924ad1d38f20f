// The commands that install, configure and start an agent. The paths and names are those of packaging/.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Switch } from "../../ui/button";
import { Copyable, shellCommand } from "../../ui/copyable";
import { RadioGroup } from "../../ui/field";
import { Hint } from "../../ui/status";

interface Enrolment {
  broker: string;
  token: string;
}

const METHODS = { deb: "Debian, Ubuntu", rpm: "Red Hat, Fedora", foreground: "Foreground" };
const PROCESS_COLLECTORS = ["process", "cgroup"];

export function AgentCommands({ broker, token }: Enrolment): VNode {
  const [method, setMethod] = useState("deb");
  const [reportsProcesses, setReportsProcesses] = useState(true);
  const collectors = reportsProcesses ? PROCESS_COLLECTORS : [];
  const flags = ["--broker", broker, ...collectors.map((name) => `--collector.${name}`)];

  // Every local user can read a process's arguments, but not its environment.
  const foregroundCommand = `STROBE_TOKEN=${shellCommand(token)} ${shellCommand("strobe-agent", ...flags)}`;

  return (
    <>
      <RadioGroup label="Installation" choices={METHODS} value={method} onValue={setMethod} />
      <div>
        <Switch
          label="Report the busiest processes and services"
          isOn={reportsProcesses}
          onToggle={() => setReportsProcesses(!reportsProcesses)}
        />
      </div>
      {method === "foreground" ? (
        <>
          <p>2. Run this on the host. The agent stops when you close the terminal.</p>
          <Copyable text={foregroundCommand} />
        </>
      ) : (
        <>
          <p>2. Copy the agent's .{method} package to the host, and run this there as root.</p>
          <Copyable text={serviceScript(method, { broker, token }, collectors)} />
          <Hint>
            It replaces agent.toml. Packages come from a release, or from <code>make dist</code>.
          </Hint>
        </>
      )}
    </>
  );
}

/** Writing into the package's file keeps its mode, which hides the token from other users. */
function serviceScript(method: string, { broker, token }: Enrolment, collectors: string[]): string {
  return [
    method === "deb" ? "apt install -y ./strobe-agent_*.deb &&" : "dnf install -y ./strobe-agent-*.rpm &&",
    "cat > /etc/strobe/agent.toml <<'EOF' &&",
    "[agent]",
    `broker = ${JSON.stringify(broker)}`,
    `token = ${JSON.stringify(token)}`,
    ...(collectors.length > 0 ? [`collectors.enable = ${JSON.stringify(collectors)}`] : []),
    "EOF",
    "systemctl enable strobe-agent &&",
    "systemctl restart strobe-agent",
  ].join("\n");
}
