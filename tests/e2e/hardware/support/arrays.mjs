// Shell scripts that create, break and repair arrays in the guest. Each array has disks of its own.

import { SATA_DISKS, SETTLE, VIRTUAL_DISKS } from "./machine.mjs";

/** To the kernel, this is the same as a disk that is pulled out. */
export const pullDisk = (disk) => `echo 1 >/sys/block/$(basename $(realpath ${disk}))/device/delete`;

/** Makes the kernel find the pulled disks again. They may get other names. */
export const RETURN_DISKS = `
  for host in /sys/class/scsi_host/*; do
    case $(<$host/proc_name) in ahci | virtio_scsi) echo "0 - 0" >$host/scan ;; esac
  done
  ${SETTLE}`;

class MdArray {
  constructor(name, level, disks) {
    this.name = name;
    this.path = `/dev/${name}`;
    this.disks = disks;

    const layout = `--level=${level} --raid-devices=${disks.length} ${disks.join(" ")}`;
    this.create = `mdadm --create ${this.path} --run --assume-clean ${layout}; ${SETTLE}`;
    this.stop = `${SETTLE}; mdadm --stop ${this.path}`;
    this.pullDisk = pullDisk(disks.at(-1));
    /** md only notices a missing disk when it uses it. The write fails on an array without redundancy. */
    this.write = `dd if=/dev/zero of=${this.path} bs=1M count=2 oflag=direct || true`;
    /** It fails for an array that is broken. */
    this.detail = `mdadm --detail ${this.path} || true`;
  }
}

/** Firmware RAID. The container is always listed as inactive, and the volume in it is the real array. */
class Container {
  constructor(format, disks) {
    const members = `--raid-devices=${disks.length}`;
    // Without this variable, mdadm looks for Intel's option ROM. Under emulation it may give up waiting for
    // mdmon, and fail although the volume runs.
    this.create = `
      export IMSM_NO_PLATFORM=1
      mdadm --create /dev/md/${format} --run --metadata=${format} ${members} ${disks.join(" ")}
      mdadm --create /dev/md/${format}-volume --run --assume-clean --level=1 ${members} /dev/md/${format} || true
      ${SETTLE}
      test -b /dev/md/${format}-volume`;
    this.stop = `mdadm --stop /dev/md/${format}-volume /dev/md/${format}`;
    this.detail = `mdadm --detail /dev/md/${format} /dev/md/${format}-volume`;
  }
}

class Btrfs {
  constructor(label, uuid, disks) {
    this.uuid = uuid;
    this.path = `/mnt/${label}`;

    const profile = disks.length > 1 ? "--data raid1 --metadata raid1" : "";
    this.mount = `mount ${disks[0]} ${this.path}`;
    this.create = `
      mkfs.btrfs --quiet --force --label ${label} --uuid ${uuid} ${profile} ${disks.join(" ")}
      mkdir -p ${this.path}
      ${SETTLE}
      ${this.mount}`;
    this.unmount = `umount ${this.path}`;
    this.mountDegraded = `btrfs device scan --forget; mount -o degraded ${disks[0]} ${this.path}`;
    this.pullDisk = pullDisk(disks.at(-1));
    this.write = `dd if=/dev/zero of=${this.path}/file bs=64K count=1 conv=fsync; btrfs filesystem sync ${this.path}`;
    this.replaceDisk = (spare) => `btrfs replace start -B -f -r ${disks.length} ${spare} ${this.path}`;
    this.detail = `btrfs filesystem show ${this.path} || true; btrfs device stats ${this.path}`;
  }
}

export const RAID1 = new MdArray("md0", 1, SATA_DISKS.slice(0, 2));
export const RAID0 = new MdArray("md1", 0, VIRTUAL_DISKS.slice(0, 2));
export const RAID5 = new MdArray("md2", 5, VIRTUAL_DISKS.slice(2, 5));
export const IMSM = new Container("imsm", SATA_DISKS.slice(2, 4));
export const DDF = new Container("ddf", SATA_DISKS.slice(4, 6));
export const BTRFS_DATA = new Btrfs("data", "11111111-1111-4111-8111-111111111111", VIRTUAL_DISKS.slice(5, 7));
export const BTRFS_BACKUP = new Btrfs("backup", "22222222-2222-4222-8222-222222222222", VIRTUAL_DISKS.slice(7, 9));
export const BTRFS_SINGLE = new Btrfs("single", "33333333-3333-4333-8333-333333333333", VIRTUAL_DISKS.slice(9));

/** Does what udev does for each disk that it finds at boot. The array stays inactive until it has enough of them. */
export const assembleFrom = (disks) => disks.map((disk) => `mdadm --incremental ${disk}`).join("\n");
