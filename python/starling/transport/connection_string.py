"""The connection string of a mesh on other machines.

    starling://TOKEN@HOST:PORT,HOST:PORT?pin=PIN,PIN&term=10

An address of a reverse proxy may end with a path prefix: HOST:PORT/PATH.

No error contains any part of the string, because a malformed one may have the token anywhere.
"""

from __future__ import annotations

import base64
import hashlib
import os
import re
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from ..errors import Invalid

SCHEME = "starling://"
TERM = 10  # seconds of silence that end a session
TERM_MAX = 120
# With this among its pins, a client also accepts what it would accept without pins.
AUTHORITY_PIN = "or-any-certificate-from-a-trusted-authority"

_ADDRESS = re.compile(r"([\w.-]+|\[[0-9A-Za-z:.]+\]):(\d{1,5})(/[\w./~-]*)?", re.ASCII).fullmatch
_PIN = re.compile(r"[\w-]{43}", re.ASCII).fullmatch
_TOKEN = re.compile(r"[\w.~-]+", re.ASCII).fullmatch


@dataclass(frozen=True)
class ConnectionString:
    token: str = field(repr=False)
    addresses: tuple[str, ...]
    pins: tuple[str, ...] = ()  # none: certificates are verified as a browser does
    term: int = TERM
    file: UrlFile | None = field(default=None, repr=False, compare=False)  # where it is renewed
    text: str = field(default="", repr=False, compare=False)  # as it was parsed

    @classmethod
    def parse(cls, text: str) -> ConnectionString:
        if not text.startswith(SCHEME):
            raise _invalid("it does not begin with starling://")
        token, found, rest = text.rstrip().removeprefix(SCHEME).partition("@")
        if not found or not _TOKEN(token):
            raise _invalid("expected a token and @ after starling://")
        listed, _, query = rest.partition("?")
        addresses = tuple(dict.fromkeys(each.rstrip("/") for each in listed.split(",")))
        if not all(map(_is_address, addresses)):
            raise _invalid("an address is not HOST:PORT or HOST:PORT/PATH")
        pins: list[str] = []
        term = TERM
        for name, _, value in (each.partition("=") for each in query.split("&") if each):
            if name == "pin":
                pins += value.split(",")
            elif name == "term":
                term = int(value) if re.fullmatch(r"[0-9]{1,3}", value) else 0
            else:
                raise _invalid("it has a parameter other than pin and term")
        if not all(map(_PIN, pins)):
            raise _invalid("a pin must have 43 letters, digits, - or _")
        if not 1 <= term <= TERM_MAX:
            raise _invalid(f"term must be 1 to {TERM_MAX} seconds")
        file = UrlFile(text.path) if isinstance(text, _TextOfFile) else None
        return cls(token, addresses, tuple(pins), term, file, text)

    def renewed(self, endpoints: list[dict[str, Any]]) -> ConnectionString:
        """The string in the file, unless it names no known node and so is for another mesh."""
        found = self.file.read() if self.file else None
        if found is None or found.text == self.text:
            return self
        known = self.with_endpoints(endpoints)
        shared = {*found.addresses, *found.pins} & {*known.addresses, *known.pins}
        return replace(found, file=self.file) if shared - {AUTHORITY_PIN} else self

    def with_endpoints(self, items: list[dict[str, Any]]) -> ConnectionString:
        """Adds the nodes of a response to GET /v1/endpoints."""
        if any("/" in each for each in self.addresses):
            return self  # they would bypass the proxy
        valid = [each for each in items if _is_address(each["address"]) and _PIN(each["pin"])]
        addresses = (*self.addresses, *(each["address"] for each in valid))
        pins = (*self.pins, *(each["pin"] for each in valid)) if self.pins else ()
        return replace(self, addresses=tuple(dict.fromkeys(addresses)), pins=pins)


class UrlFile:
    """A file in which a tool replaces the connection string. Any thread may read it."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._latest: ConnectionString | None = None

    def read(self) -> ConnectionString | None:
        """A file that is missing or half written changes nothing."""
        with suppress(OSError, ValueError, Invalid):
            text = self._path.read_text(encoding="utf-8-sig")
            if self._latest is None or text != self._latest.text:
                self._latest = ConnectionString.parse(text)
        return self._latest


class _TextOfFile(str):
    """A connection string that keeps its origin while it is passed on as `node`."""

    path: Path


def wanted_url(node: str | int | None) -> ConnectionString | None:
    """The connection string that `node` or the environment selects; None for a local node."""
    if isinstance(node, _TextOfFile):
        return ConnectionString.parse(node)
    wanted = ("" if node is None else str(node)) or os.environ.get("STARLING_NODE")
    if wanted:
        return ConnectionString.parse(wanted) if wanted.startswith(SCHEME) else None
    url = os.environ.get("STARLING_URL")
    return ConnectionString.parse(url_text(url)) if url else None


def selected_node(node: str | int | None, url: str | None) -> str | int | None:
    """Joins the two arguments of connect() into one."""
    if url is None:
        return node
    if node is not None:
        raise Invalid("node= and url= both select a node", "pass only one of them")
    text = url_text(url)
    ConnectionString.parse(text)
    return text


def url_text(url_or_file: str) -> str:
    if "://" in url_or_file:
        return url_or_file
    try:
        text = _TextOfFile(Path(url_or_file).read_text(encoding="utf-8-sig"))
        text.path = Path(url_or_file).absolute()
        return text if text.path.is_file() else str(text)  # a pipe can be read only once
    except (OSError, ValueError):
        pass  # raised below, because this error quotes the name, which may be a token
    raise _invalid("it does not begin with starling://, and is not a readable UTF-8 file")


def host_and_port(address: str) -> tuple[str, int]:
    host, _, port = address.partition("/")[0].rpartition(":")
    return host.strip("[]"), int(port)


def pin_of(certificate: bytes) -> str:
    """The pin of a certificate in DER, which OpenSSL has already found well-formed."""
    position = _element(certificate, _element(certificate, 0)[0])[0]
    has_version = certificate[position] == 0xA0
    for _ in range(5 + has_version):  # serial number, algorithm, issuer, validity, subject
        position = _element(certificate, position)[1]
    digest = hashlib.sha256(certificate[position : _element(certificate, position)[1]]).digest()
    return base64.urlsafe_b64encode(digest).decode().rstrip("=")


def _element(der: bytes, position: int) -> tuple[int, int]:
    """Where the contents of the element at `position` begin and end."""
    length, begin = der[position + 1], position + 2
    if length & 0x80:
        begin += length & 0x7F
        length = int.from_bytes(der[position + 2 : begin])
    return begin, begin + length


def _is_address(text: str) -> bool:
    parts = _ADDRESS(text)
    return parts is not None and 0 < int(parts[2]) < 65536


def _invalid(why: str) -> Invalid:
    return Invalid(
        f"invalid connection string: {why}",
        "copy the whole string that starling token create printed",
    )
