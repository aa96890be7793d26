"""A TCP proxy that stands for the network between two clusters, or for a load balancer."""

import asyncio
import contextlib
import threading

from harness import HOST, free_port

LOOP = asyncio.new_event_loop()
threading.Thread(target=LOOP.run_forever, daemon=True).start()


class Proxy:
    """Forwards connections to a port."""

    def __init__(self, target: int) -> None:
        self.port = free_port()
        self._target = target
        self._is_cut = False
        self._writers: set[asyncio.StreamWriter] = set()
        self._server = asyncio.run_coroutine_threadsafe(
            asyncio.start_server(self._serve, HOST, self.port, backlog=4096), LOOP
        ).result()

    def cut(self) -> None:
        """Drops all data from now on, and closes nothing."""
        self._is_cut = True

    def refuse(self) -> None:
        """Refuses new connections from now on, and keeps the open ones."""

        async def close() -> None:
            self._server.close()

        asyncio.run_coroutine_threadsafe(close(), LOOP).result()

    def reset(self, target: int | None = None) -> None:
        """Breaks all connections, and forwards new ones, to another port if one is given."""

        async def abort() -> None:
            for writer in self._writers:
                writer.transport.abort()
            self._target, self._is_cut = target or self._target, False

        asyncio.run_coroutine_threadsafe(abort(), LOOP).result()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.add(writer)
        with contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection(HOST, self._target)
            await asyncio.gather(self._copy(reader, far_writer), self._copy(far_reader, writer))
        writer.close()
        self._writers.discard(writer)

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while data := await reader.read(65536):
                if not self._is_cut:
                    writer.write(data)
                    await writer.drain()
        writer.close()
