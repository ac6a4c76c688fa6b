"""A TCP proxy on loopback that behaves like a distant, narrow or broken network."""

import asyncio
import threading


class SlowLink:
    """Forwards `address` to a server until the process ends. While `drops_responses` is set, only requests get through."""

    def __init__(self, server, round_trip=0.0, bits_per_second=float("inf")):
        self._server, self._delay, self._rate = server, round_trip / 2, bits_per_second / 8
        self.drops_responses = False
        self._loop = asyncio.new_event_loop()
        listener = self._loop.run_until_complete(asyncio.start_server(self._accepted, "127.0.0.1", 0))
        self.address = f"127.0.0.1:{listener.sockets[0].getsockname()[1]}"
        self._tasks = []  # the loop has only weak references
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    async def _accepted(self, reader, writer):
        self._tasks.append(asyncio.current_task())
        await asyncio.sleep(2 * self._delay)  # the handshake of TCP
        try:
            behind = await asyncio.open_connection(self._server.host, self._server.port)
        except OSError:
            return writer.close()
        await asyncio.gather(self._pass(reader, behind[1], False), self._pass(behind[0], writer, True), return_exceptions=True)

    async def _pass(self, reader, writer, is_response):
        free = 0.0
        try:
            while data := await reader.read(1 << 14):
                free = max(free, self._loop.time()) + len(data) / self._rate
                await asyncio.sleep(free - self._loop.time())
                if not (is_response and self.drops_responses):
                    self._loop.call_later(self._delay, lambda data=data: writer.is_closing() or writer.write(data))
        finally:
            self._loop.call_later(self._delay, writer.close)
