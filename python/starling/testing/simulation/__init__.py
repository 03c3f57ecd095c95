"""Runs unchanged Python agents against a simulated mesh. `api` has the public names.

    pytest ──launch──> explorer ──fork per run──> test and conductor ──pipe──> starling sim serve
                       (search)                   │ channels                   │
                                               agents ─────Unix sockets────────┘

Agents are real processes on real sockets, and one thread of one process runs at a time.
docs/internals/python-simulation.md explains the mechanism and gives a reading order.
"""
