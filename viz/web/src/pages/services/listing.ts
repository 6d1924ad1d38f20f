// What a service is, which state it is in, and in which order services are listed.

import { toneOf } from "../../api/alert-summary";
import type { FiringAlert } from "../../api/generated";
import type { Labels } from "../../api/types/prometheus";
import type { Tone } from "../../ui/tone";

/** Null stands for what is unknown. */
export interface Service {
  /** The labels that select its series: `instance` and `service`, or those of an exporter's target. */
  identity: Labels;
  /** An exporter's is its job. */
  name: string;
  host: string;
  isExporter: boolean;
  /** Empty for a group of processes that the agent does not recognise. */
  kind: string;
  unit: string;
  container: string;
  ports: number[];
  /** Set while the host's agent does not report. The other fields are then out of date. */
  hostState: "late" | "lost" | null;
  /** Whether a database answered when it was last read. */
  isConnected: boolean | null;
  downReason: string | null;
  missingAccess: MissingAccess[];
  alerts: FiringAlert[];
  /** The most telling figure of its kind, in words. */
  figure: string | null;
  /** 1 is one core. */
  cpu: number | null;
  memoryBytes: number | null;
}

export interface MissingAccess {
  reason: string;
  /** The shell command or setting that grants it. */
  command: string;
}

export interface ServiceState {
  label: string;
  tone: Tone;
}

const KIND_NAMES = new Map([
  ["postgresql", "PostgreSQL"],
  ["mysql", "MySQL"],
  ["redis", "Redis"],
  ["apache", "Apache"],
  ["caddy", "Caddy"],
  ["haproxy", "HAProxy"],
  ["traefik", "Traefik"],
  ["web", "Access log"],
]);
/** Least urgent first. */
const ALERT_TONES: Tone[] = ["info", "warn", "alarm"];

export function kindName({ kind }: Service): string {
  return KIND_NAMES.get(kind) ?? kind;
}

export function stateOf(service: Service): ServiceState {
  const { hostState, downReason, isConnected, missingAccess, memoryBytes } = service;
  const alertTone = ALERT_TONES[urgencyOf(service)];
  if (hostState) return { label: `Host ${hostState}`, tone: "quiet" };
  if (downReason !== null) return { label: "Down", tone: "alarm" };
  if (alertTone) return { label: "Alerting", tone: alertTone };
  if (missingAccess.length > 0) return { label: "Needs access", tone: "info" };
  if (isConnected === false) return { label: "Not connected", tone: "quiet" };
  return isConnected || memoryBytes !== null ? { label: "Up", tone: "good" } : { label: "Unknown", tone: "quiet" };
}

/** Equal services keep their order. */
export function worstFirst(services: Service[]): Service[] {
  const weighed = services.map((service) => ({ service, weights: weightsOf(service) }));
  weighed.sort((a, b) => b.weights.reduce((order, weight, i) => order || weight - a.weights[i]!, 0));
  return weighed.map(({ service }) => service);
}

/** The label matchers that select its series, without braces. */
export function matchersOf(identity: Labels): string {
  return Object.entries(identity)
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join();
}

/** The first weight that differs decides the order. */
function weightsOf(service: Service): number[] {
  const { downReason, missingAccess, kind, cpu } = service;
  return [urgencyOf(service), downReason !== null, missingAccess.length > 0, kind !== "", cpu ?? -1].map(Number);
}

/** The index of its worst alert in `ALERT_TONES`, or -1. An acknowledged or silenced alert is still a fault. */
function urgencyOf({ alerts }: Service): number {
  return Math.max(-1, ...alerts.map(({ severity }) => ALERT_TONES.indexOf(toneOf(severity))));
}
