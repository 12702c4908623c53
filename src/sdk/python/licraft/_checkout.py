from __future__ import annotations

import math
import os
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from ctypes import create_string_buffer
from typing import TYPE_CHECKING, Self, TypedDict, Unpack

from ._agent import Agent, encode_settings, interruptibly, take_inventory, warn
from ._native import ERROR, POLL_MS, WAIT, Error, counts, functions, last_error, milliseconds, number, strings, text

if TYPE_CHECKING:
    from ._status import Availability, Status


class Options(TypedDict, total=False):
    """The further settings of `Agent`. Only `root` is required."""

    connection: str | None
    root: str | None
    require_proof: bool
    enforce: bool
    release_date: str | None
    sn: str
    product_type: str
    url: str | Sequence[str] | None
    ca: str | None
    proxy: str | None
    host_name: str | None
    user: str | None
    label: str | None
    send_login_name: bool
    send_host_name: bool
    timeout: float


def available(
    folder: str | os.PathLike[str] = "",
    *,
    pid: str,
    software_version: str,
    server_wait: float = math.inf,
    **options: Unpack[Options],
) -> dict[str, Availability]:
    """What the customer owns and what is free, by tag, from the license files and from the server.

    It takes the settings of a `Checkout`, but takes no seat and records no denial. It waits for a server up to
    `timeout` seconds, or `server_wait` if that is shorter.
    """
    directory = text("folder", os.path.expanduser(folder))
    given = {"pid": pid, "software_version": software_version, "server_wait": server_wait, **options}
    settings = strings(encode_settings(given))
    return interruptibly(lambda: take_inventory(functions["available"](directory or None, settings)))


def has_log_handler() -> bool:
    import logging

    return logging.getLogger("licraft").hasHandlers()


def thread_and_task() -> list[object]:
    """The caller's thread, and its asyncio task if it has one."""
    owners: list[object] = [threading.current_thread()]
    if "asyncio" in sys.modules:
        import asyncio

        # Without a running event loop, there is no task.
        with suppress(RuntimeError):
            if task := asyncio.current_task():
                owners.append(task)
    return owners


class Holder(Agent):
    """An agent whose licenses a thread of the library gets and renews."""

    def __init__(
        self,
        licenses: Mapping[str, int],
        wait: float,
        server_wait: float,
        folder: str,
        pid: str,
        version: str,
        options: Options,
    ) -> None:
        self._has_logged = False
        # A poll blocks, so it has a lock of its own. Otherwise, other threads could not read during a wait.
        self._polling = threading.RLock()
        # While this refers to them, no other thread or task can get the same `id`.
        self._owners = thread_and_task()
        # A checkout is nested in one whose scope is a prefix of its own.
        scope = "".join(f"{id(owner)}/" for owner in self._owners)
        self._settings = encode_settings({"server_wait": server_wait, "scope": scope})
        self._request = (*counts(licenses), milliseconds(wait))
        super().__init__(folder, pid=pid, software_version=version, **options)

    def _open(self, folder: bytes, settings: list[bytes]) -> object:
        return functions["checkout_start"](folder or None, strings([*settings, *self._settings]), *self._request)

    def close(self) -> None:
        if os.getpid() == self._process:
            with self._calling, self._polling:
                super().close()

    def poll(self, timeout_ms: int) -> bool:
        self._check()
        with self._polling:
            result: int = self._native("checkout_poll", timeout_ms)
        if result == ERROR:
            raise last_error()
        if result == WAIT and not self._has_logged and (outage := self.status().outage):
            self._has_logged = True
            # The library has printed the outage, and without a handler, the log would print it again.
            if has_log_handler():
                warn("waiting for a license: %s", outage)
        return result != WAIT

    def borrow_held(self, days: int) -> None:
        self._call("checkout_borrow", number("days", days, 32))

    def idle(self) -> None:
        if self._read("idle") == ERROR:
            raise last_error()

    def notices(self) -> list[str]:
        buffer = create_string_buffer(1024)
        while (size := self._read("notices", buffer, len(buffer))) >= len(buffer):
            buffer = create_string_buffer(2 * size)
        return buffer.value.decode().splitlines()

    def release(self) -> None:
        try:
            # The licenses stay with the parent of a forked process.
            if os.getpid() == self._process:
                self._call("checkin")
        except Error as error:
            warn("the licenses were not released: %s", error)
        finally:
            self.close()


class Checkout:
    """Holds `licenses` within `with` or `async with`: it registers, waits up to `wait` seconds, renews and releases.

    It takes a license from the license files of the machine if they cover it, and otherwise from the server.

    It gives up earlier if no server has responded for `server_wait` seconds. `folder` has a default for each product,
    user and host, and a job or run needs none. The default of `connection` is LICRAFT_CONNECTION. A denial raises
    `Error` with its code. The licenses end after their term and its grace period. If LICRAFT_BORROW is set, it does
    what `borrow` does.

    If a license is counted by run, each checkout holds its own seats. Only a checkout inside another one of the same
    thread or asyncio task uses the seats of the outer one.
    """

    def __init__(
        self,
        licenses: Mapping[str, int],
        folder: str | os.PathLike[str] = "",
        *,
        pid: str,
        software_version: str,
        wait: float = math.inf,
        server_wait: float = math.inf,
        **options: Unpack[Options],
    ) -> None:
        self._licenses = dict(licenses)
        directory = os.path.expanduser(folder)
        self._arguments = (self._licenses, wait, server_wait, directory, pid, software_version, options)
        self._holder: Holder | None = None

    def __enter__(self) -> Self:
        self._start()
        try:
            self.ensure()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        holder = self._holder
        self._holder = None
        if holder:
            holder.release()

    async def __aenter__(self) -> Self:
        self._start()
        try:
            await self.ensure_async()
        except BaseException:
            await self.__aexit__()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        import asyncio

        await asyncio.to_thread(self.__exit__)

    def ensure(self) -> None:
        """Returns at once while the licenses are held. It ends `idle`, and waits for a lost or reclaimed seat."""
        while not self._started().poll(POLL_MS):
            pass

    async def ensure_async(self) -> None:
        import asyncio

        while not self._started().poll(0):
            await asyncio.sleep(POLL_MS / 1000)

    def borrow(self, days: int) -> None:
        """Borrows the licenses for use without a network. With 0 days, it returns them, and goes on with a lease.

        It raises `Error` if borrowing is denied, or no server responds within a few seconds.
        """
        self._started().borrow_held(days)

    def idle(self) -> None:
        """Reports that the product does no licensed work until the next `ensure`.

        After the administrator's idle timeout, its seats go to those who wait for them. Repeated calls keep the time
        of the first one.
        """
        self._started().idle()

    def held(self) -> bool:
        """False while a seat is lost or reclaimed. The checkout waits for a lost seat again, unless it is idle."""
        return all(self.count(tag) >= count for tag, count in self._licenses.items())

    def count(self, tag: str) -> int:
        """How many of a license the product may use now."""
        return self._holder.count(tag) if self._holder else 0

    def status(self) -> Status:
        return self._started().status()

    def notices(self) -> list[str]:
        """What a product without a terminal should show, such as a trial, a grace period or the queue position.

        Another thread or task can call it while the checkout waits. Outside `with`, the list is empty.
        """
        # The other thread can end the checkout at any moment.
        holder = self._holder
        try:
            return holder.notices() if holder else []
        except ValueError:
            if holder is self._holder:
                raise
            return []

    def available(self) -> dict[str, Availability]:
        """As `licraft.available`. The seats of this checkout count as free if another checkout would share them."""
        return self._started().available()

    def _started(self) -> Holder:
        if not self._holder:
            raise ValueError("use the checkout within `with`")
        return self._holder

    def _start(self) -> None:
        if self._holder:
            raise ValueError("this checkout is already in use; create another one")
        self._holder = Holder(*self._arguments)
