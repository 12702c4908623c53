from __future__ import annotations

import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from ctypes import create_string_buffer, string_at
from typing import TYPE_CHECKING, Any, Self, TypeVar

from ._native import (
    BY_FILE,
    ERROR,
    NEW_KEY,
    POLL_MS,
    WRITE,
    Clock,
    Error,
    Now,
    counts,
    functions,
    last_error,
    milliseconds,
    number,
    strings,
    text,
)

if TYPE_CHECKING:
    from ._status import Availability, Status

T = TypeVar("T")
FLAGS = ("enforce", "ephemeral", "require_proof", "send_host_name", "send_login_name")


def warn(message: str, *args: object) -> None:
    import logging

    logging.getLogger("licraft").warning(message, *args, stacklevel=2)


def interruptibly(call: Callable[[], T]) -> T:
    """Keeps the main thread free for signals. If a handler raises, `call` finishes in the background."""
    if threading.current_thread() is not threading.main_thread() or sys.is_finalizing():
        return call()
    outcomes: list[T | BaseException] = []

    def work() -> None:
        try:
            outcomes.append(call())
        except BaseException as error:
            outcomes.append(error)

    worker = threading.Thread(target=work, name="licraft", daemon=True)
    try:
        worker.start()
    except RuntimeError:
        # Python may refuse new threads while it exits.
        return call()
    while worker.is_alive():
        worker.join(POLL_MS / 1000)
    outcome = outcomes.pop()
    if isinstance(outcome, BaseException):
        raise outcome
    return outcome


def encode_settings(given: Mapping[str, Any]) -> list[bytes]:
    """The keyword arguments of an agent, as the NAME=VALUE of the library."""

    def encode(name: str, value: Any) -> str:
        if name == "timeout":
            return f"timeout_ms={int(value * 1000)}"
        if name == "server_wait":
            return f"server_wait_ms={milliseconds(value)}"
        if name in FLAGS:
            return f"{name}={'true' if value else 'false'}"
        return f"{name}={value if isinstance(value, str) else ','.join(value)}"

    return [text(name, encode(name, value)) for name, value in given.items() if value is not None]


def take_inventory(inventory: object) -> dict[str, Availability]:
    """Copies and frees a licraft_inventory. It must run in the thread that got it, which has the error."""
    if not inventory:
        raise last_error()
    try:
        from ._status import Availability

        licenses: list[Availability] = []
        while pointer := functions["inventory_entry"](inventory, len(licenses)):
            entry = pointer.contents
            licenses.append(Availability(entry.tag.decode(), entry.name.decode(), entry.owned, entry.free))
        return {one.tag: one for one in licenses}
    finally:
        functions["inventory_close"](inventory)


def _expand_home(folder: str) -> str:
    # Older releases made a directory named `~`, and the registration in it must stay in use.
    return folder if os.path.isdir(folder) else os.path.expanduser(folder)


class Agent:
    """The licensing state of a product, in a folder. Threads can share it.

    Calls take turns and raise `Error`. `count`, `status` and `due` never wait for the network.
    `folder` has a default for each product, user and host. With `ephemeral`, it is a job, which needs none.
    `root` is required: the text of your vendor-root.pem, or "any" to accept the licenses of every vendor.
    """

    def __init__(
        self,
        folder: str | os.PathLike[str] = "",
        *,
        pid: str,
        sn: str = "",
        product_type: str = "",
        software_version: str,
        url: str | Sequence[str] | None = None,
        ca: str | None = None,
        root: str | None = None,
        require_proof: bool = False,
        release_date: str | None = None,
        proxy: str | None = None,
        host_name: str | None = None,
        user: str | None = None,
        label: str | None = None,
        devices: Sequence[str] | None = None,
        device: str | None = None,
        timeout: float = 30,
        clock: Callable[[Now], None] | None = None,
        ephemeral: bool = False,
        connection: str | None = None,
        enforce: bool | None = None,
        send_login_name: bool | None = None,
        send_host_name: bool | None = None,
    ) -> None:
        settings = encode_settings({
            "pid": pid, "sn": sn, "product_type": product_type, "software_version": software_version,
            "url": url, "ca": ca, "root": root, "proxy": proxy, "host_name": host_name, "user": user, "label": label,
            "devices": devices, "device": device, "timeout": timeout, "require_proof": require_proof,
            "release_date": release_date, "ephemeral": ephemeral, "connection": connection, "enforce": enforce,
            "send_login_name": send_login_name, "send_host_name": send_host_name,
        })
        self._clock = Clock(lambda _, now: clock(now.contents)) if clock else Clock(0)
        # A signal handler can call while its thread has a lock.
        self._calling, self._reading, self._process = threading.RLock(), threading.RLock(), os.getpid()
        # An interrupted call keeps this lock until it has finished.
        self._in_library = threading.Lock()
        directory = text("folder", _expand_home(os.fspath(folder)))
        self._handle = self._open(directory, settings)
        if not self._handle:
            raise last_error()
        self._free = weakref.finalize(self, functions["close"], self._handle)
        # A daemon thread can still be in a call when the program ends.
        self._free.atexit = False  # type: ignore[misc, unused-ignore]

    def close(self) -> None:
        """Waits for a running call, and leaves the directory. The last process leaves its licenses in use.

        It does not wait for an interrupted call. The agent then leaves the directory when that call has finished.
        """
        if os.getpid() != self._process:
            return
        with self._calling, self._reading:
            if not self._free.detach():
                return
            if self._in_library.locked():
                # A program that is too far into its exit to start a thread leaves the directory anyway.
                with suppress(RuntimeError):
                    threading.Thread(target=self._close_handle, name="licraft", daemon=True).start()
            else:
                self._close_handle()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def count(self, tag: str) -> int:
        """How many of a license the product may use now."""
        return self._read("count", text("tag", tag))

    def status(self) -> Status:
        import json

        from ._status import Status, values

        buffer = create_string_buffer(4096)
        while (size := self._read("status", None, buffer, len(buffer))) >= len(buffer):
            buffer = create_string_buffer(2 * size)
        return Status(**values(Status, json.loads(buffer.value)))

    def available(self) -> dict[str, Availability]:
        """Asks the server what the customer owns and what is free, by tag. It takes no seat, and records no denial."""

        def query() -> dict[str, Availability]:
            with self._in_library:
                return take_inventory(self._native("agent_available"))

        self._check()
        with self._calling:
            return interruptibly(query)

    def due(self) -> float:
        """The seconds until `maintain` has something to do."""
        return self._read("due_ms") / 1000

    def run(self, stop: threading.Event) -> None:
        """Does all that is due until `stop` is set or the agent is closed. Failures are logged, and tried again."""
        try:
            while not stop.wait(min(self.due(), 1)):
                self._maintain_and_log()
        except ValueError:
            if self._free.alive:
                raise

    def register(self, token: str = "", *, new_key: bool = False) -> None:
        """Registers, by default with the token of the connection string. A repeat gives the same instance."""
        self._call("register", text("token", token), NEW_KEY * new_key)

    def request(self, licenses: Mapping[str, int]) -> None:
        """Asks for exactly these licenses, and releases all others. See `status().refused`."""
        self._call("request", *counts(licenses), 0)

    def queue(self, licenses: Mapping[str, int], seconds: float) -> None:
        """As `request`, but waits in the queue for up to `seconds` if too few seats are free.

        It returns at once with a `status().place`, and `run` takes the seats. Another request ends the wait.
        """
        self._call("queue", *counts(licenses), milliseconds(seconds))

    def wait(self, licenses: Mapping[str, int], seconds: float) -> None:
        """As `queue`, but returns when the wait is over. `count` then tells whether the seats have come.

        After Ctrl-C, the product leaves the queue, and keeps no more than it had before.
        """
        before = self._part_held(licenses)
        try:
            for pause in self._waiting(licenses, seconds):
                time.sleep(pause)
        except (KeyboardInterrupt, SystemExit):
            self._leave(before)
            raise

    def borrow(self, licenses: Mapping[str, int], days: int) -> None:
        """As `request`, for use without a network. With 0 days, it only gives back."""
        self._call("borrow", *counts(licenses), number("days", days, 32), 0)

    def return_seats(self) -> None:
        """Gives back all seats. After the next start, `run` takes them again."""
        self._call("return_seats")

    def renew_key(self) -> None:
        """Replaces the key of the product."""
        self._call("renew_id", NEW_KEY)

    def deregister(self) -> None:
        """Ends the registration. Its licenses are free at once."""
        self._call("deregister", 0)

    def measure(self, tag: str, amount: int, seconds: int = 0) -> None:
        """Stores an amount that the product has used in the last `seconds`."""
        self._call("measure", text("tag", tag), number("amount", amount), number("seconds", seconds))

    def report(self, token: str | None = None) -> None:
        """Sends the usage records. The first report of a product that is not registered needs a token."""
        self._call("report", text("token", token) if token else None, 0)

    def maintain(self) -> None:
        """Does the most urgent thing that is due, if there is one."""
        self._call("maintain")

    def export_register(self, token: str) -> bytes:
        """Returns the request of `register` as a file."""
        return self._call("register", text("token", token), BY_FILE)

    def export_borrow(self, licenses: Mapping[str, int], days: int) -> bytes:
        return self._call("borrow", *counts(licenses), number("days", days, 32), BY_FILE)

    def export_renew_id(self) -> bytes:
        return self._call("renew_id", BY_FILE)

    def export_deregister(self) -> bytes:
        return self._call("deregister", BY_FILE)

    def export_report(self, token: str | None = None) -> bytes:
        return self._call("report", text("token", token) if token else None, BY_FILE)

    def import_answer(self, file: bytes) -> None:
        """Takes the answer to an exported request."""
        self._call("import", file, len(file))

    def _open(self, folder: bytes, settings: list[bytes]) -> object:
        return functions["open"](folder, strings(settings), self._clock, None)

    def _close_handle(self) -> None:
        with self._in_library:
            functions["close"](self._handle)

    def _part_held(self, licenses: Mapping[str, int]) -> dict[str, int]:
        return {tag: min(count, self.count(tag)) for tag, count in licenses.items()}

    def _waiting(self, licenses: Mapping[str, int], seconds: float) -> Iterator[float]:
        """Makes the calls of a wait, and yields the pauses between them."""
        end = time.monotonic() + seconds
        # A reader has no place. It waits for the process that has the folder, or takes over.
        while self.status().reads_only and self._part_held(licenses) != licenses and time.monotonic() < end:
            self.queue(licenses, end - time.monotonic())
            yield 0.2
        for _ in range(2):
            self._call_in_wait(lambda: self.queue(licenses, end - time.monotonic()))
            while self._read("waiting"):
                yield min(self.due(), 1)
                self._call_in_wait(self.maintain)
            # A permanent error may have gone to the thread of `run`. A repeat gets it, too.
            status = self.status()
            if not status.last_failure or status.outage or self._part_held(licenses) == licenses:
                return

    def _call_in_wait(self, call: Callable[[], None]) -> None:
        try:
            call()
        except Error as error:
            if not self._read("waiting"):
                raise
            warn("%s", error)

    def _leave(self, kept: Mapping[str, int]) -> None:
        try:
            if not self.status().reads_only:
                self.request(kept)
        except Error as error:
            warn("%s", error)

    def _maintain_and_log(self) -> None:
        try:
            self.maintain()
        except Error as error:
            warn("%s", error)

    def _check(self) -> None:
        if not self._free.alive or os.getpid() != self._process:
            raise ValueError("the agent is closed, or another process has opened it; after a fork, open a new one")

    def _native(self, name: str, *args: object) -> Any:
        self._check()
        return functions[name](self._handle, *args)

    def _read(self, name: str, *args: object) -> int:
        self._check()
        with self._reading:
            return int(self._native(name, *args))

    def _call(self, name: str, *args: object) -> bytes:
        self._check()
        with self._calling:
            return interruptibly(lambda: self._blocking_call(name, *args))

    def _blocking_call(self, name: str, *args: object) -> bytes:
        with self._in_library:
            result = self._native(name, *args)
            if result == ERROR:
                raise last_error()
            if result != WRITE:
                return b""
            action = self._native("last_action").contents
            return string_at(action.data, action.size)
