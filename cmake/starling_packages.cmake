# Finds the packages that the library is made with.  The tree includes this file; the installed
# package does too, because a static archive hands these needs to the program that links it.
# Nothing here is an error: starling_missing_packages gets Debian's names of what is missing.

macro(starling_find debian_package package)
  find_package(${package} ${ARGN} QUIET)
  if(NOT ${package}_FOUND)
    list(APPEND starling_missing_packages ${debian_package})
  endif()
endmacro()

# For libraries that say by pkg-config alone where they are: the target PkgConfig::<name>.
macro(starling_find_library debian_package name module)
  if(PkgConfig_FOUND)
    pkg_check_modules(${name} QUIET IMPORTED_TARGET GLOBAL ${module})
  endif()
  if(NOT ${name}_FOUND)
    list(APPEND starling_missing_packages ${debian_package})
  endif()
endmacro()

macro(starling_find_packages)
  find_package(Threads QUIET)
  starling_find(pkg-config PkgConfig)
  starling_find(libsqlite3-dev SQLite3)
  starling_find(libfmt-dev fmt CONFIG)
  starling_find(libboost-dev Boost 1.74)
  # msgpack renamed its package and target twice: msgpack (4.x, Debian 12), msgpackc-cxx (5.x),
  # msgpack-cxx (6.x).
  if(Boost_FOUND)                    # the packages of msgpack and cppzmq end the configure when
                                     # what they need is missing
    starling_find(libmsgpack-cxx-dev msgpack CONFIG NAMES msgpack-cxx msgpackc-cxx msgpack)
  else()
    list(APPEND starling_missing_packages libmsgpack-cxx-dev)
  endif()
  starling_find_library(libsodium-dev sodium libsodium)
  starling_find_library(libxxhash-dev xxhash libxxhash)
  starling_find_library(libre2-dev re2 re2)  # matches the patterns of contracts in linear time
  starling_find_library(libzmq3-dev starling_libzmq libzmq)
  if(starling_libzmq_FOUND)
    starling_find(cppzmq-dev cppzmq CONFIG)
  else()
    list(APPEND starling_missing_packages cppzmq-dev)
  endif()
endmacro()
