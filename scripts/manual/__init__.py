"""The tools behind scripts/docs and scripts/site."""
