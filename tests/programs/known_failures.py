"""Patterns of the complaints and accounts that faults of the product still cause.

A run ends at the first such complaint, and passes. A release needs this list to be empty.
"""

KNOWN_FAILURES = ()
