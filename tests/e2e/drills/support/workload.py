"""A process with a name of its own and one habit. Usage: workload.py NAME HABIT [ARGUMENT]...

Each habit is a function below. Sizes are in MiB, and times in seconds.
"""

import datetime
import http.server
import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

MIB = 1 << 20


def spin():
    while True:
        pass


def hold(size, ready_file):
    _held = b"x" * (int(size) * MIB)
    pathlib.Path(ready_file).touch()
    signal.pause()


def grow(size_per_s, size_max):
    held = []
    for _ in paced(float(size_per_s), int(size_max)):
        held.append(b"x" * MIB)
    signal.pause()


def overwrite(path, size_per_s, duration=None):
    """Writes over the same 16 MiB, so that it takes no more space. It exits after `duration`."""
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
    count = int(size_per_s) * int(duration) if duration else None
    for index in paced(float(size_per_s), count):
        os.pwrite(file, b"x" * MIB, index % 16 * MIB)


def append(path, size_per_s):
    """Keeps trying when the disk is full, and logs nothing."""
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
    for _ in paced(float(size_per_s)):
        try:
            os.write(file, b"x" * MIB)
        except OSError:
            time.sleep(1)


def complain(log, period, line_count, text):
    """Logs some errors once a period. `{}` in the text becomes a number."""
    numbers = itertools.count(1000)
    for _ in paced(1 / float(period)):
        for _ in range(int(line_count)):
            write_line(log, f"{timestamp()} ERROR {text.format(next(numbers))}")


def serve(port, log, *command):
    """Runs the command for each request, and logs in JSON. If it fails, its last line is the request's `error`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            result = subprocess.run(command or ["true"], capture_output=True, text=True, check=False)
            entry = {"time": timestamp(), "level": "info", "msg": "request served", "path": self.path}
            if result.returncode != 0:
                entry.update(level="error", msg="request failed", error=last_line(result))
            write_line(log, json.dumps(entry))

            self.send_response(200 if result.returncode == 0 else 500)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_arguments):
            pass

    http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


def last_line(result):
    return (result.stderr.splitlines() or [f"exit status {result.returncode}"])[-1]


def paced(count_per_s, count=None):
    start = time.monotonic()
    for index in itertools.islice(itertools.count(), count):
        time.sleep(max(0, start + index / count_per_s - time.monotonic()))
        yield index


def timestamp():
    return datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")


def write_line(log, line):
    pathlib.Path(log).parent.mkdir(exist_ok=True)
    with open(log, "a", encoding="utf-8") as file:
        print(line, file=file)


HABITS = {habit.__name__: habit for habit in (spin, hold, grow, overwrite, append, complain, serve)}

pathlib.Path("/proc/self/comm").write_text(sys.argv[1], encoding="utf-8")
HABITS[sys.argv[2]](*sys.argv[3:])
