"""The traceback that a worker reports with a failure."""

from __future__ import annotations

import itertools
import re
import traceback

from ..layout import FOLDER
from .runs import without_secrets

TRACEBACK_BYTES = 16 * 1024  # a node keeps no more

# A frame with its source lines, or any other line. An exception group indents behind bars.
_PART = re.compile(r'^([ |]*)File "(.*)", line \d+.*\n(?:\1  .*\n)*|.*\n', re.MULTILINE)


def traceback_of(error: BaseException) -> str:
    """It begins at the handler. One that is too long loses the frames of libraries first."""
    start = error.__traceback__
    while start is not None and start.tb_frame.f_code.co_filename.startswith(FOLDER):
        start = start.tb_next
    text = "".join(traceback.format_exception(type(error), error, start or error.__traceback__))
    text = without_secrets(text)
    if len(_encoded(text)) > TRACEBACK_BYTES:
        text = _without_libraries(text)
    return _encoded(text)[-TRACEBACK_BYTES:].decode(errors="ignore")


def _encoded(text: str) -> bytes:
    return text.encode(errors="backslashreplace")


def _is_of_library(part: re.Match[str]) -> bool:
    file = part[2] or ""
    return file.startswith(FOLDER) or "/site-packages/" in file or "/dist-packages/" in file


def _without_libraries(text: str) -> str:
    """The first and last frame of each sequence stay, because the application may be installed."""
    kept: list[str] = []
    for is_of_library, group in itertools.groupby(_PART.finditer(text), _is_of_library):
        parts = list(group)
        if is_of_library and len(parts) > 3:
            omitted = f"{parts[0][1]}[{len(parts) - 2} frames of libraries are omitted]\n"
            kept += parts[0][0], omitted, parts[-1][0]
        else:
            kept += (part[0] for part in parts)
    return "".join(kept)
