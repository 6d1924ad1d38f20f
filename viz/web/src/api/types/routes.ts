// The routes that generated.ts does not describe: those of the Prometheus and Loki APIs, and those that viz answers itself.

import type { LabelValues, MatrixResponse, TsdbStatus } from "./prometheus";

export interface OtherRoutes {
  "GET /api/v1/query": { params: { query: string; time: number }; body: never; response: MatrixResponse };
  "GET /api/v1/query_range": RangeQuery;
  "POST /api/v1/query_range": RangeQuery;
  "GET /api/v1/label/__name__/values": { params: Partial<SeriesSearch>; body: never; response: LabelValues };
  "GET /api/v1/label/instance/values": { params: SeriesSearch; body: never; response: LabelValues };
  "GET /loki/api/v1/label/service_name/values": { params: { start: number }; body: never; response: LabelValues };
  "GET /api/v1/status/tsdb": { params: { limit: string; "match[]"?: string }; body: never; response: TsdbStatus };
  "GET /-/certificate": { params: NoParams; body: never; response: CertificateInfo };
  "GET /-/refusal": { params: { attempt: number }; body: never; response: SocketRefusal };
}

/** The certificate that this address is served with. */
export interface CertificateInfo {
  source: "fleet" | "files" | "none";
  expires_s: number | null;
  ends_soon: boolean;
  authority_sha256: string | null;
}

/** Why a WebSocket was refused. `reason` is null if Strobe never saw the connection attempt. */
interface SocketRefusal {
  reason: string | null;
}

interface RangeQuery {
  params: { query: string; start: number; end: number; step: number };
  body: never;
  response: MatrixResponse;
}

/** `start` is in seconds. */
interface SeriesSearch {
  "match[]": string[];
  start: number;
}

type NoParams = Record<never, never>;
