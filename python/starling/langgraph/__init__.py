"""LangGraph on a mesh: a checkpointer, a store, and graphs as skills.

    from starling.langgraph import Saver, Store, serve

    graph = builder.compile(checkpointer=Saver(mesh), store=Store(mesh))
    serve(mesh, "research", graph)

It needs `pip install 'starling-mesh[langgraph]'`.
"""

from ..adapters.extras import needs

with needs("langgraph"):
    from .saver import Saver
    from .serving import serve
    from .store import Store

__all__ = ["Saver", "Store", "serve"]
