// Starts the installed StatefulSet's pods, and uses them as an administrator does.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { installed, NAMESPACE } from "./helm.mjs";
import { LocalPod } from "./local-pod.mjs";
import { request, WORK } from "./system.mjs";

export function startBroker(ordinal) {
  return new LocalPod(installed("statefulset", "strobe"), `strobe-${ordinal}`);
}

export function clusterStatus(broker) {
  return JSON.parse(broker.exec("strobe", "cluster", "status", "--json"));
}

/** Asserts that these brokers, and no others, are the live voters of the cluster. */
export function assertVoters(brokers, clusterId) {
  for (const broker of brokers) {
    const { cluster, members } = clusterStatus(broker);
    assert.equal(cluster, clusterId);
    const states = members.map(({ address, stage, down }) => `${address.split(".")[0]} ${down ? "down" : stage}`);
    assert.deepEqual(
      states.sort(),
      brokers.map(({ name }) => `${name} voter`),
    );
  }
}

/** A session of `admin`. It reaches any broker under the Service's name, and verifies the certificate. */
export class AdminSession {
  static async signIn(broker) {
    const session = new AdminSession();
    session.ca = readFileSync(`${WORK}/secret/authority.pem`);
    const password = readFileSync(`${WORK}/secret/admin-password`, "utf8").trim();
    const form = new URLSearchParams({ name: "admin", password }).toString();
    const { headers } = await session.post(broker, "/api/strobe/v1/sign-in", "application/x-www-form-urlencoded", form);
    session.headers.cookie = headers["set-cookie"].map((cookie) => cookie.split(";")[0]).join("; ");
    return session;
  }

  headers = { host: `strobe.${NAMESPACE}.svc:7800` };

  post(broker, path, type, body) {
    const headers = { ...this.headers, "content-type": type };
    return request(`https://${broker.ip}:7800${path}`, { method: "POST", ca: this.ca, headers, body });
  }

  async get(broker, path, parameters) {
    const url = `https://${broker.ip}:7800${path}?${new URLSearchParams(parameters)}`;
    return (await request(url, { ca: this.ca, headers: this.headers })).json();
  }

  async query(broker, query, time = Date.now() / 1000) {
    return (await this.get(broker, "/api/v1/query", { query, time })).data.result;
  }

  /** Returns the matching log lines, sorted. */
  async lines(broker, query) {
    const { data } = await this.get(broker, "/loki/api/v1/query_range", { query });
    return data.result.flatMap(({ values }) => values.map(([, line]) => line)).sort();
  }

  /** Stores a log line on this broker, in the stream {job="pushed"}. */
  push(broker, line) {
    const streams = [{ stream: { job: "pushed" }, values: [[`${Date.now()}000000`, line]] }];
    return this.post(broker, "/loki/api/v1/push", "application/json", JSON.stringify({ streams }));
  }
}
