// The HTTP client. Every request of the app goes through it, with a full path such as "/api/strobe/v1/hosts".
// The literal path decides the types of the parameters, the body and the response.

import { syncClock } from "./clock";
import { localCredential } from "./credential";
import type { Body, Method, Params, Path, Result } from "./route-types";

/** A list repeats its name, and null is left out. */
export type RequestFields = Record<string, string | number | string[] | null>;

interface RequestOptions {
  query?: RequestFields | undefined;
  /** `URLSearchParams` is sent as a form, and anything else as JSON. */
  body?: object | undefined;
  signal?: AbortSignal | undefined;
}

/** Strobe responded with an error. */
export class ResponseError extends Error {
  constructor(
    readonly status: number,
    reason: string,
  ) {
    super(reason);
  }
}

let refusalListener: () => void = () => undefined;

export function get<P extends Path<"GET">>(
  path: P,
  params: Params<"GET", P>,
  signal?: AbortSignal,
): Promise<Result<"GET", P>> {
  return exchange("GET", path, { query: params as RequestFields, signal }) as Promise<Result<"GET", P>>;
}

/** Posts `params` as a form. */
export function post<P extends Path<"POST">>(
  path: P,
  params: Params<"POST", P>,
  signal?: AbortSignal,
): Promise<Result<"POST", P>> {
  return exchange("POST", path, { body: encode(params as RequestFields), signal }) as Promise<Result<"POST", P>>;
}

export function postJson<P extends Path<"POST">>(
  path: P,
  body: Body<"POST", P>,
  signal?: AbortSignal,
): Promise<Result<"POST", P>> {
  return exchange("POST", path, { body: body as object, signal }) as Promise<Result<"POST", P>>;
}

/** Sends a request with any method. `query` goes into the URL, and `body` is sent as JSON. */
export function request<M extends Method, P extends Path<M> & string>(
  method: M,
  path: P,
  options: { query?: Params<M, P>; body?: Body<M, P>; signal?: AbortSignal | undefined },
): Promise<Result<M, P>> {
  return exchange(method, path, options as RequestOptions) as Promise<Result<M, P>>;
}

export async function getText(path: string, signal?: AbortSignal): Promise<string> {
  return (await send("GET", path, { signal }, "text/plain")).text();
}

/** For a download. A plain link would not carry the credential of a local sign-in. */
export async function getBlob<P extends Path<"GET">>(path: P, params: Params<"GET", P>): Promise<Blob> {
  return (await send("GET", path, { query: params as RequestFields }, "*/*")).blob();
}

/** Posts to a route that responds with plain text. `params` are sent as a form, unless they belong in the URL. */
export async function postForText<P extends Path<"POST">>(
  path: P,
  params: Params<"POST", P>,
  place: "form" | "url" = "form",
): Promise<string> {
  const fields = params as RequestFields;
  const options = place === "url" ? { query: fields } : { body: encode(fields) };
  return (await (await send("POST", path, options, "text/plain")).text()).trim();
}

/** `listener` is called after each 401 and 403: the session may have ended, or its permissions changed. */
export function onRefusal(listener: () => void): void {
  refusalListener = listener;
}

/** The URL is relative, because a proxy may serve the dashboard under a path prefix. */
export function requestUrl(path: string, query: RequestFields = {}): string {
  const search = String(encode(query));
  return `.${path}${search && `?${search}`}`;
}

export function encode(fields: RequestFields): URLSearchParams {
  const pairs = Object.entries(fields).flatMap(([name, value]) =>
    value === null ? [] : [value].flat().map((one) => [name, String(one)]),
  );
  return new URLSearchParams(pairs);
}

/** Sends a request and parses the JSON response. */
async function exchange(method: Method, path: string, options: RequestOptions): Promise<unknown> {
  const response = await send(method, path, options, "application/json");
  const body = parseJson(await response.text());
  if (body === undefined) throw notJson(response);

  // Other methods may run for long, so the time in their responses can be old.
  const brokerMs = (body as { now_ms?: number } | null)?.now_ms;
  if (method === "GET" && brokerMs) syncClock(brokerMs);
  return body;
}

async function send(method: Method, path: string, options: RequestOptions, accept: string): Promise<Response> {
  const { query, body, signal = null } = options;
  const url = requestUrl(path, query);
  const credential = localCredential();
  const headers = { accept, ...(credential && { authorization: `Bearer ${credential}` }) };
  let response: Response;
  try {
    response = await fetch(url, { method, body: encodeBody(body), signal, headers });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new Error("Strobe is not responding. It may be stopped, or the network may be down.");
  }
  if (response.ok) return response;

  // The listener requests whoami, so reporting a refusal of that would loop.
  if ([401, 403].includes(response.status) && !path.endsWith("/whoami")) refusalListener();
  throw await errorOf(response);
}

function encodeBody(body: object | undefined): BodyInit | null {
  if (body === undefined) return null;
  if (body instanceof URLSearchParams) return body;
  return new Blob([JSON.stringify(body)], { type: "application/json" });
}

async function errorOf(response: Response): Promise<Error> {
  const { status, headers } = response;
  const text = await response.text();
  const body = parseJson(text) as { error?: string } | null | undefined;
  if (body !== undefined) return new ResponseError(status, body?.error ?? `Strobe responded with status ${status}.`);

  // viz explains its own refusals in plain text.
  const isExplained = text !== "" && headers.get("content-type")?.startsWith("text/plain");
  return isExplained ? new ResponseError(status, text) : notJson(response);
}

function notJson({ status }: Response): Error {
  return new Error(`Strobe responded with status ${status} and a body that is not JSON.`);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
