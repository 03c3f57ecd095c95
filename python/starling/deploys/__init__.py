"""Builds, and the rule that a run repeats the record before it does anything new."""
