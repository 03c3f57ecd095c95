"""Patterns of the complaints and accounts that faults of the product still cause.

A run ends at the first such complaint, and passes. A release needs this list to be empty.
"""

KNOWN_FAILURES = (
    "used its lock after",
    "did not hold its lock alone",
    "an urgent task did not run",
    "ran a step without a quorum",
    "^budget$",
    "^ledger$",
    "transactions$",
    "^transact.* returned None",
    "^loose.* is two tasks",
    "^the output of",
    "^outputs of tasks$",
    "a watch showed half",
    "^patches$",
    "^refused sets of a group$",
    "overtook the write of volatile",
)
