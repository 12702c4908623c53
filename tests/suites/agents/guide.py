"""Runs the Python blocks of the guides against the demo, and then both forms of `run`."""

import asyncio
import json
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from socket import create_server

import licraft

work, slept = Path(os.environ["WORK"]), 0
socket = next(work.glob("primary-node/**/*.sock"))


def carry_to_the_server(request):
    (work / "request.json").write_bytes(request)
    subprocess.run([sys.argv[1], "--socket", socket, "instance", "respond", work / "request.json"], check=True)
    return (work / "request.answer.json").read_bytes()


def clock(now):
    now.uptime_ms += slept


def lose_the_seat():
    global slept
    agent.request({"CONSOLE": 1})
    slept += 60_000
    assert agent.count("CONSOLE") == 0


def until_seated():
    deadline = time.monotonic() + 60
    while agent.count("CONSOLE") == 0:
        assert time.monotonic() < deadline
        time.sleep(0.02)


agent = licraft.Agent(
    work / "guide", url=os.environ["URL"], ca=os.environ["CA"], root=(work / "central/vendor-root.pem").read_text(),
    pid="GUIDE", sn="1", product_type="Guide", software_version="1", clock=clock, require_proof=True,
)
agent.register(os.environ["TOKEN"])
os.environ["HOME"] = str(work)
os.environ.pop("XDG_STATE_HOME", None)
VENDOR_ROOT = (work / "central/vendor-root.pem").read_text()
tasks = [1, 2]
has_work, solve_next = tasks.__len__, tasks.pop
exec((work / "guide.py").read_text())
# CONSOLE is counted by run, so only the run that has borrowed it needed the default directory.
assert not tasks and len(list(work.glob(".local/state/licraft/SOLVER@*/borrowed-1/agent.json"))) == 1
with licraft.Agent("~/.direct", root=VENDOR_ROOT, pid="GUIDE", software_version="1"):
    assert (work / ".direct").is_dir()

create = [sys.argv[1], "--socket", socket, "token", "create", "--account", "TEST", "--ephemeral", "-o", "json"]
solved = threading.Event()
os.environ["LICRAFT_CONNECTION"] = json.loads(subprocess.check_output(create))["connection"]
names = {"licraft": licraft, "solve": solved.set, "VENDOR_ROOT": VENDOR_ROOT}
exec(Path("docs/jobs.md").read_text().split("```python")[1].split("```")[0], names)
assert solved.is_set()

lose_the_seat()
stop = threading.Event()
thread = threading.Thread(target=agent.run, args=[stop], daemon=True)
thread.start()
until_seated()
stop.set()
thread.join()
agent.return_seats()
assert agent.count("CONSOLE") == 0 and not agent.status().may_restrict


async def main():
    async with licraft.AsyncAgent(agent) as licenses:
        renewals = asyncio.create_task(licenses.run())
        await asyncio.to_thread(until_seated)
        renewals.cancel()


lose_the_seat()
asyncio.run(main())


def interrupt_the_caller(server):
    callers.append(server.accept())
    os.kill(os.getpid(), signal.SIGINT)


# Neither the call nor `close` waits for a server that does not respond.
signal.signal(signal.SIGINT, signal.default_int_handler)
callers = []
hung = create_server(("127.0.0.1", 0))
threading.Thread(target=interrupt_the_caller, args=[hung], daemon=True).start()
url = f"https://127.0.0.1:{hung.getsockname()[1]}"
started = time.monotonic()
try:
    settings = {"url": url, "ca": os.environ["CA"], "root": VENDOR_ROOT, "timeout": 60}
    with licraft.Agent(work / "hung", pid="P", software_version="1", **settings) as agent:
        agent.register("token")
except KeyboardInterrupt:
    assert time.monotonic() - started < 30
