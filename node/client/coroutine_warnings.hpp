// For sources that define coroutines. GCC 12 takes each source of a unity build for a header, and
// then warns of every lambda in the frame of a coroutine.
#pragma once

#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif
