"""The C library; see licraft.h."""

import os
import sys
from collections.abc import Mapping
from ctypes import (
    CDLL,
    CFUNCTYPE,
    POINTER,
    Structure,
    c_bool,
    c_char_p,
    c_int32,
    c_size_t,
    c_uint32,
    c_uint64,
    c_void_p,
    create_string_buffer,
)
from enum import StrEnum
from typing import Any

ERROR, WRITE, WAIT = -1, 1, 4
BY_FILE, NEW_KEY = 1, 2
# Python handles Ctrl-C only between calls of the library, and on Windows only between waits for a thread.
POLL_MS = 100


class DenialCause(StrEnum):
    """Why a product gets too few licenses. It refines the code of a denial. Later versions can add values."""

    EXPIRED = "expired"
    SUSPENDED = "suspended"
    NOT_PURCHASED = "not-purchased"
    BUSY = "busy"
    OTHER = "other"


# The values of licraft_cause.
CAUSES = {
    1: DenialCause.OTHER,
    2: DenialCause.EXPIRED,
    3: DenialCause.SUSPENDED,
    4: DenialCause.NOT_PURCHASED,
    5: DenialCause.BUSY,
}


class Error(Exception):
    """A call has failed. `code` is a word for programs, such as "unreachable". A denial can also have a `cause`.

    If `needs_connection` is true, the product has no connection string yet, and should ask its user for one.
    """

    def __init__(self, code: str, text: str, cause: DenialCause | None = None) -> None:
        super().__init__(code, text)
        self.code = code
        self.cause = cause
        self.needs_connection = False

    def __str__(self) -> str:
        return str(self.args[1])


class Now(Structure):
    """The clocks of the machine, which a test can change."""

    wall_ms: int
    uptime_ms: int
    boot: int
    _fields_ = [("wall_ms", c_uint64), ("uptime_ms", c_uint64), ("boot", c_uint64)]


class Count(Structure):
    _fields_ = [("tag", c_char_p), ("count", c_uint64)]


class InventoryEntry(Structure):
    _fields_ = [("tag", c_char_p), ("name", c_char_p), ("owned", c_uint64), ("free", c_uint64)]


class Action(Structure):
    _fields_ = [("data", c_void_p), ("size", c_size_t)]


Clock = CFUNCTYPE(None, c_void_p, POINTER(Now))
ENDING = {"darwin": "dylib", "win32": "dll"}.get(sys.platform, "so")
library = CDLL(os.path.join(os.path.dirname(__file__), f"liblicraft.{ENDING}"))

# The result, and the arguments.
SIGNATURES: dict[str, list[Any]] = {
    "open": [c_void_p, c_char_p, POINTER(c_char_p), Clock, c_void_p],
    "checkout_start": [c_void_p, c_char_p, POINTER(c_char_p), POINTER(Count), c_size_t, c_uint64],
    "checkout_poll": [c_int32, c_void_p, c_uint64],
    "checkout_borrow": [c_int32, c_void_p, c_uint32],
    "idle": [c_int32, c_void_p],
    "notices": [c_size_t, c_void_p, c_char_p, c_size_t],
    "checkin": [c_int32, c_void_p],
    "available": [c_void_p, c_char_p, POINTER(c_char_p)],
    "agent_available": [c_void_p, c_void_p],
    "inventory_entry": [POINTER(InventoryEntry), c_void_p, c_size_t],
    "inventory_close": [None, c_void_p],
    "machine_code": [c_size_t, c_char_p, c_size_t],
    "waiting": [c_bool, c_void_p],
    "close": [None, c_void_p],
    "error_code": [c_char_p],
    "error_text": [c_char_p],
    "error_cause": [c_int32],
    "error_needs_connection": [c_bool],
    "register": [c_int32, c_void_p, c_char_p, c_uint32],
    "request": [c_int32, c_void_p, POINTER(Count), c_size_t, c_uint32],
    "borrow": [c_int32, c_void_p, POINTER(Count), c_size_t, c_uint32, c_uint32],
    "queue": [c_int32, c_void_p, POINTER(Count), c_size_t, c_uint64],
    "return_seats": [c_int32, c_void_p],
    "renew_id": [c_int32, c_void_p, c_uint32],
    "deregister": [c_int32, c_void_p, c_uint32],
    "measure": [c_int32, c_void_p, c_char_p, c_uint64, c_uint64],
    "report": [c_int32, c_void_p, c_char_p, c_uint32],
    "import": [c_int32, c_void_p, c_char_p, c_size_t],
    "maintain": [c_int32, c_void_p],
    "due_ms": [c_uint64, c_void_p],
    "count": [c_uint64, c_void_p, c_char_p],
    "status": [c_size_t, c_void_p, c_char_p, c_char_p, c_size_t],
    "last_action": [POINTER(Action), c_void_p],
}
functions = {name: library[f"licraft_{name}"] for name in SIGNATURES}
for name, function in functions.items():
    function.restype, *function.argtypes = SIGNATURES[name]


def last_error() -> Error:
    cause = CAUSES.get(functions["error_cause"]())
    error = Error(functions["error_code"]().decode(), functions["error_text"]().decode(), cause)
    error.needs_connection = functions["error_needs_connection"]()
    return error


def machine_code() -> str:
    """The code of this machine, for which a vendor issues a license file. It raises `Error` without a machine ID."""
    buffer = create_string_buffer(64)
    if not functions["machine_code"](buffer, len(buffer)):
        raise last_error()
    return buffer.value.decode()


def text(name: str, value: str) -> bytes:
    if "\0" in value:
        raise ValueError(f"`{name}` contains a zero byte")
    try:
        return value.encode()
    except UnicodeEncodeError:
        # That error would show the value, which can be a secret.
        raise ValueError(f"`{name}` is not valid Unicode") from None


def number(name: str, value: int, bits: int = 64) -> int:
    """ctypes would cut a number that does not fit."""
    if not 0 <= value < 1 << bits:
        raise ValueError(f"`{name}` is negative or too large: {value}")
    return value


def milliseconds(seconds: float) -> int:
    return int(min(max(seconds, 0) * 1000, 1 << 53))


def strings(items: list[bytes]) -> object:
    """An array with NULL after the last item."""
    return (c_char_p * (len(items) + 1))(*items)


def counts(licenses: Mapping[str, int]) -> tuple[object, int]:
    items = [Count(text("licenses", tag), number("licenses", count)) for tag, count in licenses.items()]
    return (Count * len(items))(*items), len(items)
