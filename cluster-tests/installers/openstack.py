"""What kolla-ansible and openstack-helm make of our settings, by their rules of August 2026."""

import base64
import configparser
import json
import ssl
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus
from urllib.request import Request, urlopen

import yaml

from hosts import Host, run

CA = "certs/ca.pem"
# The DNS name of the Service `quorate` is below this one.
DOMAIN = "openstack.svc.cluster.local"


def call(url: str, options: dict[str, Any]) -> None:
    """Makes an RPC call. The CA is in another place than in the tools' containers."""
    settings = configparser.ConfigParser(interpolation=None, default_section="none")
    settings["DEFAULT"] = {"transport_url": url}
    settings["oslo_concurrency"] = {"lock_path": "."}
    settings["oslo_messaging_rabbit"] = options | {"ssl_ca_file": CA}
    with open("service.conf", "w") as file:
        settings.write(file)
    # With a wrong address or login, oslo.messaging retries for ever.
    run("timeout", "90", "python3", "-B", Path(__file__).with_name("rpc.py"), "service.conf")


def call_as_kolla(variables: dict[str, Any], groups: dict[str, list[Host]], purpose: str, cell: str) -> None:
    """`purpose` is `rpc` or `notify`. A named cell of Nova has its own virtual host."""
    login, port = f"{variables['rabbitmq_user']}:{variables['rabbitmq_password']}", variables[f"om_{purpose}_port"]
    nodes = ",".join(f"{login}@{host.address}:{port}" for host in groups[variables[f"om_{purpose}_group"]])
    flags = ["use_queue_manager", "rabbit_quorum_queue", "rabbit_transient_quorum_queue", "rabbit_stream_fanout"]
    options = dict.fromkeys(flags, True) | {"rabbit_qos_prefetch_count": 50, "ssl": variables["om_enable_rabbitmq_tls"]}
    call(f"rabbit://{nodes}/{f'nova_{cell}' if cell else '/'}", options)


def resolve_service(manifest: Path) -> None:
    """Does what Kubernetes' DNS does for a headless Service, with a private /etc/hosts."""
    service, endpoints = yaml.safe_load_all(manifest.read_text())
    assert service["spec"]["clusterIP"] == "None" and service["metadata"] == endpoints["metadata"]
    name = f"{service['metadata']['name']}.{DOMAIN}"
    addresses = endpoints["subsets"][0]["addresses"]
    Path("hosts").write_text("".join(f"{one['ip']} {one['hostname']}.{name} {name}\n" for one in addresses))
    run("mount", "--bind", "hosts", "/etc/hosts")


def call_as_chart(values: dict[str, Any], chart: str) -> None:
    """Sends the requests of the chart's job rabbit-init, and then makes a call as its service."""
    endpoint = values["endpoints"]["oslo_messaging"]
    service, pods = f"{endpoint['hosts']['default']}.{DOMAIN}", endpoint["statefulset"]
    admin, user = endpoint["auth"]["admin"], endpoint["auth"][chart]
    scheme = "https" if values["tls"]["oslo_messaging"] else "http"
    basic = base64.b64encode(f"{admin['username']}:{admin['password']}".encode()).decode()
    headers = {"Authorization": f"Basic {basic}", "Content-Type": "application/json"}
    policy = {"vhost": chart, "name": f"ha_ttl_{chart}", "pattern": r"^(?!(amq\.|reply_)).*", "apply-to": "all"}
    for path, body in {
        f"users/{user['username']}": {"password": user["password"], "tags": "user"},
        f"vhosts/{chart}": {},
        f"permissions/{chart}/{user['username']}": dict.fromkeys(["configure", "write", "read"], ".*"),
        "definitions": {"policies": [policy | {"definition": {"message-ttl": 70000}, "priority": 0}]},
    }.items():
        url = f"{scheme}://{service}:{endpoint['port'][scheme]['default']}/api/{path}"
        request = Request(url, json.dumps(body).encode(), headers, method="POST" if path == "definitions" else "PUT")
        urlopen(request, timeout=30, context=ssl.create_default_context(cafile=CA)).close()
    login, port = f"{user['username']}:{quote_plus(user['password'])}", endpoint["port"]["amqp"]["default"]
    nodes = ",".join(f"{login}@{pods['name']}-{number}.{service}:{port}" for number in range(pods["replicas"]))
    call(f"rabbit://{nodes}/{chart}", values["conf"][chart]["oslo_messaging_rabbit"])
