"""The private parts of Mesh and SyncMesh: options, request fields and the blocking loop."""
