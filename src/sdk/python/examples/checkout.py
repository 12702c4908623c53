"""A product that holds a license: LICRAFT_CONNECTION=... checkout.py [FOLDER]."""

import sys

import licraft

folder = sys.argv[1] if len(sys.argv) > 1 else ""
checkout = licraft.Checkout({"ESSENTIAL": 1}, folder, pid="EXAMPLE-PYTHON", software_version="1.0", server_wait=10)
try:
    with checkout as seat:
        print("ESSENTIAL:", seat.count("ESSENTIAL"))
except licraft.Error as error:
    sys.exit(str(error))
