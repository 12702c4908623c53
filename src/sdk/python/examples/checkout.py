"""A product that holds a license: LICRAFT_CONNECTION=... VENDOR_ROOT=... checkout.py [FOLDER]."""

import os
import sys

import licraft

folder = sys.argv[1] if len(sys.argv) > 1 else ""
# A real product has its vendor root built in, so that no customer can replace it.
root = os.environ.get("VENDOR_ROOT")
checkout = licraft.Checkout(
    {"ESSENTIAL": 1}, folder, pid="EXAMPLE-PYTHON", software_version="1.0", root=root, server_wait=10
)
try:
    with checkout as seat:
        print("ESSENTIAL:", seat.count("ESSENTIAL"))
except licraft.Error as error:
    sys.exit(str(error))
