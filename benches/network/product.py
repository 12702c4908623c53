"""Takes a license in a tight loop, and prints the longest time without a grant in milliseconds.

Usage: product.py agent|checkout SECONDS VENDOR_ROOT_FILE
"""

import contextlib
import sys
import tempfile
import time
from collections.abc import Generator, Iterator
from pathlib import Path

import licraft

LICENSES = {"BASE": 1}
ROOT = Path(sys.argv[3]).read_text()


def requests(directory: str) -> Generator[None, None, None]:
    """Yields at each grant to one registered agent."""
    with licraft.Agent(directory, root=ROOT, pid="P", software_version="1") as agent:
        agent.register()
        while True:
            agent.request(LICENSES)
            yield


def checkouts(directory: str) -> Generator[None, None, None]:
    """Yields at each grant to a new checkout. The time to release the previous one counts too."""
    while True:
        with licraft.Checkout(LICENSES, directory, root=ROOT, pid="P", software_version="1", server_wait=10):
            yield


def longest_gap(grants: Iterator[None], seconds: float) -> float:
    begun = last = time.monotonic()
    longest = 0.0
    while last - begun < seconds:
        next(grants)
        now = time.monotonic()
        longest, last = max(longest, now - last), now
    return longest


def main() -> None:
    product = {"agent": requests, "checkout": checkouts}[sys.argv[1]]
    with tempfile.TemporaryDirectory() as directory, contextlib.closing(product(directory)) as grants:
        next(grants)
        print("ready", flush=True)
        gap = longest_gap(grants, float(sys.argv[2]))
    print(gap * 1000)


if __name__ == "__main__":
    main()
