"""Makes the syncs of a real node hang or take long, through a preloaded library."""

import subprocess
from pathlib import Path

SLOW_SYNC_MS = 700

LIBRARY = """
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int synced(long call, int fd) {
    while (access(getenv("DISK_HANGS"), F_OK) == 0) usleep(20000);
    if (access(getenv("DISK_SLOW"), F_OK) == 0) usleep(SLOW_SYNC_MS * 1000);
    return syscall(call, fd);
}
int fsync(int fd) { return synced(SYS_fsync, fd); }
int fdatasync(int fd) { return synced(SYS_fdatasync, fd); }
"""


def disk_variables(folder: Path, name: str) -> dict[str, str]:
    """A node with this environment obeys the files NAME.hangs and NAME.slow in `folder`."""
    if not (library := folder / "disk.so").exists():
        build = ["cc", "-shared", "-fPIC", f"-DSLOW_SYNC_MS={SLOW_SYNC_MS}", "-xc", "-"]
        subprocess.run([*build, "-o", str(library)], input=LIBRARY, text=True, check=True)
    return {
        "LD_PRELOAD": str(library),
        "DISK_HANGS": str(folder / f"{name}.hangs"),
        "DISK_SLOW": str(folder / f"{name}.slow"),
    }
