"""A gRPC server whose HTTP/2 frames a test chooses. The library h2 reads those of the client, and enforces RFC 9113.

It presents itself as a cluster of one server. CheckAccess answers with the request's `object` as its rule.
"""

import collections
import contextlib
import socket
import socketserver
import ssl
import struct
import threading

import h2.config
import h2.connection
import h2.events
import h2.exceptions
import h2.settings

from harness.clients.stubs import log_pb2 as pb

DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PUSH_PROMISE, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)
END_STREAM, ACK, END_HEADERS, PADDED, HAS_PRIORITY = 0x1, 0x1, 0x4, 0x8, 0x20
RESPONSE = [(":status", "200"), ("content-type", "application/grpc")]
OK = [("grpc-status", "0")]


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def frames_in(data):
    """The kind, flags, stream and payload of each frame."""
    while data:
        end = 9 + int.from_bytes(data[:3], "big")
        yield *struct.unpack(">BBI", data[3:9]), data[9:end]
        data = data[end:]


def goaway(last_stream, code=0):
    return frame(GOAWAY, 0, 0, struct.pack(">II", last_stream, code))


def framed(message):
    """A message as gRPC sends it."""
    content = message.SerializeToString()
    return struct.pack(">BI", 0, len(content)) + content


class ScriptedServer(socketserver.ThreadingTCPServer):
    """Use it with `with`, which fails at its end if the client has broken the protocol or a script has failed.

    `scripts` has functions of a `Call`, which answer the next calls other than GetServers. `settings`: those of each connection.
    `rewrite` gets each frame that h2 sends, and returns the bytes to send instead.
    """

    def __init__(self, workspace, settings=None, rewrite=frame):
        super().__init__(("127.0.0.1", 0), _Connection)
        self.workspace, self.address = workspace, f"127.0.0.1:{self.server_address[1]}"
        self.settings, self.rewrite = settings or {}, rewrite
        self.scripts = collections.deque()
        self.calls, self.connections, self.faults = [], [], []
        own = workspace.certificate("node1")
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(own.certificate, own.key)
        self.tls.set_alpn_protocols(["h2"])

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        for connection in self.connections:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection.socket, socket.SHUT_RDWR)
        self.server_close()
        if self.faults:
            raise self.faults[0]


class Call:
    """A request that has arrived whole."""

    def __init__(self, connection, stream, headers):
        self.connection, self.stream, self.headers = connection, stream, dict(headers)
        self.method, self.body = self.headers[":path"].rpartition("/")[2], bytearray()

    def begin(self, headers=RESPONSE):
        self.connection.h2.send_headers(self.stream, headers)
        self.connection.flush()

    def send(self, data, piece=1 << 14, padding=None):
        """Sends DATA frames as the client's windows allow."""
        connection, overhead = self.connection, 0 if padding is None else padding + 1
        for start in range(0, len(data), piece):
            rest = data[start:start + piece]
            while rest:
                connection.wait(lambda: connection.h2.local_flow_control_window(self.stream) > overhead)
                size = connection.h2.local_flow_control_window(self.stream) - overhead
                connection.h2.send_data(self.stream, rest[:size], pad_length=padding)
                rest = rest[size:]
        connection.flush()

    def end(self, trailers=OK):
        self.connection.h2.send_headers(self.stream, trailers, end_stream=True)
        self.connection.flush()

    def reset(self, code):
        self.connection.h2.reset_stream(self.stream, code)
        self.connection.flush()

    def response(self):
        if self.method == "CheckAccess":
            request = pb.CheckAccessRequest.FromString(bytes(self.body[5:]))
            return framed(pb.CheckAccessResponse(allowed=True, rule=request.object))
        only = pb.Server(id="scripted", rpc_addr=self.connection.server.address, is_leader=True)
        return framed(pb.GetServersResponse(servers=[only], cluster_id="scripted", leader_id=only.id, term=1, feature_level=11))

    def answer(self):
        self.begin()
        self.send(self.response())
        self.end()


class _Connection(socketserver.BaseRequestHandler):
    def setup(self):
        self.h2 = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False, header_encoding="utf-8"))
        self.h2.decoder.max_header_list_size = 1 << 20
        self.events = []  # all that h2 has reported
        self.is_closed = False
        self._arriving, self._whole = {}, collections.deque()

    def handle(self):
        try:
            self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.server.tls.wrap_socket(self.request, server_side=True) as self.socket:
                self.server.connections.append(self)
                self._serve()
        except OSError:
            pass
        except Exception as error:
            self.server.faults.append(error)
        self.is_closed = True

    def _serve(self):
        self.h2.initiate_connection()
        if self.server.settings:
            # In force only when the client has acknowledged them.
            self.h2.update_settings(self.server.settings)
        while True:
            call = self.next_call()
            if call.method != "GetServers":
                self.server.calls.append(call)
            is_scripted = call.method != "GetServers" and self.server.scripts
            with contextlib.suppress(h2.exceptions.StreamClosedError):  # the client has cancelled it
                (self.server.scripts.popleft() if is_scripted else Call.answer)(call)

    def next_call(self):
        self.wait(lambda: self._whole)
        return self._whole.popleft()

    def wait(self, holds):
        """Reads from the client until `holds()`."""
        while not holds():
            self.flush()
            if not (data := self.socket.recv(1 << 16)):
                raise ConnectionResetError
            for event in self.h2.receive_data(data):
                self._take(event)

    def seen(self, kind):
        return [event for event in self.events if isinstance(event, kind)]

    def _take(self, event):
        self.events.append(event)
        if isinstance(event, h2.events.RequestReceived):
            self._arriving[event.stream_id] = Call(self, event.stream_id, event.headers)
        elif isinstance(event, h2.events.DataReceived):
            self._arriving[event.stream_id].body += event.data
            self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        elif isinstance(event, h2.events.StreamEnded):
            self._whole.append(self._arriving.pop(event.stream_id))
        elif isinstance(event, h2.events.ConnectionTerminated):
            raise ConnectionResetError

    def flush(self):
        if data := b"".join(self.server.rewrite(*each) for each in frames_in(self.h2.data_to_send())):
            self.socket.sendall(data)

    def write(self, data):
        """Sends bytes of which h2 knows nothing."""
        self.flush()
        self.socket.sendall(data)
