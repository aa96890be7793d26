"""Steps that the tests of all back ends take."""

import base64
import hashlib
import ssl

import pytest
from pika import exceptions

from .cluster import take, until


def round_trip(channel, queue="work"):
    """Sends a message to itself, and returns the user and the way of login that it arrives with."""
    queue = channel.queue_declare(queue, durable=True).method.queue
    channel.basic_publish("", queue, b"")
    headers = take(channel, queue)[0][1].headers
    return headers["x-sender"], headers["x-sender-auth"]


def try_login(cluster, *login, **more):
    """Returns a channel, or None when the login is refused."""
    try:
        return cluster.channel(*login, **more)
    except exceptions.ProbableAuthenticationError:
        return None


def refused(text):
    return pytest.raises(exceptions.ChannelClosedByBroker, match=f"403.*{text}")


def clear_refusal(channel):
    """pika raises a channel's refusal once more, when its connection next waits for events."""
    with refused(""):
        channel.connection.process_data_events()


def await_revocation(channel):
    with pytest.raises(exceptions.ConnectionClosedByBroker, match="320.*is revoked"):
        until(channel.connection.process_data_events)


def await_expiry(channel):
    """Its consumer is cancelled, and a route that it has used before is refused."""
    round_trip(channel)
    cancelled = []
    channel.add_on_cancel_callback(cancelled.append)
    channel.basic_consume("work", print)
    until(lambda: channel.connection.process_data_events() or cancelled)
    with refused("the token has expired"):
        channel.basic_publish("", "work", b"")
    clear_refusal(channel)


def thumbprint(file):
    digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert(file.read_text())).digest()
    return base64.urlsafe_b64encode(digest).decode().rstrip("=")
