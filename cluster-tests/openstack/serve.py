"""Serves the WSGI application of a module at a port of loopback: `serve.py MODULE PORT`.

As a module it stands in for Glance, with one image, and for Neutron, without networks. Nova needs both to answer.
"""

import importlib
import json
import sys
from wsgiref.types import StartResponse, WSGIEnvironment

IMAGE = "0c1f6d3e-52a1-4f4e-9a57-0d6c1b1e8a11"
FIELDS = {"id": IMAGE, "name": "fake", "status": "active", "size": 1, "min_ram": 0, "min_disk": 0, "tags": []}
FIELDS |= {"disk_format": "raw", "container_format": "bare", "visibility": "public"}
DOCUMENTS = {IMAGE: FIELDS, "image": {"name": "image", "properties": {name: {} for name in FIELDS}}}


def application(environ: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
    name = environ["PATH_INFO"].rpartition("/")[2]
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(DOCUMENTS.get(name, {name.replace("-", "_"): []})).encode()]


if __name__ == "__main__":
    port, module = sys.argv.pop(), importlib.import_module(sys.argv.pop())
    importlib.import_module("waitress").serve(module.application, listen=f"127.0.0.1:{port}")
