// The fields that the forms for a new and for an edited channel share.

import type { VNode } from "preact";
import { type Binding, SelectField, TextField } from "../../../ui/field";
import { quoteKnownNames } from "../matchers";
import { HostLabelWarning } from "../parts";
import { ToggleGroup, useHostNames } from "../pickers";
import { type ChannelSetting, SEVERITIES } from "./kinds";

interface SettingFieldProps extends Binding {
  setting: ChannelSetting;
  /** The broker has a value that it does not show, and keeps it if the field stays empty. */
  hasHiddenValue?: boolean;
}

export function SettingField({ setting, hasHiddenValue = false, ...binding }: SettingFieldProps): VNode {
  const { label, placeholder = "", help, choices, isOptional, isSecret } = setting;
  if (choices) return <SelectField label={label} choices={choices} {...binding} />;
  return (
    <TextField
      label={isOptional ? `${label} (optional)` : label}
      type={isSecret ? "password" : "text"}
      autocomplete={isSecret ? "new-password" : "off"}
      required={!isOptional && !hasHiddenValue}
      placeholder={hasHiddenValue ? "Hidden. Leave it empty to keep it." : placeholder}
      help={help}
      {...binding}
    />
  );
}

export function FilterFields({ bind }: { bind(key: "severities" | "labels"): Binding }): VNode {
  const hosts = useHostNames() ?? [];
  const labels = bind("labels");
  return (
    <>
      <ToggleGroup label="Only these severities (optional)" choices={SEVERITIES} {...bind("severities")} />
      <TextField
        label="Only these hosts or labels (optional)"
        placeholder="web-1, team=shop, env!=test"
        spellcheck={false}
        value={labels.value}
        onValue={(typed) => labels.onValue(quoteKnownNames(typed, hosts))}
      />
      <HostLabelWarning filter={labels.value} />
    </>
  );
}
