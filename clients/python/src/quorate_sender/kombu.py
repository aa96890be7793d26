"""A transport for kombu whose consumers get only verified messages, each with `sender`.

While a signing key cannot be fetched, a channel holds its messages in their order, and `drain_events` tries again once
a second. Rejecting them would count towards the queue's delivery limit, and would lose those of streams and of
consumers that do not acknowledge.
"""

import contextlib
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from amqp import spec
from kombu.transport import pyamqp

from . import ARGUMENTS, Delivery, KeysUnavailable, NotVerified, Sender, Verifier
from ._keys import LOG, PAUSE_S

# After this time a held message returns to its queue, if it can: well before the broker's consumer timeout, and so that
# another consumer may take it, or the broker sign it with a newer key.
HOLD_S = 30


@dataclass
class _Received:
    """A delivery that has not been verified yet."""

    message: Any
    queue: str
    callback: Callable[[Any], None]
    no_ack: bool
    received_at: float = field(default_factory=time.monotonic)

    @property
    def can_return(self) -> bool:
        """Whether the broker would deliver it again. A stream does not."""
        return not self.no_ack and "x-stream-offset" not in (self.message.headers or {})


class Message(pyamqp.Message):
    """A message with its verified sender; `None` when it was fetched, not consumed."""

    def __init__(self, msg: Any, **kwargs: Any) -> None:
        super().__init__(msg, **kwargs)
        self.sender: Sender | None = getattr(msg, "sender", None)


class Channel(pyamqp.Channel):
    """Asks for signatures, and checks them before kombu decodes or unpacks a body."""

    Message = Message

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self._held: deque[_Received] = deque()
        self._retry_at = 0.0
        super().__init__(*args, **kwargs)

    def dispatch_method(self, method_sig: Any, payload: Any, content: Any) -> Any:
        """Keeps the bytes of a body, which py-amqp replaces with their text."""
        if content is not None:
            content.raw_body = content.body or b""
        return super().dispatch_method(method_sig, payload, content)

    def basic_consume(self, queue: str = "", *, callback: Callable[[Any], None], **options: Any) -> Any:
        """Starts a consumer. A message that fails is logged and rejected, so a dead letter exchange gets it."""

        def receive(message: Any) -> None:
            self._held.append(_Received(message, queue, callback, bool(options.get("no_ack"))))
            if len(self._held) == 1:
                self._retry_at = 0.0
                self._release()

        options["arguments"] = {**(options.get("arguments") or {}), **ARGUMENTS}
        return super().basic_consume(queue, callback=receive, **options)

    def basic_recover(self, requeue: bool = False) -> Any:
        """Has all unacknowledged messages delivered again, the held ones too."""
        self._held = deque(held for held in self._held if not held.can_return)
        return super().basic_recover(requeue)

    def _do_revive(self) -> None:
        # The broker has closed the channel, so the delivery tags are void and the messages are back in their queues.
        self._held = deque(held for held in self._held if held.no_ack)
        super()._do_revive()

    def _release(self) -> bool:
        """Passes on or rejects the first held message, if an attempt is due and succeeds. Returns whether it did."""
        if not self._held or time.monotonic() < self._retry_at:
            return False
        first = self._held[0]
        try:
            first.message.sender = self._verify(first.message, first.queue)
        except KeysUnavailable as error:
            LOG.error("cannot verify a message of queue %r yet: %s", first.queue, error)
            self._retry_at = time.monotonic() + PAUSE_S
            # All return together, so that they keep their order.
            if time.monotonic() - first.received_at >= HOLD_S:
                self._return(lambda _: True)
            return False
        except NotVerified as error:
            LOG.error("refused a message of queue %r: %s", first.queue, error)
            self._held.popleft()
            if not first.no_ack:
                self.basic_reject(first.message.delivery_tag, requeue=False)
        else:
            self._held.popleft()
            first.callback(first.message)
        return True

    def _remove_tag(self, consumer_tag: str) -> Any:
        self._return(lambda held: held.message.delivery_info["consumer_tag"] == consumer_tag)
        return super()._remove_tag(consumer_tag)

    def _return(self, is_meant: Callable[[_Received], bool]) -> None:
        """Returns held messages to their queues with `basic.nack`, which does not count as a failed delivery."""
        before, self._held = self._held, deque()
        for held in before:
            if held.can_return and is_meant(held):
                self.send_method(spec.Basic.Nack, "Lbb", (held.message.delivery_tag, False, True))
            else:
                self._held.append(held)

    def _verify(self, message: Any, queue: str) -> Sender:
        verifier: Verifier = self.connection.client.transport_options["verifier"]
        info, headers = message.delivery_info, message.headers or {}
        delivery = Delivery(info["exchange"], info["routing_key"], message.properties, headers, message.raw_body)
        return verifier.verify(delivery, vhost=self.connection.virtual_host, queue=queue or None)


class Connection(pyamqp.Connection):
    """A connection with such channels."""

    Channel = Channel

    def drain_events(self, timeout: float | None = None) -> None:
        """Waits for one event, which may be that a held message can be verified."""
        while _holding(self):
            if self._release():
                return
            if timeout is not None and timeout <= PAUSE_S:
                break
            with contextlib.suppress(TimeoutError):
                super().drain_events(PAUSE_S)
                return
            timeout = None if timeout is None else timeout - PAUSE_S
        super().drain_events(timeout)

    def _release(self) -> bool:
        return any(channel._release() for channel in _holding(self))


def _holding(connection: Connection) -> list[Channel]:
    """Returns the open channels that hold messages."""
    channels = (connection.channels or {}).values()
    return [channel for channel in channels if isinstance(channel, Channel) and channel._held and channel.is_open]


class Transport(pyamqp.Transport):
    """Needs a `Verifier` as `transport_options["verifier"]`."""

    Connection = Connection

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        """Also retries held messages on a timer, since an event loop drains events only when the socket is readable."""
        super().register_with_event_loop(connection, loop)

        def retry() -> None:
            if connection.channels is None:
                timer.cancel()
            while connection._release():
                pass

        timer = loop.call_repeatedly(PAUSE_S, retry)
