// The figures of a host's summary, read from the data of its charts so that both always agree.

import type { ChartData, ChartLine } from "../../charts/data";

type Values = ChartLine["values"];

export interface LineFigures {
  /** The last value in the window. */
  last: number;
  mean: number;
  max: number;
}

/** The share of CPU time that is neither idle nor I/O wait, from the chart of modes. */
export function cpuBusy(modes: ChartData | undefined): LineFigures | null {
  const busy = sumOf(modes?.lines.filter(({ name }) => name !== "I/O wait") ?? []);

  // The kernel counts in ticks of 10 ms, so one second of a saturated host can add up to 101 %.
  return figuresOf(busy.map((share) => share && Math.min(1, share)));
}

export function memoryUse(memory: ChartData | undefined): { used: LineFigures; total: number } | null {
  const used = figuresOf(memory?.lines.find(({ name }) => name === "Used")?.values);
  const total = figuresOf(sumOf(memory?.lines ?? []));
  return used && total && { used, total: total.last };
}

/** A chart of one device has no line for the total. Its second line is drawn below zero. */
export function totalTraffic(network: ChartData | undefined): { received: LineFigures; sent: LineFigures } | null {
  const totals = network?.lines.filter(({ name }) => name.startsWith("Total ")) ?? [];
  const [into, out] = totals.length > 0 ? totals : (network?.lines ?? []);
  const received = figuresOf(into?.values);
  const sent = figuresOf(out?.values.map((value) => value && -value));
  return received && sent && { received, sent };
}

/** The device with the highest mean in both directions together. Its lines are named `DEVICE DIRECTION`. */
export function busiestDevice(flows: ChartData | undefined): { name: string; mean: number } | null {
  const means = new Map<string, number>();
  for (const { name, values } of flows?.lines ?? []) {
    const device = name.slice(0, name.lastIndexOf(" "));
    if (device !== "Total") means.set(device, (means.get(device) ?? 0) + Math.abs(figuresOf(values)?.mean ?? 0));
  }
  const [name, mean = 0] = [...means].sort(([, a], [, b]) => b - a)[0] ?? [];
  return name && mean > 0 ? { name, mean } : null;
}

function sumOf(lines: ChartLine[]): Values {
  const sumAt = (at: number) => lines.reduce((sum, { values }) => sum + (values[at] ?? 0), 0);
  return lines[0]?.values.map((value, at) => (value === null ? null : sumAt(at))) ?? [];
}

function figuresOf(values: Values = []): LineFigures | null {
  const known = values.filter((value) => value !== null);
  if (known.length === 0) return null;
  const mean = known.reduce((a, b) => a + b) / known.length;
  return { last: known.at(-1)!, mean, max: known.reduce((a, b) => Math.max(a, b)) };
}
