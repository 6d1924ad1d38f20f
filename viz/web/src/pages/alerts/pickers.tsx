// Fields for a comma-separated list, whose items can be typed or picked.

import { get } from "../../api/client";
import { now } from "../../api/clock";
import { useQuery } from "../../api/query";
import type { Labels } from "../../api/types/prometheus";
import { Button } from "../../ui/button";
import { type Binding, TextField } from "../../ui/field";
import { Notice } from "../../ui/status";
import { useDebounced } from "../../ui/use-debounced";
import { commaList, commaText, quoteKnownNames, splitTerms } from "./matchers";

interface ListFieldProps extends Binding {
  label: string;
  placeholder: string;
}

export const TYPING_MS = 500;

const CHOICES_MAX = 2000;
const REFRESH_MS = 30_000;
const RECENT_S = 86_400;

/** `choices` has the items to pick from, by heading. */
export function ListField({ choices, ...field }: ListFieldProps & { choices: Record<string, string[]> }) {
  const picked = splitTerms(field.value);
  const pick = ({ currentTarget: select }: { currentTarget: HTMLSelectElement }) => {
    field.onValue([field.value.replace(/[\s,]+$/, ""), select.value].filter(Boolean).join(", "));
    select.value = "";
  };
  return (
    <div class="field-row picker">
      <TextField spellcheck={false} {...field} />
      <div class="field">
        <select
          aria-label={`Add to ${field.label}`}
          disabled={Object.values(choices).flat().length === 0}
          onChange={pick}
        >
          <option value="">Add…</option>
          {Object.entries(choices).map(([heading, items]) => (
            <optgroup key={heading} label={heading}>
              {items.slice(0, CHOICES_MAX).map((item) => (
                <option key={item} disabled={picked.includes(item)}>
                  {item}
                </option>
              ))}
            </optgroup>
          ))}
        </select>
      </div>
    </div>
  );
}

/** Warns of a name that no series has, since a mistyped exception would have no other visible effect. */
export function HostsField(field: ListFieldProps) {
  const hosts = useHostNames();
  const unknown = commaList(useDebounced(field.value, TYPING_MS)).filter((name) => hosts && !hosts.includes(name));
  return (
    <>
      <ListField
        {...field}
        choices={{ Hosts: hosts?.map((name) => commaText([name])) ?? [] }}
        onValue={(typed) => field.onValue(quoteKnownNames(typed, hosts ?? []))}
      />
      {unknown.length > 0 && (
        <Notice tone="warn">{`No host named “${unknown.join("” or “")}” has reported in the last day.`}</Notice>
      )}
    </>
  );
}

/** The hosts that have reported in the last day. Undefined while loading, and after an error. */
export function useHostNames(): string[] | undefined {
  const load = (signal: AbortSignal) =>
    get("/api/v1/label/instance/values", { "match[]": [], start: now() / 1000 - RECENT_S }, signal);
  return useQuery(load, []).data?.data;
}

/** A few choices, each of which is on or off. `value` lists those that are on, in the order of `choices`. */
export function ToggleGroup({
  label,
  choices,
  value,
  onValue,
}: Binding & { label: string; choices: Record<string, string> }) {
  const chosen = commaList(value);
  const toggle = (toggled: string) =>
    onValue(
      Object.keys(choices)
        .filter((key) => (key === toggled ? !chosen.includes(key) : chosen.includes(key)))
        .join(),
    );
  return (
    <fieldset class="actions toggles">
      <legend class="hint">{label}</legend>
      {Object.entries(choices).map(([key, text]) => (
        <Button key={key} variant="chip" aria-pressed={chosen.includes(key)} onClick={() => toggle(key)}>
          {text}
        </Button>
      ))}
    </fieldset>
  );
}

/** The labels of the series that a query returns now. Undefined while loading, after an error, and without a query. */
export function useSeriesLabels(query: string): Labels[] | undefined {
  const load = async (signal: AbortSignal) => {
    const { data } = await get("/api/v1/query", { query, time: now() / 1000 }, signal);
    return (data?.result ?? []).map(({ metric }) => metric);
  };
  return useQuery(load, [query], { everyMs: REFRESH_MS, isEnabled: query !== "" }).data;
}
