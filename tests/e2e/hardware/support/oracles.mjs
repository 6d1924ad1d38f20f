/** The bit of an NVMe drive's critical warning that says that its media are failing. */
export const NVME_RELIABILITY_DEGRADED = 4;

/** The command that ipmi_exporter runs. */
export const IPMIMONITORING = [
  "ipmimonitoring --quiet-cache --ignore-unrecognized-events --comma-separated-output --no-header-output",
  "--sdr-cache-recreate --output-event-bitmask --output-sensor-state",
].join(" ");
