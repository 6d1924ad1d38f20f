"""Sends metrics and a log line with OpenTelemetry's Python SDK, which the environment configures."""

import time

from opentelemetry.exporter.otlp.proto.http.log_exporter import OTLPLogExporter
from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter
from opentelemetry.sdk.logs import LoggerProvider
from opentelemetry.sdk.logs.export import BatchLogRecordProcessor
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader
from opentelemetry.sdk.metrics.view import ExponentialBucketHistogramAggregation, View

metrics = MeterProvider(
    metric_readers=[PeriodicExportingMetricReader(OTLPMetricExporter())],
    views=[View(instrument_name="wait", aggregation=ExponentialBucketHistogramAggregation())],
)
meter = metrics.get_meter("shop")
orders = meter.create_counter("shop.orders", "{order}")
stock = meter.create_up_down_counter("shop.stock")
load = meter.create_gauge("shop.load", "1")
size = meter.create_histogram("shop.size", "By")
wait = meter.create_histogram("wait", "s")

# The SDK would lower the scale to 0 after a batch with only a zero.
for batch in [[0, 0.003], [0.7], [30, 900]]:
    metrics.force_flush()
    # A series has at most one sample in a millisecond.
    time.sleep(0.002)
    for value in batch:
        orders.add(2, {"http.method": "GET", "paid": True, "code": 200})
        stock.add(-3)
        load.set(value)
        size.record(value)
        wait.record(value)
metrics.shutdown()

logs = LoggerProvider()
logs.add_log_record_processor(BatchLogRecordProcessor(OTLPLogExporter()))
logs.get_logger("shop").emit(body="order placed")
logs.shutdown()
