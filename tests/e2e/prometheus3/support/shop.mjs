// Sends the same as shop.py with OpenTelemetry's JavaScript SDK, which the environment configures.

import { setTimeout as sleep } from "node:timers/promises";
import { OTLPLogExporter } from "@opentelemetry/exporter-logs-otlp-http";
import { OTLPMetricExporter } from "@opentelemetry/exporter-metrics-otlp-http";
import { detectResources, envDetector } from "@opentelemetry/resources";
import { BatchLogRecordProcessor, LoggerProvider } from "@opentelemetry/sdk-logs";
import { AggregationType, MeterProvider, PeriodicExportingMetricReader } from "@opentelemetry/sdk-metrics";

const resource = detectResources({ detectors: [envDetector] });
const metrics = new MeterProvider({
  resource,
  readers: [new PeriodicExportingMetricReader({ exporter: new OTLPMetricExporter() })],
  views: [{ instrumentName: "wait", aggregation: { type: AggregationType.EXPONENTIAL_HISTOGRAM } }],
});
const meter = metrics.getMeter("shop");
const orders = meter.createCounter("shop.orders", { unit: "{order}" });
const stock = meter.createUpDownCounter("shop.stock");
const load = meter.createGauge("shop.load", { unit: "1" });
const size = meter.createHistogram("shop.size", { unit: "By" });
const wait = meter.createHistogram("wait", { unit: "s" });

for (const batch of [[0, 0.003], [0.7], [30, 900]]) {
  await metrics.forceFlush();
  // A series has at most one sample in a millisecond.
  await sleep(2);
  for (const value of batch) {
    orders.add(2, { "http.method": "GET", paid: true, code: 200 });
    stock.add(-3);
    load.record(value);
    size.record(value);
    wait.record(value);
  }
}
await metrics.shutdown();

const logs = new LoggerProvider({
  resource,
  processors: [new BatchLogRecordProcessor({ exporter: new OTLPLogExporter() })],
});
logs.getLogger("shop").emit({ body: "order placed" });
await logs.shutdown();
