// Lists the commands that the guest's kernel sends to drives, from its tracepoints.

const TRACING = "/sys/kernel/tracing";

/** The SCSI and ATA commands that change nothing: by their first byte, and by their command and feature registers. */
const SCSI_READS = {
  "00": "TEST UNIT READY",
  "03": "REQUEST SENSE",
  12: "INQUIRY",
  37: "READ DEFECT DATA",
  "4d": "LOG SENSE",
};
const ATA_READS = {
  "ec/00": "IDENTIFY DEVICE",
  "e5/00": "CHECK POWER MODE",
  "b0/d0": "SMART READ DATA",
  "b0/d1": "SMART READ THRESHOLDS",
  "b0/da": "SMART RETURN STATUS",
};
const NVME_READS = ["nvme_admin_identify", "nvme_admin_get_log_page", "nvme_admin_get_features"];
const ATA_PASS_THROUGH_16 = "85";

export const READING_COMMANDS = [...Object.values(SCSI_READS), ...Object.values(ATA_READS), ...NVME_READS];

export const START_TRACE = `
  echo 4096 >${TRACING}/buffer_size_kb
  echo 1 | tee ${TRACING}/events/{scsi/scsi_dispatch_cmd_start,nvme/nvme_setup_cmd}/enable`;

/** `address` is that of a SCSI device. A SCSI command that is not known to only read is named by its bytes. */
export async function tracedCommands(machine) {
  const trace = await machine.run(`cat ${TRACING}/trace`);
  const scsi = [...trace.matchAll(/host_no=(\d+) channel=(\d+) id=(\d+) lun=(\d+) .* raw=([0-9a-f ]+)/g)].map(
    (match) => ({
      address: match.slice(1, 5).join(":"),
      name: nameOf(match[5]),
    }),
  );
  const nvme = [...trace.matchAll(/cmd=\((\w+)/g)].map(([, name]) => ({ name }));
  return [...scsi, ...nvme];
}

function nameOf(hex) {
  const bytes = hex.split(" ");
  const name = bytes[0] === ATA_PASS_THROUGH_16 ? ATA_READS[`${bytes[14]}/${bytes[4]}`] : SCSI_READS[bytes[0]];
  return name ?? hex;
}
