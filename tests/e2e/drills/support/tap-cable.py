"""Gives a tap device a carrier and 3 MB of traffic. The carrier is lost when this is killed. Usage: tap-cable.py DEVICE"""

import fcntl
import os
import signal
import struct
import sys

TUNSETIFF = 0x400454CA
IFF_TAP, IFF_NO_PI = 0x0002, 0x1000
# A broadcast with the EtherType for local experiments, which nothing answers.
FRAME = bytes.fromhex("ffffffffffff 020000000001 88b5") + bytes(1486)

tap = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", sys.argv[1].encode(), IFF_TAP | IFF_NO_PI))
for _ in range(2000):
    os.write(tap, FRAME)
signal.pause()
