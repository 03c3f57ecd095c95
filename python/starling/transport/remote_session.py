"""A session with one node on another machine: the choice of that node, and the heartbeats.

    the first node that responds ──> heartbeats ──one fails, or end()──> ended

Everything here blocks. It runs in a thread of its own, so that a handler that blocks the event
loop does not end the session. The token is sent only after the certificate was checked.
"""

from __future__ import annotations

import http.client
import math
import os
import socket
import ssl
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import closing, suppress
from dataclasses import replace
from typing import Any

from ..client.clock import since_boot
from ..errors import Error
from ..named_errors import DiskStalled, NodeUnreachable, NotReady, ServerUntrusted
from ..tracing import fresh_id
from . import forks
from .connection_string import AUTHORITY_PIN, ConnectionString, host_and_port, pin_of
from .proxies import is_proxy_failure, under_prefix
from .wire import HOST_HEADER, Reply, document_in, request_bytes

HEARTBEATS = 5  # in one term
QUICK = 1.0  # seconds that a node gets in the first round
# A request that stalls each node in turn would make a client move for ever. So the patience doubles
# with each session that times out, until one has had CALM heartbeats.
SLOWNESS_MAX = 8
CALM = 30
DRIFT = 0.0005  # the most by which two clocks differ in speed

# OpenSSL knows only the path of the distribution that built it. server/http/tls.cpp has this list.
AUTHORITY_BUNDLES = (
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
)

_BROKEN = (OSError, http.client.HTTPException)


class RemoteSession:
    """It leads to one numeric address, so all connections reach the same node."""

    def __init__(self, url: ConnectionString, address: str, family: int, peer: Any) -> None:
        self.address = address
        self.host = host_and_port(address)[0]
        self.family = family
        self.peer = peer
        self.context = _context_for(url)
        self._url = url
        server = address.partition("/")[0]
        self._prefix = address.removeprefix(server).encode()
        self._headers = (
            f"Host: {server}\r\nStarling-Session: {fresh_id()};term={url.term * 1000}\r\n"
        )
        self.node = ""
        self.endpoints: list[dict[str, Any]] = []
        self.has_ended = False
        self.slowness = 1  # multiplies the patience for a heartbeat
        self.next_slowness = 1  # of the session after this one
        self._pins = url.pins
        self._follows_key = False  # the pinned key is the node's own, and not that of a proxy
        self._awaiting_pin: list[Future[None]] = []
        self._term = url.term
        self._offset = -math.inf  # this machine's clock minus the node's, never too large
        self._sampled = since_boot()
        self._socket: ssl.SSLSocket | None = None
        self._lock = threading.Lock()  # end() must not shut down a descriptor that was reused

    def begin(self, patience: float, must_be_ready: bool) -> None:
        try:
            self._connect(patience)
            greeting = self._heartbeat("/v1/endpoints")
            if must_be_ready and not greeting["ready"]:
                raise NotReady("it has not joined its mesh")
        except BaseException:
            self.close()
            raise
        self.node, self.endpoints = greeting["node"], greeting["items"]
        self._follows_key = self._pins == (self._announced_pin(),)

    def _connect(self, patience: float) -> None:
        with forks.new_socket(self.family) as plain:
            plain.settimeout(patience)
            plain.connect(self.peer)
            self._socket = forks.guarded(
                lambda: self.context.wrap_socket(
                    plain, server_hostname=self.host, do_handshake_on_connect=False
                )
            )
        self._socket.do_handshake()
        self.check_certificate(self._socket.getpeercert(binary_form=True))

    def _announced_pin(self) -> str:
        return next((each["pin"] for each in self.endpoints if each["node"] == self.node), "none")

    def fetch_pin(self) -> Future[None]:
        """The future is done when the node has named its current key, or the session is over."""
        fetched: Future[None] = Future()
        fetched.set_running_or_notify_cancel()
        with self._lock:
            if self._follows_key and not self.has_ended:
                self._awaiting_pin.append(fetched)
            else:
                fetched.set_result(None)
        return fetched

    def _list_endpoints(self) -> None:
        """This connection was verified, so the node can name its next key over it."""
        with self._lock:
            awaiting, self._awaiting_pin = self._awaiting_pin, []
        try:
            self.endpoints = self._heartbeat("/v1/endpoints")["items"]
            if self._follows_key:
                self._pins = (self._announced_pin(),)
        finally:
            for each in awaiting:
                each.set_result(None)

    def check_certificate(self, certificate: bytes | None) -> None:
        """After the first connection, only that node's key is accepted."""
        if not self._pins:
            return
        pin = pin_of(certificate) if certificate else ""
        if pin not in self._pins:
            raise ServerUntrusted("its certificate matches no pin of the connection string")
        self._pins = (pin,)

    def token(self) -> str:
        """The token that the string's file holds now."""
        self._url = self._url.renewed(self.endpoints)
        return self._url.token

    def authorized(self, request: bytes, token: str) -> bytes:
        headers = f"{self._headers}Authorization: Bearer {token}\r\n"
        return under_prefix(self._prefix, request).replace(HOST_HEADER, headers.encode(), 1)

    def local_time(self, node_seconds: float) -> float:
        """Converts a time of the node's clock to one of since_boot() that is not later."""
        return node_seconds + self._offset

    def keep_alive(self, is_wanted: Callable[[], bool]) -> None:
        """Sends heartbeats until the session is over, and closes it."""
        beats = 0
        try:
            while self._rest() and is_wanted():
                beats += 1
                if beats == CALM:
                    self.slowness = 1
                try:
                    if beats % HEARTBEATS and not self._awaiting_pin:
                        self._heartbeat("/v1/endpoints?max=0")
                    else:
                        self._list_endpoints()
                except DiskStalled:
                    break
                except Error:
                    pass  # the node is alive; the client's own calls report the error
        except TimeoutError:
            self.next_slowness = min(2 * self.slowness, SLOWNESS_MAX)
        except _BROKEN:
            pass
        self.close()

    def get(self, path: str) -> Any:
        return document_in(self._ask(request_bytes("GET", path)))

    def ask_again(self, request: bytes, seconds: float) -> Reply | None:
        """Sends a request to this session's node in a new session. None: that node is not there."""
        again = RemoteSession(self._url, self.address, self.family, self.peer)
        with closing(again), suppress(Error, *_BROKEN):
            again.begin(min(patience_of(self._term), QUICK), must_be_ready=True)
            if again.node == self.node and again._socket is not None:
                again._socket.settimeout(seconds)
                return again._ask(request)
        return None

    def _ask(self, request: bytes) -> Reply:
        assert self._socket is not None
        self._socket.sendall(self.authorized(request, self.token()))
        with http.client.HTTPResponse(self._socket) as response:
            response.begin()
            reply = response.status, response.read()
        if is_proxy_failure(*reply):
            raise OSError("its proxy got no response from the node")
        return reply

    def end(self) -> None:
        """Makes keep_alive() return. Any thread may call it."""
        with self._lock, suppress(OSError):
            self.has_ended = True
            if self._socket is not None:
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        with self._lock:
            self.has_ended = True
            if self._socket is not None:
                self._socket.close()
            while self._awaiting_pin:
                self._awaiting_pin.pop().set_result(None)

    def _rest(self) -> bool:
        """Waits until the next heartbeat is due, and returns whether the session goes on.

        A proxy closes the connection after some number of requests, so it is replaced, unless the
        session may have expired at the node.
        """
        assert self._socket is not None
        pause = self._term / HEARTBEATS
        if self._stays_quiet(pause):
            return True
        with self._lock:
            if self.has_ended or since_boot() - self._sampled > self._term / 2:
                return False
            self._socket.close()
        self._connect(patience_of(self._term))
        return not self.has_ended and self._stays_quiet(pause)

    def _stays_quiet(self, seconds: float) -> bool:
        """The node sends nothing between two heartbeats, unless it closes the connection."""
        assert self._socket is not None
        self._socket.settimeout(seconds)
        try:
            self._socket.recv(1)
        except TimeoutError:
            self._socket.settimeout(patience_of(self._term) * self.slowness)
            return not self.has_ended
        return False

    def _heartbeat(self, path: str) -> dict[str, Any]:
        """The node reads its clock after this machine, so each sample is a lower bound."""
        sent = since_boot()
        document = self.get(path)
        if not isinstance(document, dict) or "boot_ms" not in document:
            raise OSError("it is not a Starling node")
        earlier = self._offset - (sent - self._sampled) * DRIFT
        self._offset, self._sampled = max(earlier, sent - (document["boot_ms"] + 1) / 1000), sent
        return document


def patience_of(term: float) -> float:
    """How long a node may take for a connection or a heartbeat."""
    return term / 4


def begin_session(url: ConnectionString, failed: str = "") -> RemoteSession:
    """Returns a session with the first node that responds. The address that `failed` comes last.

    The first round passes over nodes that are slow or still joining. After a failure, a wrong
    certificate counts as one more unreachable node: a new machine may have an old address.
    """
    causes: dict[str, Exception] = {}
    for is_quick in (True, False):
        patience = min(patience_of(url.term), QUICK if is_quick else math.inf)
        for address in sorted(url.addresses, key=lambda each: each == failed):
            try:
                return _begin_at(url, address, patience, is_quick)
            except (Error, UnicodeError, *_BROKEN) as cause:
                causes[address] = cause
    for each in causes.values():
        if isinstance(each, Error) and each.name.startswith("token_"):
            raise each
    listed = "; ".join(f"{address}: {_cause_text(each)}" for address, each in causes.items())
    untrusted = ServerUntrusted | ssl.SSLCertVerificationError
    if not failed and any(isinstance(each, untrusted) for each in causes.values()):
        raise ServerUntrusted(
            f"no node could be verified, so the token was not sent: {listed}",
            "compare the pins with starling endpoints, run on a node",
            code="E240",
        )
    raise NodeUnreachable(
        f"no node of the connection string is reachable: {listed}",
        "check the network, and that the nodes run with --api",
        code="E202",
    )


def _begin_at(url: ConnectionString, address: str, patience: float, quick: bool) -> RemoteSession:
    causes: list[Exception] = []
    for family, *_, peer in socket.getaddrinfo(*host_and_port(address), type=socket.SOCK_STREAM):
        session = RemoteSession(url, address, family, peer)
        try:
            session.begin(patience, must_be_ready=quick)
            return session
        except (Error, *_BROKEN) as cause:
            causes.append(cause)
    if AUTHORITY_PIN in url.pins and any(isinstance(each, ServerUntrusted) for each in causes):
        return _begin_at(replace(url, pins=()), address, patience, quick)
    raise max(causes, key=lambda each: isinstance(each, Error | ssl.SSLError))


def _cause_text(cause: Exception) -> str:
    if isinstance(cause, TimeoutError) and not isinstance(cause, Error):
        return "no response in time"
    return str(getattr(cause, "message", "") or getattr(cause, "strerror", "") or cause)


def _verifying_context() -> ssl.SSLContext:
    context = ssl.create_default_context()
    is_chosen = os.environ.get("SSL_CERT_FILE") or os.environ.get("SSL_CERT_DIR")
    # A Python from conda has a bundle of its own, which lacks what the administrator has added.
    loaded = os.path.realpath(ssl.get_default_verify_paths().openssl_cafile)
    if not is_chosen and not (loaded in AUTHORITY_BUNDLES and os.path.exists(loaded)):
        for bundle in AUTHORITY_BUNDLES:
            with suppress(OSError):
                context.load_verify_locations(bundle)
                break
    return context


def _context_for(url: ConnectionString) -> ssl.SSLContext:
    if not url.pins:
        return _verifying_context()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # check_certificate() compares the pin instead
    return context
