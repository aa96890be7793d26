"""Runs both works in the current folder. `cargo xtask openstack` starts this, and kills and starts the nodes."""

import argparse
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import simulator
from cloud import Cloud
from processes import Outcome, Processes

REPLICATED = """
[oslo_messaging_rabbit]
rabbit_quorum_queue = true
rabbit_transient_quorum_queue = true
use_queue_manager = true
rabbit_stream_fanout = true
rabbit_qos_prefetch_count = 50
kombu_reconnect_delay = 0.1
"""
# The length of a work, and of each time in it with a node down or with all nodes up.
WORK_S, STEP_S = 45, 6


def under_fire(work: Callable[[int], Outcome], warm_up: Callable[[], None] | None = None) -> Outcome:
    """Runs a work while each node is killed and started again. The kills begin after `warm_up` has returned."""
    with ThreadPoolExecutor() as pool:
        outcome = pool.submit(work, WORK_S)
        if warm_up:
            warm_up()
        for order in (f"{verb} node{number}" for number in (1, 2, 3) for verb in ("kill", "start")):
            time.sleep(STEP_S)
            input(f"  {order}\n")
        return outcome.result()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--computes", type=int, required=True)
    parser.add_argument("--defaults", action="store_true")
    parser.add_argument("nodes", nargs="+", metavar="HOST:PORT")
    args = parser.parse_args()
    url = f"rabbit://{','.join(f'guest:guest@{node}' for node in args.nodes)}/"
    settings = f"[DEFAULT]\ntransport_url = {url}\n[oslo_concurrency]\nlock_path = {Path.cwd()}\n"
    Path("messaging.conf").write_text(settings + ("" if args.defaults else REPLICATED))
    with Processes() as processes:
        print("the simulator of oslo.messaging", flush=True)
        outcomes = {"RPC calls": under_fire(simulator.prepare(processes), lambda: simulator.await_replies(processes))}
    with Processes() as processes:
        print(f"keystone, placement and nova with {args.computes} computes", flush=True)
        outcomes["servers booted"] = under_fire(Cloud(processes, args.computes).boot_servers)
    print(f"\n{'':16}{'done':>8}{'failures':>10}{'longest wait':>14}")
    for name, outcome in outcomes.items():
        print(f"{name:16}{outcome.done:8}{outcome.failures:10}{outcome.longest_s:12.1f} s")
    return int(any(outcome.failures or not outcome.done for outcome in outcomes.values()))


sys.exit(main())
