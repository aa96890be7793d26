"""Checks on a fresh node that the traffic of a stream client is counted under its own protocol label."""

import argparse
import re
import sys
import time
import urllib.request
from functools import partial

from check import TIMEOUT_S, eventually, report, require, run

MESSAGES = 100


def check(address: str, metric: str) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{address}/metrics", timeout=10) as response:
        samples = re.findall(rf'^{metric}{{protocol="(\w+)".*}} (\d+)$', response.read().decode(), re.MULTILINE)
    counted = [(protocol, int(value)) for protocol, value in samples if value != "0"]
    require(counted == [("stream", MESSAGES)], f"counted: {counted}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--broker", required=True, help="the quorate binary, which is the client")
    parser.add_argument("--uri", required=True, help="the node's AMQP URI")
    parser.add_argument("--stream-port", required=True)
    parser.add_argument("--http", required=True, help="host:port of the node")
    options = parser.parse_args()
    client = ["perf", "stream", f"--uri={options.uri}", f"--stream-ports={options.stream_port}"]
    results = [report("a stream client publishes and reads", run(options.broker, *client, f"--messages={MESSAGES}"))]
    deadline = time.monotonic() + TIMEOUT_S
    for name in ("global_messages_received_total", "global_messages_delivered_total", "message_size_bytes_count"):
        error = eventually(partial(check, options.http, f"rabbitmq_{name}"), deadline)
        results.append(report(f"rabbitmq_{name} has the label of the stream protocol", error))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
