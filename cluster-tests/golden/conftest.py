"""Gives each worker of pytest-xdist its own ports, before `brokers` reads their offset."""

import os

WORKER_PORTS = 20

worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
os.environ["PORT_OFFSET"] = str(int(os.environ.get("PORT_OFFSET", "0")) + worker * WORKER_PORTS)
