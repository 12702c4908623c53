"""Requests a license in a tight loop for some seconds, and prints the longest time without a grant in milliseconds."""

import sys
import tempfile
import time

import licraft


def longest_gap(agent: licraft.Agent, seconds: float) -> float:
    begun = last = time.monotonic()
    longest = 0.0
    while last - begun < seconds:
        agent.request({"BASE": 1})
        now = time.monotonic()
        longest, last = max(longest, now - last), now
    return longest


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, licraft.Agent(directory, pid="P", software_version="1") as agent:
        agent.register()
        agent.request({"BASE": 1})
        print("ready", flush=True)
        gap = longest_gap(agent, float(sys.argv[1]))
        agent.deregister()
    print(gap * 1000)


if __name__ == "__main__":
    main()
