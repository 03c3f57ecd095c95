"""What differs in HTTP when a reverse proxy is between the client and its node."""

from __future__ import annotations


def under_prefix(prefix: bytes, request: bytes) -> bytes:
    """The request for a proxy that removes `prefix` from its path.

    Such a proxy decodes %2F and merges slashes, which would name another key. So %20 to %2F are
    encoded a second time, and the parameter `recoded` tells the node to undo that.
    """
    if not prefix:
        return request
    method, target, rest = request.split(b" ", 2)
    path, _, query = target.partition(b"?")
    path = path.replace(b"/.", b"/%2E")  # the proxy would resolve the names . and ..
    if b"%2" in path:
        target = path.replace(b"%2", b"%252") + b"?recoded=true" + (query and b"&" + query)
    return b" ".join((method, prefix + target, rest))


def is_proxy_failure(status: int, body: bytes) -> bool:
    """Whether a proxy got no response from the node, whose own errors all have `changed`."""
    return status in (502, 503, 504) and b'"changed"' not in body


class Chunks:
    """Decodes the chunked transfer coding, in which a proxy or a TLS port may send a body."""

    def __init__(self) -> None:
        self._line = b""  # the beginning of a line with a size
        self._left = 0  # of the current chunk
        self._is_last = False
        self.has_ended = False

    def decode(self, data: bytes) -> bytes:
        data, self._line = self._line + data, b""
        parts, at = [], 0
        while at < len(data):
            if self._left:
                parts.append(data[at : at + self._left])
                at += len(parts[-1])
                self._left -= len(parts[-1])
            elif (end := data.find(b"\n", at)) >= 0:  # the line that ends a chunk is empty
                size = data[at:end].partition(b";")[0].strip()
                if self._is_last:  # the fields of a trailer may come first
                    self.has_ended = not size
                elif size:
                    self._left = int(size, 16)
                    self._is_last = not self._left
                at = end + 1
            else:
                self._line = data[at:]
                break
        return b"".join(parts)
