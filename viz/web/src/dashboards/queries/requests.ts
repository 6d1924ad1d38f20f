// Sends the requests of dashboards, a few at a time, in the order in which they were made.

import { get, post, type RequestFields } from "../../api/client";
import type { ResultNotes } from "../../api/types/prometheus";

export type Labels = Record<string, string>;

/** The envelope of the Prometheus and Loki APIs. */
export interface ApiResponse<T> extends ResultNotes {
  data?: T | null;
  samplesRead?: number;
}

type Send = (path: string, fields: RequestFields, signal: AbortSignal) => Promise<unknown>;

/** A browser opens 6 connections to a host, and the page's other requests need one. */
const REQUESTS_MAX = 5;
/** The broker's own limit is 30 s by default, and its error says more. */
const TIMEOUT_MS = 60_000;

const waiting: (() => void)[] = [];
let runningCount = 0;

/** The paths contain label names, so the client's table of routes cannot type them. */
export async function fetchApi<T>(path: string, fields: RequestFields, signal: AbortSignal): Promise<T> {
  if (runningCount < REQUESTS_MAX) runningCount += 1;
  else await new Promise<void>((resolve) => waiting.push(resolve));

  const request = new AbortController();
  const abort = (): void => request.abort();
  const timer = setTimeout(abort, TIMEOUT_MS);
  signal.addEventListener("abort", abort);
  try {
    signal.throwIfAborted();

    // Queries are posted, because one with many values of a variable does not fit a URL. Prometheus has no POST for
    // the values of a label.
    const send = (path.startsWith("/api/v1/label/") ? get : post) as unknown as Send;
    return (await send(path, fields, request.signal)) as T;
  } catch (error) {
    if (request.signal.aborted && !signal.aborted)
      throw new Error(`Strobe has not responded for ${TIMEOUT_MS / 1000} s.`);

    // The broker quotes a pattern that it refuses, however long, and gives the reason after it.
    const { message } = error as Error;
    throw message.length > 600 ? new Error(`${message.slice(0, 300)} … ${message.slice(-300)}`) : error;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", abort);
    const next = waiting.shift();
    if (next) next();
    else runningCount -= 1;
  }
}

export function toSeconds(ms: number): string {
  return (ms / 1000).toFixed(3);
}

/** Loki reads a whole number as nanoseconds. */
export function toNanoseconds(ms: number): string {
  return `${Math.max(0, Math.round(ms))}000000`;
}
