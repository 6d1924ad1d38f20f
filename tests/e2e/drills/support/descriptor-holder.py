# A service that keeps as many descriptors open as a file says. Usage: descriptor-holder.py NAME COUNT_FILE

import os
import sys
import time
from pathlib import Path

name, count_file = sys.argv[1:]
Path("/proc/self/comm").write_text(name)

STANDARD_STREAMS = 3
held = []
while True:
    # The file is empty for a moment while it is written.
    if text := Path(count_file).read_text():
        wanted = int(text) - STANDARD_STREAMS
        while len(held) < wanted:
            held.append(os.open(os.devnull, os.O_RDONLY))
        while len(held) > wanted:
            os.close(held.pop())
    time.sleep(1)
