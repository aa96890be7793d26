"""The requests of Terraform's RabbitMQ provider (cyrilgdn/rabbitmq), and its rules for when a resource has changed."""

import base64
import contextlib
import http.client
import json
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, unquote

from brokers import Broker
from harness import HOST, TIMEOUT_S


@dataclass
class Resource:
    """An object that is written with PUT. The provider compares what it reads with what it wrote."""

    path: str
    body: dict[str, Any]

    def create(self, broker: Broker) -> None:
        broker.api("PUT", self.path, self.body)

    def read(self, broker: Broker) -> Any:
        """Returns None if the object is gone. Any status but 200 and 404 ends the run."""
        status, found = broker.request("GET", self.path)
        assert status in (200, 404), f"{self.path}: {status} {found}"
        if status == 404:
            return None
        return found[0] if isinstance(found, list) else found

    def delete(self, broker: Broker) -> None:
        assert broker.request("DELETE", self.path)[0] in (204, 404), self.path

    def differs_from(self, found: dict[str, Any]) -> bool:
        return any(found.get(name) != value for name, value in self.body.items() if name != "password")


class Limit(Resource):
    """A limit of a virtual host, which is read from the list of its limits."""

    def read(self, broker: Broker) -> Any:
        path, name = self.path.rsplit("/", 1)
        status, found = broker.request("GET", path)
        return {"value": found[0]["value"].get(name)} if status == 200 and found else None


class Binding(Resource):
    """The provider finds a binding by its key in the list between its ends. For that list, even 404 ends the run."""

    key: str | None = None

    def create(self, broker: Broker) -> None:
        with contextlib.closing(http.client.HTTPConnection(HOST, broker.http, timeout=TIMEOUT_S)) as connection:
            headers = {"Authorization": b"Basic " + base64.b64encode(b"guest:guest")}
            connection.request("POST", f"/api/{self.path}", json.dumps(self.body), headers)
            response = connection.getresponse()
            assert response.status == 201, self.path
            self.key = unquote(response.headers["Location"].rsplit("/", 1)[1])

    def read(self, broker: Broker) -> Any:
        return next((one for one in broker.api("GET", self.path) if one["properties_key"] == self.key), None)

    def delete(self, broker: Broker) -> None:
        broker.api("DELETE", f"{self.path}/{quote(self.key or '', safe='')}")


def apply(broker: Broker, resources: list[Resource]) -> list[str]:
    """Reads all resources, then creates the missing ones and replaces the changed ones. Returns their paths."""
    states = [resource.read(broker) for resource in resources]
    changed = []
    for resource, found in zip(resources, states, strict=True):
        if found is not None:
            if not resource.differs_from(found):
                continue
            resource.delete(broker)
        resource.create(broker)
        changed.append(resource.path)
    return changed


def destroy(broker: Broker, resources: list[Resource]) -> None:
    existing = [resource for resource in resources if resource.read(broker) is not None]
    for resource in reversed(existing):
        resource.delete(broker)
