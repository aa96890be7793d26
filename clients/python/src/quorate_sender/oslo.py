"""The driver of oslo.messaging for `quorate://`: the RabbitMQ driver, with every incoming message verified."""

import contextvars
import dataclasses
import functools
import ssl
from collections.abc import Callable
from typing import Any

import kombu.transport
import oslo_messaging
from oslo_messaging._drivers import amqp, common, impl_rabbit

from . import Sender, Verifier

CONTEXT_KEY = "quorate_sender"
"""The key of the sender in the context of a request or notification. A publisher's own value is replaced."""

_current: contextvars.ContextVar[Sender] = contextvars.ContextVar(CONTEXT_KEY)

kombu.transport.TRANSPORT_ALIASES["quorate"] = "quorate_sender.kombu:Transport"


def current_sender() -> Sender:
    """Returns the sender of the request or notification that the calling endpoint works on.

    Raises `LookupError` anywhere else, and when the message did not come through this driver.
    """
    return _current.get()


class Driver(impl_rabbit.RabbitDriver):
    """Takes `sender_keys`, `sender_allow` and `deduplicate` in the query of the URL."""

    def __init__(self, conf: Any, url: Any, **kwargs: Any) -> None:
        query = dict(url.query)
        keys, allow = query.pop("sender_keys", None), query.pop("sender_allow", None)
        deduplicate = query.pop("deduplicate", "false").lower()
        if deduplicate not in ("true", "false"):
            raise ValueError(f"deduplicate in the transport URL must be true or false, not {deduplicate!r}")
        url = oslo_messaging.TransportURL(conf, url.transport, url.virtual_host, url.hosts, query)
        super().__init__(conf, url, **kwargs)
        options = self.conf.oslo_messaging_rabbit
        tls = ssl.create_default_context(cafile=options.ssl_ca_file or None)
        if options.ssl_cert_file:
            tls.load_cert_chain(options.ssl_cert_file, options.ssl_key_file or None)
        sources = keys.split(",") if keys else _sources([host.hostname for host in url.hosts], options.ssl)
        verifier = Verifier(*sources, ca=tls, allow=allow.split(",") if allow else None)
        connection = _DeduplicatingConnection if deduplicate == "true" else _Connection
        self._connection_pool.connection_cls = functools.partial(connection, verifier)

    def listen(self, *args: Any, **kwargs: Any) -> Any:
        """Listens for requests."""
        return _with_current_sender(super().listen(*args, **kwargs))

    def listen_for_notifications(self, *args: Any, **kwargs: Any) -> Any:
        """Listens for notifications."""
        return _with_current_sender(super().listen_for_notifications(*args, **kwargs))


class _Connection(impl_rabbit.Connection):
    def __init__(self, verifier: Verifier, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.connection.transport_options["verifier"] = verifier

    def declare_consumer(self, consumer: Any) -> Any:
        deliver = consumer.callback

        def with_sender(message: Any) -> None:
            message[f"_context_{CONTEXT_KEY}"] = dataclasses.asdict(message._raw_message.sender)
            deliver(message)

        consumer.callback = with_sender
        return super().declare_consumer(consumer)


class _DeduplicatingConnection(_Connection):
    def _set_current_channel(self, new_channel: Any) -> None:
        super()._set_current_channel(new_channel)
        if new_channel is not None:
            self._producer.publish = functools.partial(_publish_with_key, self._producer)


def _publish_with_key(producer: Any, body: Any, **options: Any) -> Any:
    """Copies the id that all attempts to send a message share into the header that queues deduplicate by."""
    if key := common.deserialize_msg(body).get(amqp.UNIQUE_ID):
        options["headers"] = {**(options.get("headers") or {}), "x-deduplication-header": key}
    return type(producer).publish(producer, body, **options)


def _with_current_sender(listener: Any) -> Any:
    """Wraps the one server that starts this listener. Serializers of services drop context that they do not know."""
    start = listener.start

    def start_for(on_incoming: Any) -> None:
        server = getattr(on_incoming, "__self__", None)
        if isinstance(server, oslo_messaging.MessageHandlingServer):
            server._process_incoming = functools.partial(_process, type(server)._process_incoming, server)
        start(on_incoming)

    listener.start = start_for
    return listener


def _process(process: Callable[[Any, list[Any]], None], server: Any, incoming: list[Any]) -> None:
    context = contextvars.copy_context()
    if len(incoming) == 1:
        context.run(_current.set, Sender(**incoming[0].ctxt[CONTEXT_KEY]))
    context.run(process, server, incoming)


def _sources(hosts: list[str], has_tls: bool) -> list[str]:
    scheme, port = ("https", 15671) if has_tls else ("http", 15672)
    hosts = [f"[{host}]" if ":" in host else host for host in hosts or ["localhost"]]
    return [f"{scheme}://{host}:{port}/.well-known/jwks.json" for host in hosts]
