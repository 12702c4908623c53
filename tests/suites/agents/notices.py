"""What a Python product can show while another thread waits. The server has 20 seats of SEAT."""

import asyncio
import logging
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import licraft

SETTINGS = {"pid": "SOLVER", "software_version": "1", "root": "any"}
# A log on standard error must not repeat what the library prints.
logging.basicConfig()


def directory(name):
    return Path(sys.argv[1], name)


def work(checkout):
    with checkout:
        return checkout.notices()


async def available_to_an_agent():
    async with licraft.AsyncAgent(licraft.Agent(directory("agent"), **SETTINGS)) as agent:
        await agent.register()
        return await agent.available()


waiter = licraft.Checkout({"SEAT": 2}, directory("waiter"), wait=60, **SETTINGS)
with ThreadPoolExecutor() as threads:
    with licraft.Checkout({"SEAT": 19}, directory("holder"), **SETTINGS) as holder:
        expected = licraft.Availability("SEAT", "Seat", owned=20, free=1)
        assert licraft.available(directory("menu"), **SETTINGS)["SEAT"] == expected
        assert asyncio.run(available_to_an_agent())["SEAT"] == expected
        assert holder.available()["SOLVER"].free == 100

        assert waiter.notices() == []
        waiting = threads.submit(work, waiter)
        deadline = time.monotonic() + 60
        while waiter.notices() != ["Waiting for SEAT: position 1 in the queue."]:
            assert time.monotonic() < deadline and not waiting.done()
            time.sleep(0.01)

        # If each read had to wait for the other thread's poll, these would take 20 seconds or more.
        begun = time.monotonic()
        for _ in range(200):
            assert not waiter.held()
            time.sleep(0.002)
        assert time.monotonic() - begun < 10
    assert waiting.result() == []
