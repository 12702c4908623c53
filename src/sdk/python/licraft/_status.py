"""What a product may use, and what it can show to its user."""

import re
from dataclasses import dataclass, fields
from datetime import datetime
from typing import Any, Literal

from ._native import DenialCause


@dataclass(frozen=True)
class Availability:
    """A license that the customer owns. A new checkout would get `free` now, without waiting and without overage."""

    tag: str
    name: str
    owned: int
    free: int


@dataclass(frozen=True)
class License:
    name: str
    count: int
    status: str
    attributes: dict[str, str]
    lease_seconds_left: int | None
    borrowed_until: datetime | None
    paid_until: datetime | None = None
    valid_until: datetime | None = None


@dataclass(frozen=True)
class Refusal:
    """A count that the server has not granted. The product can have `free` more than it has."""

    count: int
    code: str
    detail: str
    free: int | None
    cause: DenialCause | None = None


@dataclass(frozen=True)
class Status:
    """`registration`, `authorization`, `outage` and the failures are sentences for people."""

    state: Literal["unregistered", "no-licenses-in-use", "authorized", "out-of-compliance", "expired"]
    may_restrict: bool
    registration: str
    authorization: str
    smart_account: str
    virtual_account: str
    export_controlled_functionality: Literal["Allowed", "Not allowed"]
    licenses: dict[str, License]
    refused: dict[str, Refusal]
    next_contact: datetime | None
    expires: datetime | None
    enforcement_date: datetime | None
    outage: str | None
    last_failure: str | None
    usage_records: int
    without_meter: list[str]
    storage_failure: str | None = None
    reads_only: bool = False
    place: int | None = None


def values(kind: Any, members: dict[str, Any]) -> dict[str, Any]:
    """The fields of a class, from the JSON of the library."""
    found = {}
    for field in fields(kind):
        value = members.get(re.sub("_(.)", lambda letter: letter[1].upper(), field.name))
        if value and field.type == datetime | None:
            value = datetime.fromisoformat(value)
        elif value and field.type == DenialCause | None:
            value = DenialCause(value)
        elif item := {"licenses": License, "refused": Refusal}.get(field.name):
            value = {one["tag"]: item(**values(item, one)) for one in value or ()}
        found[field.name] = value
    return found
