//! The metrics of a broker's copies: on its partner, and in the archive.

use super::MetricsText;
use std::sync::atomic::Ordering;
use strobe_broker_base::storage::bucket::BucketService;
use strobe_broker_copies::status::CopyStatus;

impl MetricsText {
    pub(super) fn archive(&mut self, bucket: &BucketService) {
        let status = bucket.status();
        self.gauge(
            "archive_lag_seconds",
            "Age of the newest snapshot in the archive.",
            status.lag_s,
        );
        self.gauge(
            "archive_stored_bytes",
            "Size of this broker's folder in the archive.",
            status.stored_bytes,
        );
        self.gauge(
            "archive_evicted_bytes",
            "History that is only in the archive.",
            status.evicted_bytes,
        );

        let counts = bucket.target.counts();
        for (name, help, count) in [
            ("archive_requests_total", "Requests to the archive.", &counts.requests),
            ("archive_failures_total", "Requests to the archive that failed.", &counts.failures),
            (
                "archive_uploaded_bytes_total",
                "Bytes written to the archive.",
                &counts.uploaded_bytes,
            ),
            (
                "archive_downloaded_bytes_total",
                "Bytes read from the archive.",
                &counts.downloaded_bytes,
            ),
        ] {
            self.counter(name, help, count.load(Ordering::Relaxed));
        }
    }

    pub(super) fn copies(&mut self, status: &CopyStatus) {
        self.gauge(
            "copy_missing_bytes",
            "Samples and logs of this broker that no other running broker has.",
            status.single_bytes,
        );
        self.gauge(
            "copy_lag_seconds",
            "Time since its partner last had all of this broker's data.",
            status.lag_s,
        );
        self.gauge("copy_held_bytes", "Other brokers' copies on this disk.", status.held_bytes);
        self.counter(
            "copy_repairs_total",
            "Files that were damaged here or in the copy, and repaired.",
            status.repaired_files,
        );
    }
}
