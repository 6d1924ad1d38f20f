// Requests that Strobe and Prometheus both understand. A server is an object with `url`, and optionally an API `key`.

import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";

/** Each request has its own connection, as a server could close a kept one just when it is used again. */
export async function post(server, path, body, headers = {}) {
  const credentials = server.key && { authorization: `Bearer ${server.key}` };
  const options = { method: "POST", agent: false, headers: { ...credentials, ...headers } };
  const [response] = await once(request(server.url + path, options).end(body), "response");
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

export const postForm = (server, path, fields = {}) =>
  post(server, path, String(new URLSearchParams(fields)), { "content-type": "application/x-www-form-urlencoded" });

export const instant = (atMs) => ({ time: atMs / 1000 });
export const range = (startMs, endMs, stepMs) => ({ start: startMs / 1000, end: endMs / 1000, step: stepMs / 1000 });

/** Returns the response's JSON. `when` comes from `instant` or `range`. */
export async function query(server, expression, when = {}) {
  const path = when.step ? "/api/v1/query_range" : "/api/v1/query";
  return JSON.parse((await postForm(server, path, { query: expression, ...when })).body);
}

export async function result(server, expression, when) {
  const response = await query(server, expression, when);
  assert.equal(response.status, "success", `${expression}: ${response.error}`);
  return response.data.result;
}

/** Returns the numbers of an instant vector. */
export const values = async (server, expression, when) =>
  (await result(server, expression, when)).map(({ value }) => Number(value[1]));

/** Returns an instant vector as sorted lines, such as `name{a=1,b=2} 3`, without the labels in `omitted`. */
export async function lines(server, expression, when, omitted = []) {
  const line = ({ metric: { __name__, ...labels }, value }) => {
    const pairs = Object.entries(labels).filter(([name]) => !omitted.includes(name));
    return `${__name__}{${pairs.map((pair) => pair.join("=")).sort()}} ${value[1]}`;
  };
  return (await result(server, expression, when)).map(line).sort();
}
