"""A transport for kombu whose consumers get only verified messages, each with `sender`."""

from collections.abc import Callable
from typing import Any

from kombu.transport import pyamqp

from . import ARGUMENTS, Delivery, KeysUnavailable, NotVerified, Sender, Verifier
from ._keys import LOG


class Message(pyamqp.Message):
    """A message with its verified sender; `None` when it was fetched, not consumed."""

    def __init__(self, msg: Any, **kwargs: Any) -> None:
        super().__init__(msg, **kwargs)
        self.sender: Sender | None = getattr(msg, "sender", None)


class Channel(pyamqp.Channel):
    """Asks for signatures, and checks them before kombu decodes or unpacks a body."""

    Message = Message

    def dispatch_method(self, method_sig: Any, payload: Any, content: Any) -> Any:
        """Keeps the bytes of a body, which py-amqp replaces with their text."""
        if content is not None:
            content.raw_body = content.body or b""
        return super().dispatch_method(method_sig, payload, content)

    def basic_consume(self, queue: str = "", *, callback: Callable[[Any], None], **options: Any) -> Any:
        """Starts a consumer. A message that fails is logged and rejected, so a dead letter exchange gets it."""

        def verified(message: Any) -> None:
            try:
                message.sender = self._verify(message, queue)
            except (NotVerified, KeysUnavailable) as error:
                LOG.error("refused a message of queue %r: %s", queue, error)
                if not options.get("no_ack"):
                    self.basic_reject(message.delivery_tag, requeue=isinstance(error, KeysUnavailable))
            else:
                callback(message)

        options["arguments"] = {**(options.get("arguments") or {}), **ARGUMENTS}
        return super().basic_consume(queue, callback=verified, **options)

    def _verify(self, message: Any, queue: str) -> Sender:
        verifier: Verifier = self.connection.client.transport_options["verifier"]
        info, headers = message.delivery_info, message.headers or {}
        delivery = Delivery(info["exchange"], info["routing_key"], message.properties, headers, message.raw_body)
        return verifier.verify(delivery, vhost=self.connection.virtual_host, queue=queue or None)


class Connection(pyamqp.Connection):
    """A connection with such channels."""

    Channel = Channel


class Transport(pyamqp.Transport):
    """Needs a `Verifier` as `transport_options["verifier"]`."""

    Connection = Connection
