// The settings of a dashboard: its title and defaults, its variables, and its JSON.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Dashboard, JsonObject } from "../../../dashboards/model";
import { upgradeDashboard } from "../../../dashboards/upgrade";
import type { VariableSet } from "../../../dashboards/variables";
import { Actions, Button } from "../../../ui/button";
import { RadioGroup } from "../../../ui/field";
import { DEFAULT_TIME, REFRESH_CHOICES } from "../view/time";
import { checkOrder, checkTime, checkTitle, checkZone } from "./checks";
import { JsonEditor } from "./json-editor";
import { withValue } from "./operations";
import { OptionFields, type OptionSpec } from "./option-field";
import { VariablesEditor } from "./variables";

interface SettingsProps {
  dashboard: Dashboard;
  variables: VariableSet;
  onChange(dashboard: Dashboard): void;
  onClose(): void;
}

const TABS = { general: "General", variables: "Variables", json: "JSON" };
const INTERVALS = Object.fromEntries(REFRESH_CHOICES.slice(1).map((interval) => [interval, interval]));
export const GENERAL_SETTINGS: OptionSpec[] = [
  { label: "Title", path: "title", check: checkTitle },
  { label: "Description", path: "description" },
  { label: "Tags", path: "tags", kind: "list", help: "Comma-separated." },
  { label: "Default start", path: "time.from", fallback: DEFAULT_TIME.from, check: checkStart },
  { label: "Default end", path: "time.to", fallback: DEFAULT_TIME.to, check: checkTime },
  {
    label: "Time zone",
    path: "timezone",
    fallback: "browser",
    help: "For example: utc or Europe/Berlin",
    check: checkZone,
  },
  { label: "Default refresh interval", path: "refresh", choices: { "": "Off", ...INTERVALS } },
];

export function Settings({ dashboard, variables, onChange, onClose }: SettingsProps): VNode {
  const [tab, setTab] = useState("general");
  const applyJson = (json: JsonObject) => onChange(withValue(upgradeDashboard(json), "uid", dashboard.uid));

  return (
    <div class="dashboard-settings column">
      <div class="controls">
        <h2>Settings</h2>
        <Actions end>
          <Button onClick={onClose}>Back to panels</Button>
        </Actions>
      </div>
      <RadioGroup label="Kind of settings" value={tab} onValue={setTab} choices={TABS} />
      <div class="sheet padded column">
        {tab === "general" && <OptionFields specs={GENERAL_SETTINGS} object={dashboard} onChange={onChange} />}
        {tab === "variables" && <VariablesEditor {...{ dashboard, variables, onChange }} />}
        {tab === "json" && <JsonEditor label="Dashboard JSON" value={dashboard} onChange={applyJson} />}
      </div>
    </div>
  );
}

function checkStart(text: string, dashboard: JsonObject): string {
  return checkTime(text) || checkOrder(text || DEFAULT_TIME.from, (dashboard as Dashboard).time?.to || DEFAULT_TIME.to);
}
