// The page that shows several hosts in the same charts.
//
//   #/compare?host=ID&host=ID&range=5m      see app/time-selection.ts

import { signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { encode, get } from "../../api/client";
import type { ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import { COMPARED_HOSTS_MAX, hostLink } from "../../app/links";
import { type PageProps, replaceQuery } from "../../app/router";
import {
  currentWindow,
  fixedAt,
  parseTimeSelection,
  selectionKey,
  type TimeSelection,
  timeFields,
} from "../../app/time-selection";
import { backToLive, selectTime, TimeToolbar } from "../../app/time-toolbar";
import { rangeMs } from "../../app/time-window";
import { Button } from "../../ui/button";
import { DialogOutlet } from "../../ui/dialog";
import { TextField } from "../../ui/field";
import { Form, FormError, useSubmission } from "../../ui/form";
import { filterRows } from "../../ui/ranked/ranking";
import { EmptyState, Notice } from "../../ui/status";
import { ChartCard } from "../host/chart-card";
import { listScrapedHosts } from "../host/scraped";
import { COMPARISONS, type ComparedHost, loadComparisons } from "./charts";

const REFRESH_MS_MIN = 2000;
const RETRY_MS = 5000;
/** A live window is loaded again when it has moved by this share of its length. */
const REFRESH_SHARE = 1 / 300;
const SUGGESTIONS_MAX = 20;

export default function ComparePage({ query }: PageProps): VNode {
  const selection = parseTimeSelection(query);
  const ids = [...new Set(query.getAll("host"))];
  const show = (host: string[]) => replaceQuery(encode({ host, ...timeFields(selection) }), "push");

  const { data: all, error } = useQuery(loadHosts, [], { retryMs: RETRY_MS });
  const hosts = useMemo(() => findHosts(ids, all ?? []), [ids.join(), all]);
  const shownIds = hosts.map(({ id }) => id);
  const remove = (id: string) => show(shownIds.filter((other) => other !== id));

  return (
    <div class="page compare-page">
      <div class="compare-head">
        <h1 tabIndex={-1}>Compare hosts</h1>
        <ul aria-label="Hosts">
          {hosts.map(({ id, name }) => (
            <li key={id}>
              <a href={hostLink(id, timeFields(selection))}>{name}</a>
              <button type="button" aria-label={`Remove ${name}`} onClick={() => remove(id)}>
                ×
              </button>
            </li>
          ))}
        </ul>
        {all && hosts.length < COMPARED_HOSTS_MAX && (
          <HostPicker all={all} shownIds={shownIds} onPick={(id) => show([...shownIds, id])} />
        )}
      </div>
      {error && <Notice tone="alarm">{`Cannot load the hosts: ${error}`}</Notice>}
      {all && hosts.length < ids.length && (
        <Notice tone="warn">
          {`Showing ${hosts.length} of the link's ${ids.length} hosts. The others were not found, or exceed the limit of ${COMPARED_HOSTS_MAX}.`}
        </Notice>
      )}
      {hosts.length > 0 ? (
        <Charts hosts={hosts} selection={selection} />
      ) : (
        all && <EmptyState title="No hosts to compare">Add some above, or select them on the fleet page.</EmptyState>
      )}
    </div>
  );
}

async function loadHosts(abort: AbortSignal): Promise<ListedMachine[]> {
  const hosts = await get("/api/strobe/v1/hosts", {}, abort);
  return [...hosts, ...(await listScrapedHosts(hosts, undefined, abort))];
}

function findHosts(ids: string[], all: ListedMachine[]): ComparedHost[] {
  const found = ids.flatMap((id) => all.find((host) => host.id === id && host.state !== "enrolled") ?? []);
  const hosts = found.slice(0, COMPARED_HOSTS_MAX);

  // A chart tells its lines apart by name.
  const isUnique = (name: string) => hosts.filter(({ instance }) => instance === name).length === 1;
  return hosts.map(({ id, instance }) => ({
    id: id!,
    name: isUnique(instance) ? instance : `${instance} (${id!.slice(-6)})`,
  }));
}

interface HostPickerProps {
  all: ListedMachine[];
  shownIds: string[];
  onPick(id: string): void;
}

function HostPicker({ all, shownIds, onPick }: HostPickerProps): VNode {
  const [name, setName] = useState("");
  const others = all.filter(({ id, instance }) => id && instance && !shownIds.includes(id));
  const candidates = filterRows(others, name, ({ instance }) => instance);
  const submission = useSubmission(async () => {
    const typed = name.trim();
    const host =
      candidates.find(({ instance }) => instance === typed) ??
      candidates.find(({ instance }) => candidates.length === 1 || instance.toLowerCase() === typed.toLowerCase());
    if (!host) throw new Error(`No other host is named “${typed}”.`);
    onPick(host.id!);
    setName("");
  });

  return (
    <Form submission={submission} class="controls">
      <TextField label="Host" required list="compare-hosts" value={name} onValue={setName} />
      <datalist id="compare-hosts">
        {candidates.slice(0, SUGGESTIONS_MAX).map(({ id, instance }) => (
          <option key={id} value={instance} />
        ))}
      </datalist>
      <Button type="submit">Add</Button>
      <FormError submission={submission} />
    </Form>
  );
}

interface ChartsProps {
  hosts: ComparedHost[];
  selection: TimeSelection;
}

function Charts({ hosts, selection }: ChartsProps): VNode {
  const load = async (abort: AbortSignal) => {
    const window = currentWindow(selection);
    return { window, charts: await loadComparisons(hosts, window, abort) };
  };
  const { data, error, isLoading } = useQuery(load, [hosts, selectionKey(selection)], {
    everyMs: selection.fixed ? undefined : Math.max(REFRESH_MS_MIN, rangeMs(selection.range)! * REFRESH_SHARE),
    retryMs: RETRY_MS,
    keepsData: true,
  });

  const window = useMemo(() => data?.window ?? currentWindow(selection), [data, selectionKey(selection)]);
  const shown = useMemo(() => signal(window), [window]);
  const cursorMs = useSignal<number | null>(null);

  return (
    <>
      <TimeToolbar selection={selection} shown={shown} cursorMs={cursorMs} />
      <DialogOutlet />
      <h2 class="sr">Charts</h2>
      <div class="grid">
        {COMPARISONS.map((spec, i) => (
          <ChartCard
            key={spec.id}
            spec={{ ...spec, legendRows: hosts.length > 6 ? 3 : hosts.length > 3 ? 2 : 1 }}
            data={data?.charts[i]}
            error={error && `Cannot load the chart: ${error}`}
            isBusy={isLoading}
            window={window}
            subject={() => ({ labels: { instance: hosts.map(({ name }) => name) } })}
            onZoom={(zoomed) => selectTime(fixedAt(selection, zoomed))}
            onReset={() => backToLive(selection)}
            onCursor={(ms) => (cursorMs.value = ms)}
          />
        ))}
      </div>
    </>
  );
}
