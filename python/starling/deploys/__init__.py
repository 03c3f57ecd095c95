"""Recognizes changed code, and stops a run before it repeats recorded work."""
