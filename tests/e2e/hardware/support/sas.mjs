// SAS disks, for which the kernel's scsi_debug stands in. QEMU's SCSI disks have no log pages.

import { SETTLE } from "./machine.mjs";

/** Loads scsi_debug, and returns its disks. Each has its own controller, so that its errors affect no other. */
export async function addSasDisks(machine, count) {
  const listing = await machine.run(`
    modprobe scsi_debug add_host=${count}
    ${SETTLE}
    ls -d /sys/bus/pseudo/drivers/scsi_debug/adapter*/host*/target*/*/block/*`);
  return listing.split("\n").map((line) => {
    const [address, , name] = line.split("/").slice(-3);
    return { name, path: `/dev/${name}`, address };
  });
}

/** MODE SELECT sets TEST in the Informational Exceptions Control page, which all of scsi_debug's disks share. */
export const predictSasFailures = (path) => String.raw`
  printf '\0\0\0\0\0\0\0\0\x1c\x0a\x04\x06\0\0\0\0\0\0\0\0' >/tmp/mode-page
  sg_raw --send=20 --infile=/tmp/mode-page ${path} 55 10 00 00 00 00 00 00 14 00`;

/** After a program has opened a disk for writing, udev has the kernel examine it, which would start it again. */
export const stopSasDisk = (disk) => `sg_start --readonly --stop ${disk.path}`;

/** Every command to the disk times out. This needs Linux 6.7. */
export const hangSasDisk = (disk) => `echo 0 1 0xff >/sys/kernel/debug/scsi_debug/${disk.address}/error`;
