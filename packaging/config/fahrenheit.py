"""An example processor, which adds NAME_fahrenheit for each NAME_celsius. See docs/metrics/plugins.md."""

import sys


def convert(line: str) -> str:
    # A tag may have escaped spaces, so the line is split from its end.
    series, field, time = line.rsplit(maxsplit=2)
    celsius = float(field.removeprefix("value="))
    name, comma, tags = series.partition(",")
    return f"{name.removesuffix('_celsius')}_fahrenheit{comma}{tags} value={celsius * 1.8 + 32} {time}"


for received in sys.stdin:
    print(convert(received), flush=True)
