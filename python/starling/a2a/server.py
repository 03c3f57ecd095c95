"""The HTTP server of the gateway. It admits callers, and serves each skill's card and endpoint.

Without tokens it listens only on loopback, and refuses what a web page could send there.
"""

from __future__ import annotations

import asyncio
import hmac
import ipaddress
import re
import socket
from collections.abc import Mapping
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from urllib.parse import quote, urlsplit

from ..adapters.extras import needs
from ..errors import Error, Failed, Invalid
from ..mesh import Mesh, connect
from ..named_errors import AgentMismatch
from ..tracing import caused_by
from ..transport.local_node import log
from .failures import public_error
from .handler import SkillHandler
from .parts import modes_of

with needs("a2a"):
    import uvicorn
    from a2a import types
    from a2a.server.request_handlers.response_helpers import (
        agent_card_to_dict,
        build_error_response,
    )
    from a2a.server.routes.jsonrpc_dispatcher import JsonRpcDispatcher
    from a2a.utils.constants import AGENT_CARD_WELL_KNOWN_PATH
    from a2a.utils.errors import VersionNotSupportedError
    from starlette.authentication import SimpleUser
    from starlette.requests import ClientDisconnect, Request
    from starlette.responses import JSONResponse, Response
    from starlette.types import Message, Receive, Scope, Send

AGENT = "a2a"  # the default name
BODY_BYTES = 24 * 1024 * 1024  # the largest value, in base64
TOKEN_CHARACTERS = 16  # at least
STOP_WITHIN = 2  # seconds that open requests get after SIGTERM; their tasks continue
CONTRACT_EXTENSION = "urn:starling:a2a:contracts:1"


def _refusal(status: int, message: str) -> Response:
    headers = {"WWW-Authenticate": "Bearer"} if status == 401 else None
    return JSONResponse({"error": message}, status, headers)


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ipaddress.ip_address(host).is_loopback
    return host.lower() == "localhost"


async def _dispatch(endpoint: JsonRpcDispatcher, request: Request) -> Response:
    """The SDK ignores the minor version, and reports the methods of version 0.3 as unknown."""
    version = request.headers.get("a2a-version") or "0.3"
    if re.fullmatch(r"1(\.0(\.[0-9]+)?)?", version):
        return await endpoint.handle_requests(request)
    id = None
    with suppress(ValueError, AttributeError, RecursionError):
        id = (await request.json()).get("id")
    error = VersionNotSupportedError(f"A2A {version} is not supported; send A2A-Version: 1.0")
    return JSONResponse(build_error_response(id if type(id) in (str, int) else None, error))


class Gateway:
    """An ASGI application. `callers` maps tokens to names, and `url` is its public address.

    With `token_file`, each request is checked against the callers that the file has at that time.
    `skills` tells for each skill whether its questions without `to` are for the caller.
    """

    def __init__(
        self,
        mesh: Mesh,
        skills: Mapping[str, bool],
        callers: Mapping[str, str],
        url: str | None,
        token_file: Path | None = None,
    ) -> None:
        self._mesh = mesh
        self._callers = callers
        # A pipe can be read only once.
        self._token_file = token_file if token_file and token_file.is_file() else None
        self._file_fault = ""
        self._url = url
        self._endpoints = {
            skill: JsonRpcDispatcher(SkillHandler(mesh, skill, asks_caller))
            for skill, asks_caller in skills.items()
        }

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive)
        with suppress(ClientDisconnect):
            response = self._admit(request) or await self._respond(request)
            await response(scope, receive, send)

    def _admit(self, request: Request) -> Response | None:
        """Sets the user of the request, or returns a refusal."""
        try:
            if self._token_file:
                self._callers, self._file_fault = read_callers(self._token_file), ""
        except Invalid as error:  # the edit may have been meant to remove a caller
            if error.message != self._file_fault:
                log.error("all callers are refused: %s", error.message)
            self._file_fault = error.message
            return _refusal(503, "the gateway cannot check tokens now")
        if not self._callers:
            host = request.url.hostname or ""
            is_known = _is_loopback(host) or host == urlsplit(self._url or "").hostname
            if "origin" in request.headers or not is_known:
                return _refusal(403, "without --token-file, only local programs are served")
            request.scope["user"] = SimpleUser("")
            return None
        scheme, _, given = request.headers.get("authorization", "").partition(" ")
        for token, name in self._callers.items():
            is_equal = hmac.compare_digest(token.encode(), given.strip().encode("latin-1"))
            if is_equal and scheme.lower() == "bearer":
                request.scope["user"] = SimpleUser(name)
                return None
        return _refusal(401, "send a token of the gateway as Authorization: Bearer TOKEN")

    async def _respond(self, request: Request) -> Response:
        path: str = request.scope["path"]
        skill = path.removesuffix(AGENT_CARD_WELL_KNOWN_PATH).strip("/")
        if skill not in self._endpoints:
            return _refusal(404, f"the gateway serves the skills {sorted(self._endpoints)}")
        is_card = path.endswith(AGENT_CARD_WELL_KNOWN_PATH)
        if request.method != ("GET" if is_card else "POST"):
            return _refusal(405, f"GET /{skill}{AGENT_CARD_WELL_KNOWN_PATH} or POST /{skill}")
        if not is_card:
            return await self._call(self._endpoints[skill], request)
        try:
            card = await self._card(skill, self._url or str(request.base_url))
        except Error as error:
            return _refusal(503, public_error(error).message)
        return JSONResponse(agent_card_to_dict(card))

    async def _call(self, endpoint: JsonRpcDispatcher, request: Request) -> Response:
        """Stops waiting for a task when the caller disconnects. The task continues."""
        body = bytearray()
        async for chunk in request.stream():
            body += chunk
            if len(body) > BODY_BYTES:
                return _refusal(413, f"the request has more than {BODY_BYTES} bytes")

        async def whole_body() -> Message:
            return {"type": "http.request", "body": bytes(body)}

        with caused_by(request.headers.get("traceparent", "")):
            call = asyncio.create_task(_dispatch(endpoint, Request(request.scope, whole_body)))
        disconnect = asyncio.ensure_future(request.receive())
        try:
            await asyncio.wait([call, disconnect], return_when=asyncio.FIRST_COMPLETED)
            if not call.done():
                raise ClientDisconnect
            return call.result()
        finally:
            call.cancel()
            disconnect.cancel()

    async def _card(self, skill: str, base: str) -> types.AgentCard:
        agents = await self._mesh.agents()
        workers = [each for agent in agents for each in agent.workers if each.skill == skill]
        texts = sorted(each.description for each in workers if each.description)
        description = texts[0] if texts else f"Runs the skill {skill}."
        names = (
            {"input": workers[0].contract, "output": workers[0].result_contract} if workers else {}
        )
        schemas = {key: await self._mesh.contract(name) for key, name in names.items() if name}
        url = f"{base.rstrip('/')}/{quote(skill)}"
        card = types.AgentCard(
            name=skill,
            description=description,
            version=(workers and workers[0].contract) or "1",
            supported_interfaces=[
                types.AgentInterface(url=url, protocol_binding="JSONRPC", protocol_version="1.0")
            ],
            capabilities=types.AgentCapabilities(streaming=True, push_notifications=False),
            default_input_modes=modes_of(schemas.get("input")),
            default_output_modes=modes_of(schemas.get("output")),
            skills=[types.AgentSkill(id=skill, name=skill, description=description, tags=[skill])],
        )
        if schemas:
            about = "The JSON Schemas of a message's data and of the artifact."
            extension = card.capabilities.extensions.add(uri=CONTRACT_EXTENSION, description=about)
            extension.params.update(schemas)
        if self._callers:
            card.security_schemes["token"].http_auth_security_scheme.scheme = "Bearer"
            card.security_requirements.add().schemes["token"].SetInParent()
        return card


def read_callers(file: Path) -> dict[str, str]:
    """Returns the names by token. A line without a name belongs to the caller "default"."""
    hint = f"write one NAME TOKEN per line, with a token of at least {TOKEN_CHARACTERS} characters"
    try:
        lines = file.read_text(encoding="utf-8-sig").splitlines()
    except (OSError, UnicodeError) as cause:
        raise Invalid(f"cannot read the token file {file}: {cause}", hint) from None
    callers: dict[str, str] = {}
    for number, line in enumerate(lines, 1):
        words = line.split()
        if not words or words[0].startswith("#"):
            continue
        if len(words) > 2 or len(words[-1]) < TOKEN_CHARACTERS:
            raise Invalid(f"line {number} of {file} has no valid token", hint)
        if words[-1] in callers:
            raise Invalid(f"line {number} of {file} repeats a token", "give each caller its own")
        callers[words[-1]] = words[0] if len(words) == 2 else "default"
    if not callers:
        raise Invalid(f"the token file {file} has no token", hint)
    return callers


def _listen(address: str, has_tokens: bool) -> socket.socket:
    host, _, port = address.rpartition(":")
    host = host.strip("[]")
    if not (host and port.isascii() and port.isdigit() and int(port) < 65536):
        raise Invalid(f"invalid address {address!r}", "write HOST:PORT, such as 127.0.0.1:8080")
    if not has_tokens and not _is_loopback(host):
        raise Invalid(
            f"{address} is not a loopback address, so callers need tokens",
            "pass --token-file FILE, or listen on 127.0.0.1",
        )
    try:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        listener = socket.create_server((host, int(port)), family=family)
    except OSError as cause:
        raise Failed(f"cannot listen on {address}: {cause}", "choose another address") from None
    # Connections inherit this. asyncio sets it only on sockets that name their protocol.
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


async def _connect(stack: AsyncExitStack, agent: str, node: str | None) -> Mesh:
    """The name in a token replaces the default name."""
    try:
        return await stack.enter_async_context(connect(agent, node=node))
    except AgentMismatch:
        if agent != AGENT:
            raise
    return await stack.enter_async_context(connect(node=node))


async def serve(
    skills: Mapping[str, bool],
    address: str,
    *,
    agent: str = AGENT,
    node: str | None = None,
    url: str | None = None,
    token_file: Path | None = None,
) -> None:
    """Runs a gateway until SIGINT or SIGTERM. It prints the URL of each skill when it listens."""
    if url is not None and not url.lower().startswith(("http://", "https://")):
        raise Invalid(f"invalid URL {url!r}", "write it as https://agents.example.com")
    for skill in skills:
        if not skill or skill != skill.strip("/"):
            raise Invalid(f"the skill {skill!r} cannot be part of a URL", "rename the skill")
    callers = read_callers(token_file) if token_file else {}
    with _listen(address, bool(callers)) as listener:
        async with AsyncExitStack() as stack:
            mesh = await _connect(stack, agent, node)
            base = url or f"http://{address.rpartition(':')[0]}:{listener.getsockname()[1]}"
            for skill in skills:
                print(f"{base.rstrip('/')}/{quote(skill)}", flush=True)
            config = uvicorn.Config(
                Gateway(mesh, skills, callers, url, token_file),
                lifespan="off",
                ws="none",
                log_level="warning",
                timeout_graceful_shutdown=STOP_WITHIN,
            )
            await uvicorn.Server(config).serve([listener])
