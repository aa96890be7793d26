"""Blocking calls of a client of the stream protocol."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Any

import rstream

from harness import HOST, TIMEOUT_S


class Stream:
    def __init__(self, port: int, vhost: str, name: str) -> None:
        self.name = name
        self.login: dict[str, Any] = {"host": HOST, "port": port, "vhost": vhost}
        self.login |= {"username": "guest", "password": "guest"}

    def publish(self, bodies: list[bytes], compression: Any = None, filter_value: str = "") -> None:
        """Publishes plain bytes, as one sub-entry if there is a compression, and waits for the confirms."""

        async def extract(_: object) -> str:
            return filter_value

        async def run() -> None:
            confirms: asyncio.Queue[Any] = asyncio.Queue()
            async with rstream.Producer(**self.login, filter_value_extractor=extract if filter_value else None) as out:
                if compression is None:
                    await out.send_batch(self.name, bodies, on_publish_confirm=confirms.put)
                else:
                    await out.send_sub_entry(self.name, bodies, compression, on_publish_confirm=confirms.put)
                for _ in range(len(bodies) if compression is None else 1):
                    assert (await confirms.get()).is_confirmed

        asyncio.run(asyncio.wait_for(run(), TIMEOUT_S))

    def read(self, last: bytes, filter_value: str = "") -> dict[int, bytes]:
        """Returns the messages up to `last` by their offsets. Only the broker applies the filter."""
        messages: dict[int, bytes] = {}

        async def run() -> None:
            done = asyncio.Event()

            async def take(body: bytes, context: Any) -> None:
                if not done.is_set():
                    messages[context.offset] = body
                if body == last:
                    done.set()

            wanted = rstream.FilterConfiguration([filter_value], lambda _: True) if filter_value else None
            async with self._consumer() as consumer:
                await consumer.subscribe(self.name, take, filter_input=wanted)
                await done.wait()

        asyncio.run(asyncio.wait_for(run(), TIMEOUT_S))
        return messages

    def store_offset(self, name: str, offset: int) -> None:
        async def run() -> None:
            async with self._consumer() as consumer:
                await consumer.store_offset(self.name, name, offset)

        asyncio.run(run())

    def stored_offset(self, name: str) -> int | None:
        async def run() -> int | None:
            async with self._consumer() as consumer:
                with contextlib.suppress(rstream.OffsetNotFound):
                    return int(await consumer.query_offset(self.name, name))
                return None

        return asyncio.run(run())

    @contextlib.asynccontextmanager
    async def _consumer(self) -> AsyncIterator[Any]:
        async with rstream.Consumer(**self.login) as consumer:
            yield consumer
