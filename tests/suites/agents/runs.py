"""Which checkouts of a Python product are one run. The server has a hard pool of 100 SOLVER."""

import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor

import licraft


def checkout(count):
    return licraft.Checkout({"SOLVER": count}, sys.argv[1], pid="SOLVER", software_version="1", root="any", wait=0)


async def is_granted(count):
    try:
        async with checkout(count):
            return True
    except licraft.Error as error:
        assert error.code == "not-enough-licenses", error
        return False


async def main():
    async with checkout(60):
        assert await is_granted(60), "a checkout in the same task is nested"
        assert not await asyncio.create_task(is_granted(60)), "another task is another run"
        assert await asyncio.create_task(is_granted(40))


asyncio.run(main())

with checkout(60), ThreadPoolExecutor() as threads:
    assert asyncio.run(is_granted(60)), "a checkout around the event loop encloses its tasks"
    assert not threads.submit(asyncio.run, is_granted(60)).result(), "another thread is another run"
