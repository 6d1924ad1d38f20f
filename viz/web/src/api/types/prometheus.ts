// Responses of the Prometheus-compatible query API.

export type Labels = Record<string, string>;

/** What a response says about its result. */
export interface ResultNotes {
  warnings?: string[];
  infos?: string[];
}

export interface MatrixResponse extends ResultNotes {
  data?: { result?: { metric: Labels; values?: [seconds: number, value: string][]; histograms?: HistogramSample[] }[] };
}

/** A native histogram. Empty buckets are left out. */
export type HistogramSample = [
  seconds: number,
  { buckets?: [boundaryRule: number, lower: string, upper: string, count: string][] },
];

export interface LabelValues {
  data: string[];
}

export interface NamedCount {
  name: string;
  value: number;
}

/** The parts of `/api/v1/status/tsdb` that the app reads. */
export interface TsdbStatus {
  data: {
    headStats: { numSeries: number };
    seriesCountByMetricName: NamedCount[];
    labelValueCountByLabelName: NamedCount[];
    seriesCountByLabelValuePair: NamedCount[];
  };
  warnings?: string[];
}
