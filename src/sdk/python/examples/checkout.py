"""A product that holds a license: LICRAFT_CONNECTION=... checkout.py FOLDER."""

import sys

import licraft

if len(sys.argv) != 2:
    sys.exit(__doc__)
with licraft.Checkout({"ESSENTIAL": 1}, sys.argv[1], pid="EXAMPLE-PYTHON", software_version="1.0") as checkout:
    print("ESSENTIAL:", checkout.count("ESSENTIAL"))
