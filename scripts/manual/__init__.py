"""The tools behind scripts/docs and scripts/release/site."""
