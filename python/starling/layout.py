"""Where the files of this package are, and the names that its modules had in releases."""

from __future__ import annotations

import os

# The files of all subpackages begin with this, so it tells our frames from the application's.
FOLDER = os.path.dirname(__file__) + os.sep
