"""`python -m starling replay`: checks how new code would continue the unfinished tasks.

    command: tasks ──assignments──> process ──> child: runner, link ──verdicts──> verdicts

Invariants:
  I1  The function of no step runs, and the mesh gets only reads from the child (guard.py).
  I2  Every task gets a verdict, whatever its handler does (process.py).
  I3  The command exits with 0 only if it has checked every task that it has listed.
"""
