"""Sends a datagram to each of COUNT loopback addresses every minute, until it is killed. Usage: udp-flood.py COUNT"""

import socket
import sys
import time

FIRST_ADDRESS = 0x7F010000  # 127.1.0.0

# It sends to its own port, so that no ICMP errors come back.
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as flood:
    flood.bind(("0.0.0.0", 0))
    _, port = flood.getsockname()
    while True:
        for index in range(int(sys.argv[1])):
            flood.sendto(b"", (socket.inet_ntoa((FIRST_ADDRESS + index).to_bytes(4, "big")), port))
        time.sleep(60)
