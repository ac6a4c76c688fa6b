"""TCP proxies on loopback. A proxy accepts every connection, and closes it if the server behind it cannot be reached."""

import asyncio
import threading


class Proxies:
    """One proxy for each target (host, port). They listen at `addresses`, and run until the process ends."""

    def __init__(self, targets):
        self._open, self._silent = set(), set()
        self.delay = 0  # seconds that answers take; it may only grow
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        ports = [asyncio.run_coroutine_threadsafe(self._listen(*target), self._loop).result(60) for target in targets]
        self.addresses = [f"127.0.0.1:{port}" for port in ports]
        self.refused = 0  # connections that were closed because their server was down

    def silence(self):
        """Stops forwarding on all open connections without closing them. Returns their number. New connections work."""
        count = len(self._open)
        self._silent |= self._open
        return count

    async def _listen(self, host, port):
        async def accepted(reader, writer):
            connection = object()
            try:
                behind = await asyncio.open_connection(host, port)
            except OSError:
                self.refused += 1
                writer.close()
                return
            self._open.add(connection)
            await asyncio.gather(self._pass(connection, reader, behind[1]), self._pass(connection, behind[0], writer, True))
            self._open.discard(connection)
        server = await asyncio.start_server(accepted, "127.0.0.1", 0)
        return server.sockets[0].getsockname()[1]

    async def _pass(self, connection, reader, writer, answers=False):
        try:
            while data := await reader.read(1 << 16):
                if connection in self._silent:
                    continue
                if answers and self.delay:
                    self._loop.call_later(self.delay, writer.write, data)
                    continue
                writer.write(data)
                await writer.drain()
        except OSError:
            pass
        writer.close()
