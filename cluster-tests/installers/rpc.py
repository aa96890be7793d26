"""Serves and makes one RPC call, and one fanout cast, with the settings of a service: `rpc.py FILE`."""

import queue
import sys

import oslo_messaging
from oslo_config import cfg

TIMEOUT_S = 30


class Endpoint:
    def __init__(self) -> None:
        self.casts: queue.Queue[str] = queue.Queue()

    def double(self, context: object, number: int) -> int:
        return 2 * number

    def note(self, context: object, text: str) -> None:
        self.casts.put(text)


cfg.CONF(["--config-file", sys.argv[1]])
transport, endpoint = oslo_messaging.get_rpc_transport(cfg.CONF), Endpoint()
target = oslo_messaging.Target(topic="compute", server="host1")
server = oslo_messaging.get_rpc_server(transport, target, [endpoint])
server.start()
try:
    client = oslo_messaging.get_rpc_client(transport, oslo_messaging.Target(topic="compute"), timeout=TIMEOUT_S)
    assert client.call({}, "double", number=21) == 42
    client.prepare(fanout=True).cast({}, "note", text="to all")
    assert endpoint.casts.get(timeout=TIMEOUT_S) == "to all"
finally:
    server.stop()
    server.wait()
