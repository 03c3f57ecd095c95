"""Finds a node, and exchanges requests and streams with it over HTTP."""
