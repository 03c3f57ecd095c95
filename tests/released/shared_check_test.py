"""Runs the check that comes with the stored mesh of defe4e27. It is skipped without that mesh."""
import os
import sys

from mesh_test import ROOT, SHARED, SKIPPED, stored

if __name__ == "__main__":
    check = stored("defe4e27", "check.py")
    if not os.path.exists(check):
        print(f"skipped: there is no stored mesh of defe4e27 in {SHARED}")
        sys.exit(SKIPPED)
    os.environ.update(STARLING=os.path.abspath(os.environ["STARLING_PROGRAM"]),
                      STARLING_PYTHON=os.path.join(ROOT, "python"))
    os.execv(sys.executable, [sys.executable, "-B", check])
