// Grafana's dashboard JSON model, which is also the stored format. Only the fields that Strobe reads are named here.
// The others are carried along untouched, so that an export gives back what was imported.

/** An object of the model, with the fields that have no name here. */
export interface JsonObject {
  [name: string]: unknown;
}

export interface DataSourceRef {
  type?: string;
  uid?: string;
}

export interface Dashboard extends JsonObject {
  uid?: string;
  title: string;
  tags?: string[];
  schemaVersion?: number;
  panels: Panel[];
  templating?: { list: Variable[] };
  annotations?: { list: JsonObject[] };
  links?: JsonObject[];
  time?: { from: string; to: string };
  refresh?: string | false;
  timezone?: string;
  graphTooltip?: number;
}

export interface GridPosition {
  x: number;
  y: number;
  w: number;
  h: number;
}

export interface Panel extends JsonObject {
  id: number;
  type: string;
  gridPos: GridPosition;
  title?: string;
  description?: string;
  datasource?: DataSourceRef | null;
  targets?: Target[];
  options?: JsonObject;
  fieldConfig?: { defaults?: FieldConfig; overrides?: FieldOverride[] };
  transformations?: Transformation[];
  links?: DataLink[];
  interval?: string;
  maxDataPoints?: number;
  timeFrom?: string;
  timeShift?: string;
  repeat?: string;
  repeatDirection?: "h" | "v";
  maxPerRow?: number;
  /** Strobe's own: the names of series say which query they are from. See `queryNames`. */
  namesQueries?: boolean;
  /** Rows only. A collapsed row holds its panels. */
  collapsed?: boolean;
  panels?: Panel[];
}

/** One query of a panel. */
export interface Target extends JsonObject {
  refId?: string;
  expr?: string;
  datasource?: DataSourceRef | null;
  legendFormat?: string;
  format?: string;
  instant?: boolean;
  range?: boolean;
  hide?: boolean;
}

export interface Variable extends JsonObject {
  name: string;
  type: string;
  label?: string;
  hide?: number;
  multi?: boolean;
  includeAll?: boolean;
  current?: { text?: string | string[]; value?: string | string[] };
}

export interface Transformation extends JsonObject {
  id: string;
  disabled?: boolean;
  options?: JsonObject;
}

export interface FieldConfig extends JsonObject {
  displayName?: string;
  /** The name that the query's legend format gives. */
  displayNameFromDS?: string;
  unit?: string;
  decimals?: number | null;
  min?: number | null;
  max?: number | null;
  noValue?: string;
  color?: { mode?: string; fixedColor?: string; seriesBy?: string };
  thresholds?: { mode?: string; steps?: { value?: number | null; color: string }[] };
  mappings?: JsonObject[];
  links?: DataLink[];
  custom?: JsonObject;
}

export interface FieldOverride {
  matcher: { id: string; options?: unknown };
  properties: { id: string; value?: unknown }[];
}

export interface DataLink extends JsonObject {
  title?: string;
  url?: string;
  targetBlank?: boolean;
}
