"""A product that registers and gets a license: product.py FOLDER URL CA TOKEN."""

import sys

import licraft

if len(sys.argv) != 5:
    sys.exit(__doc__)
folder, url, ca, token = sys.argv[1:]
with licraft.Agent(
    folder, url=url, ca=ca, pid="EXAMPLE-PYTHON", sn="1", product_type="Example", software_version="1.0"
) as agent:
    if agent.status().state == "unregistered":
        agent.register(token)
    agent.request({"ESSENTIAL": 1})
    print("ESSENTIAL:", agent.count("ESSENTIAL"))
