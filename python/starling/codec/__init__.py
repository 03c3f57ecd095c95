"""Converts between typed Python values and the plain values that a node stores."""
