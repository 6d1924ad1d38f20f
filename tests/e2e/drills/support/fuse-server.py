"""Mounts an empty FUSE file system, and serves it until it is killed. Usage: fuse-server.py MOUNTPOINT

The structures are those of linux/fuse.h, in version 7.22 of the protocol.
"""

import errno
import os
import struct
import subprocess
import sys

FORGET, STATFS, INIT, INTERRUPT, BATCH_FORGET = 2, 17, 26, 36, 42
REPLIES = {
    # The version, the read-ahead, flags, two limits of background requests, and the largest write.
    INIT: struct.pack("=4I2HI", 7, 22, 0, 0, 0, 0, 4096),
    # Total, free and available blocks, total and free inodes, the block size, the longest name, and the fragment size.
    STATFS: struct.pack("=5Q3I28x", 1000, 900, 900, 1000, 900, 4096, 255, 4096),
}

device = os.open("/dev/fuse", os.O_RDWR)
options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
command = ["mount", "--internal-only", "--no-canonicalize", "-t", "fuse", "-o", options, "drill", sys.argv[1]]
subprocess.run(command, pass_fds=[device], check=True)

while True:
    _length, opcode, request_id = struct.unpack_from("=IIQ", os.read(device, 1 << 16))
    if opcode in (FORGET, INTERRUPT, BATCH_FORGET):
        continue
    body = REPLIES.get(opcode, b"")
    error = 0 if body else -errno.ENOSYS
    os.write(device, struct.pack("=IiQ", 16 + len(body), error, request_id) + body)
