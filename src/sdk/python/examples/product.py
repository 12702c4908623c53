"""A product that registers and gets a license: VENDOR_ROOT=... product.py FOLDER URL CA TOKEN."""

import os
import sys

import licraft

if len(sys.argv) != 5:
    sys.exit(__doc__)
folder, url, ca, token = sys.argv[1:]
# A real product has its vendor root built in, so that no customer can replace it.
root = os.environ.get("VENDOR_ROOT")
with licraft.Agent(
    folder, url=url, ca=ca, root=root, pid="EXAMPLE-PYTHON", sn="1", product_type="Example", software_version="1.0"
) as agent:
    if agent.status().state == "unregistered":
        agent.register(token)
    agent.request({"ESSENTIAL": 1})
    print("ESSENTIAL:", agent.count("ESSENTIAL"))
