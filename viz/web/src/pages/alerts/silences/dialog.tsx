// The dialog that creates or edits a silence, with a preview of the alerts that it matches.

import { account } from "../../../api/account";
import { get, post } from "../../../api/client";
import type { ListedSilence, SilencePreview } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { parseZoned, timeZone } from "../../../app/time-zone";
import { FormDialog } from "../../../ui/dialog";
import { FieldRow, RadioGroup, SelectField, TextArea, TextField } from "../../../ui/field";
import { counted, moment } from "../../../ui/format";
import { useKeptFields } from "../../../ui/kept-fields";
import { Hint, Notice } from "../../../ui/status";
import { sentence, shortTime } from "../../../ui/text";
import { useDebounced } from "../../../ui/use-debounced";
import { AuthorField, authorName, rememberAuthor } from "../author";
import { DURATIONS } from "../durations";
import { ALL_ALERTS, hostLabelWarnings } from "../matchers";
import { AlertSample, confirmWithWarnings, HostLabelWarning } from "../parts";
import { useHostNames } from "../pickers";
import { currentZoneName } from "../zone-field";
import { describeSchedule, parseSchedule, ScheduleFields, scheduleFields } from "./schedule";
import { parseSelection } from "./selection";

const RECURRENCES = { once: "Once", weekly: "Every week" };
const DEFAULT_REPEAT = "sun 22:00-06:00";
const PREVIEW_NAMES_MAX = 3;
const PREVIEW_MS = 5000;
const TYPING_MS = 300;

/** Edits the silence whose id `draft` has. Without an id, `draft` prefills a new one. */
export function SilenceDialog({ draft }: { draft: Partial<ListedSilence> }) {
  const offered = draft.matchers ?? [];
  const { values, bind } = useKeptFields(`silence ${draft.id ?? offered}`, {
    matchers: offered.join("\n"),
    by: authorName(),
    comment: draft.comment ?? "",
    duration: draft.id ? "" : "2h",
    from: fieldTime(draft.starts_ms),
    to: fieldTime(draft.ends_ms),
    recurrence: draft.repeat ? "weekly" : "once",
    ...parseSchedule({ repeat: draft.repeat ?? DEFAULT_REPEAT, zone: draft.zone ?? currentZoneName(timeZone.value) }),
  });
  const hosts = useHostNames() ?? [];
  const isWeekly = values.recurrence === "weekly";
  const matchers = values.matchers.trim() || (isWeekly ? ALL_ALERTS : "");

  // Whoever silences a host means its exporters too, but their alerts have another `instance`.
  const withExporters = !draft.id || draft.covers_exporters === true;

  const period = () => {
    if (isWeekly) return scheduleFields(values);
    if (values.duration) return { duration: values.duration };
    if (!values.to) throw new Error("Enter the end time.");

    // The field has no seconds, and an active silence whose start changed would become a new one.
    const startsMs = values.from === fieldTime(draft.starts_ms) ? draft.starts_ms : parseZoned(values.from);
    return { starts_ms: startsMs || null, ends_ms: parseZoned(values.to) };
  };
  const submit = async () => {
    const { by, comment } = values;
    const saved = await post("/api/strobe/v1/silences", {
      id: draft.id ?? null,
      ...parseSelection(matchers, hosts),
      with_exporters: withExporters ? "1" : null,
      by,
      comment,
      ...period(),
    });
    rememberAuthor(by);

    const from = saved.state === "pending" ? ` from ${shortTime(saved.starts_ms)}` : "";
    const result = isWeekly
      ? `Saved. ${describeSchedule(values)}.`
      : `Silenced${from} until ${shortTime(saved.ends_ms)}.`;
    const note = saved.covers_exporters ? " It also covers local exporters." : "";
    const warnings = saved.warning ? [saved.warning] : [];
    confirmWithWarnings(result + note, [...warnings, ...hostLabelWarnings(matchers)]);
  };

  const { only } = account();
  return (
    <FormDialog
      title={draft.id ? "Edit silence" : "Silence alerts"}
      verb={draft.id ? "Save" : "Silence"}
      onSubmit={submit}
    >
      {!(draft.id && draft.repeat) && <RadioGroup label="Recurrence" choices={RECURRENCES} {...bind("recurrence")} />}
      {isWeekly && <ScheduleFields schedule={values} bind={bind} />}
      <TextArea
        label="Matchers"
        help="One per line, or comma-separated: a host, an alert's name, or a label with =, !=, =~ or !~. Fewer matchers silence more alerts."
        placeholder={isWeekly ? "all alerts" : "web-1"}
        rows={Math.min(8, Math.max(2, offered.length))}
        code
        required={!isWeekly}
        {...bind("matchers")}
      />
      {only && <Hint>It applies only to alerts with {only}.</Hint>}
      <HostLabelWarning filter={matchers} />
      <MatchPreview matchers={matchers} hosts={hosts} withExporters={withExporters} hasSample={!isWeekly} />
      <TextField label="Reason" required autofocus={offered.length > 0} {...bind("comment")} />
      <FieldRow>
        <AuthorField {...bind("by")} />
        {!isWeekly && <SelectField label="Duration" choices={{ ...DURATIONS, "": "Custom…" }} {...bind("duration")} />}
      </FieldRow>
      {!isWeekly && values.duration === "" && (
        <FieldRow wide>
          <TextField label="Start (empty for now)" type="datetime-local" {...bind("from")} />
          <TextField label="End" type="datetime-local" {...bind("to")} />
        </FieldRow>
      )}
    </FormDialog>
  );
}

interface MatchPreviewProps {
  matchers: string;
  hosts: string[];
  withExporters: boolean;
  hasSample: boolean;
}

function MatchPreview({ matchers, hosts, withExporters, hasSample }: MatchPreviewProps) {
  const settled = useDebounced(matchers, TYPING_MS);
  const load = async (signal: AbortSignal) => {
    const { filter, word } = parseSelection(settled, hosts);
    if (filter.length + word.length === 0) return null;
    return get("/api/strobe/v1/silences/preview", { filter, word, with_exporters: withExporters ? "1" : null }, signal);
  };
  const { data, error } = useQuery(load, [settled, hosts.length], { everyMs: PREVIEW_MS, keepsData: true });

  return (
    <>
      <Notice tone="quiet" role="status">
        {error === null ? describeMatches(data) : sentence(error)}
      </Notice>
      {hasSample && error === null && data && data.total > 0 && <AlertSample alerts={data.alerts} total={data.total} />}
    </>
  );
}

function describeMatches(list: SilencePreview | null | undefined): string {
  if (list === undefined) return "…";
  if (list === null) return "Matching alerts appear here.";
  if (list.total === 0) return ["Matches no active alert.", ...list.warnings.map(sentence)].join(" ");

  const names = list.names.slice(0, PREVIEW_NAMES_MAX).join(", ");
  const more = list.names.length > PREVIEW_NAMES_MAX ? " and more" : "";
  return `Matches ${counted(list.total, "alert")} now: ${names}${more}.`;
}

/** A time as a `datetime-local` field holds it. */
function fieldTime(ms: number | undefined): string {
  return ms ? moment(ms).slice(0, -3).replace(" ", "T") : "";
}
