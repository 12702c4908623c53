"""The driver for the conformance run, with the asynchronous agent; see src/sdk/conformance/README.md."""

import asyncio
import sys
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any

import licraft

settings: dict[str, Any] = dict(argument.split("=", 1) for argument in sys.argv[1:])
clock_file, timeout = Path(settings.pop("clock")), int(settings.pop("timeout_ms")) / 1000
server_wait = float(settings.pop("server_wait_ms", "inf")) / 1000
settings["require_proof"] = settings.get("require_proof") == "true"
settings["ephemeral"] = settings.get("ephemeral") == "true"
for flag in settings.keys() & {"enforce", "send_login_name", "send_host_name"}:
    settings[flag] = settings[flag] == "true"
checkout_options: dict[str, Any] = settings | {"timeout": timeout, "server_wait": server_wait}
scope = AsyncExitStack()
checkouts: list[licraft.Checkout] = []
# The result of `checkout-start`, until `ensure` or `checkin` takes it.
entering: list[asyncio.Task[licraft.Checkout]] = []
errors: list[licraft.Error] = []


def shift(now: licraft.Now) -> None:
    wall, uptime, boot = map(int, clock_file.read_text().split())
    now.wall_ms, now.uptime_ms, now.boot = now.wall_ms + wall, now.uptime_ms + uptime, now.boot + boot


def directory(word: str) -> str:
    return "" if word == "-" else word


def inventory(licenses: dict[str, licraft.Availability]) -> str:
    return " ".join(f"{tag}={one.free}/{one.owned}" for tag, one in sorted(licenses.items()))


def holder(agent: licraft.AsyncAgent) -> licraft.Checkout | licraft.AsyncAgent:
    """The checkout while one is open. Only then does it have a status."""
    with suppress(IndexError, ValueError):
        checkouts[-1].status()
        return checkouts[-1]
    return agent


async def command(agent: licraft.AsyncAgent, words: list[str]) -> object:
    counts = {tag: int(count) for tag, count in (word.split("=") for word in words if "=" in word)}
    match words:
        case ["register", *rest]:
            await agent.register(*rest)
        case ["checkout", folder, ms, *_]:
            checkout_options["folder"] = directory(folder)
            checkout = licraft.Checkout(counts, wait=int(ms) / 1000, **checkout_options)
            checkouts.append(await scope.enter_async_context(checkout))
        case ["checkout-start", folder, ms, *_]:
            checkout_options["folder"] = directory(folder)
            checkouts.append(licraft.Checkout(counts, wait=int(ms) / 1000, **checkout_options))
            entering.append(asyncio.create_task(scope.enter_async_context(checkouts[-1])))
            # The task runs until it has to wait.
            await asyncio.sleep(0)
        case ["machine-code"]:
            return licraft.machine_code()
        case ["available", folder]:
            options = {name: value for name, value in checkout_options.items() if name != "folder"}
            return inventory(licraft.available(directory(folder), **options))
        case ["checkout-available"]:
            return inventory(checkouts[-1].available())
        case ["nested", *_]:
            async with licraft.Checkout(counts, wait=0, **checkout_options):
                pass
        case ["ensure"]:
            await (entering.pop() if entering else checkouts[-1].ensure_async())
        case ["checkout-borrow", days]:
            checkouts[-1].borrow(int(days))
        case ["idle"]:
            checkouts[-1].idle()
        case ["reclaimed"]:
            return str(any(one.code == "seat-reclaimed" for one in checkouts[-1].status().refused.values())).lower()
        case ["notices"]:
            return " | ".join(checkouts[-1].notices())
        case ["held"]:
            return str(checkouts[-1].held()).lower()
        case ["checkin"]:
            for task in entering:
                task.cancel()
            await asyncio.gather(*entering, return_exceptions=True)
            entering.clear()
            await scope.aclose()
        case ["request", *_]:
            await agent.request(counts)
        case ["borrow", days, *_]:
            await agent.borrow(counts, int(days))
        case ["queue", ms, *_]:
            await agent.queue(counts, int(ms) / 1000)
        case ["wait", ms, *_]:
            await agent.wait(counts, int(ms) / 1000)
        case ["cancel", ms, *_]:  # Not part of the conformance run.
            waiting = asyncio.create_task(agent.wait(counts, 3600))
            await asyncio.wait([waiting], timeout=int(ms) / 1000)
            waiting.cancel()
            await asyncio.wait([waiting])
            return str(waiting.cancelled()).lower()
        case ["place"]:
            return agent.status().place or 0
        case ["return-seats"]:
            await agent.return_seats()
        case ["renew-key"]:
            await agent.renew_key()
        case ["deregister"]:
            await agent.deregister()
        case ["measure", _, *seconds]:
            await agent.measure(*counts.popitem(), int(seconds[0]) if seconds else 0)
        case ["report", *rest]:
            await agent.report(*rest)
        case ["maintain"]:
            await agent.maintain()
        case ["export", file, "register", token]:
            Path(file).write_bytes(await agent.export_register(token))
        case ["export", file, "borrow", days, *_]:
            Path(file).write_bytes(await agent.export_borrow(counts, int(days)))
        case ["export", file, "renew-id"]:
            Path(file).write_bytes(await agent.export_renew_id())
        case ["export", file, "deregister"]:
            Path(file).write_bytes(await agent.export_deregister())
        case ["export", file, "report", *rest]:
            Path(file).write_bytes(await agent.export_report(*rest))
        case ["import", file]:
            await agent.import_answer(Path(file).read_bytes())
        case ["due"]:
            return round(agent.due() * 1000)
        case ["count", tag]:
            return holder(agent).count(tag)
        case ["attribute", tag, name] if line := holder(agent).status().licenses.get(tag):
            return line.attributes.get(name, "")
        case ["license", tag, "status"] if line := holder(agent).status().licenses.get(tag):
            return line.status
        case ["license", tag, member] if line := holder(agent).status().licenses.get(tag):
            date = line.paid_until if member == "paidUntil" else line.valid_until
            return f"{date:%Y-%m-%dT%H:%M:%SZ}" if date else ""
        case ["cause", tag] if denial := agent.status().refused.get(tag):
            return denial.cause or ""
        case ["error-cause"]:
            return errors[-1].cause or ""
        case ["needs-connection"]:
            return str(errors[-1].needs_connection).lower()
        case ["outage"]:
            return agent.status().outage or ""
        case ["may-restrict"]:
            return str(holder(agent).status().may_restrict).lower()
        case ["reads-only"]:
            return str(agent.status().reads_only).lower()
        case ["storage-failure"]:
            return agent.status().storage_failure or ""
        case ["state"]:
            return holder(agent).status().state
    return ""


async def main() -> None:
    async with licraft.AsyncAgent(licraft.Agent(**settings, timeout=timeout, clock=shift)) as agent:
        for line in sys.stdin:
            try:
                print("ok", await command(agent, line.split()), flush=True)
            except licraft.Error as error:
                errors.append(error)
                print("error", error.code, error, flush=True)


asyncio.run(main())
