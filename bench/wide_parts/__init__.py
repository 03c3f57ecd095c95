"""The parts of bench/wide.

`catalogue` lists the cells with their checks, `growth` the costs at two sizes, and `report` the
goals. `servers` starts the systems and measures them. Each client is a process of its own, so that
it can import the package of another checkout; `client_loop` describes how it is driven.
"""
