# Every third-party package the tree uses, found once, wrapped in imported targets. What is missing
# is collected first, so that one apt line names all of it.
set(starling_missing_packages "")
# A program that adds this tree with add_subdirectory links the same imported targets.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)

include(cmake/starling_packages.cmake)
starling_find(libexpected-dev tl-expected CONFIG)
starling_find_packages()
starling_find(nlohmann-json3-dev nlohmann_json CONFIG)
# The approximate index of similarity search. It is header-only, and has no CMake package.
find_path(STARLING_HNSWLIB hnswlib/hnswlib.h)
if(NOT STARLING_HNSWLIB)
  list(APPEND starling_missing_packages libhnswlib-dev)
endif()
if(STARLING_BUILD_PROGRAMS OR STARLING_BUILD_TESTS)
  find_package(Boost 1.74 QUIET COMPONENTS program_options)
  if(NOT TARGET Boost::program_options)
    list(APPEND starling_missing_packages libboost-program-options-dev)
  endif()
  starling_find_library(libseccomp-dev seccomp libseccomp)
endif()
if(STARLING_BUILD_PROGRAMS AND NOT STARLING_SANITIZE)
  # The program's allocator. It takes an eighth off the CPU time of batched writes.
  starling_find_library(libjemalloc-dev jemalloc jemalloc)
endif()
if(STARLING_BUILD_SERVER)
  starling_find(libssl-dev OpenSSL 3.0)  # TLS for clients on other machines
endif()
if(STARLING_BUILD_SERVER AND STARLING_CONSOLE)
  find_program(STARLING_ESBUILD esbuild)
  find_path(STARLING_NODE_MODULES react-dom/package.json PATHS /usr/share/nodejs NO_DEFAULT_PATH
    DOC "The directory that holds the packages react, react-dom and scheduler")
  if(NOT STARLING_ESBUILD)
    list(APPEND starling_missing_packages esbuild)
  endif()
  if(NOT STARLING_NODE_MODULES)
    list(APPEND starling_missing_packages node-react node-react-dom)
  endif()
  if(NOT STARLING_ESBUILD OR NOT STARLING_NODE_MODULES)
    set(starling_console_hint -DSTARLING_CONSOLE=OFF)
    if(SKBUILD)
      set(starling_console_hint "pip install . -C cmake.define.STARLING_CONSOLE=OFF")
    endif()
    string(PREPEND starling_console_hint
      "Only the web console needs esbuild and React. To leave it out, use\n  ")
  endif()
endif()
if(STARLING_BUILD_TESTS)
  starling_find(catch2 Catch2 CONFIG)
  starling_find(librapidcheck-dev rapidcheck CONFIG)
  starling_find(libspdlog-dev spdlog CONFIG)     # of a program that embeds a node
  # Debian optimizes its Python with profiles, and it takes half the time of a plain build.
  set(Python3_ROOT_DIR /usr CACHE PATH "Where to look first for the Python that runs the tests")
  starling_find(python3 Python3 3.11 COMPONENTS Interpreter)
endif()

if(starling_missing_packages)
  list(REMOVE_DUPLICATES starling_missing_packages)
  list(JOIN starling_missing_packages " " starling_missing_packages)
  message(FATAL_ERROR
    "Some packages are missing. Install them with\n"
    "  sudo apt-get install ${starling_missing_packages}\n${starling_console_hint}")
endif()

if(STARLING_BUILD_TESTS AND Catch2_VERSION VERSION_GREATER_EQUAL 3)
  # Gives the tests the header's name in Catch2 2.
  target_include_directories(Catch2::Catch2 INTERFACE ${PROJECT_SOURCE_DIR}/tests/catch3)
endif()

if(TARGET msgpack-cxx)
  set(STARLING_MSGPACK msgpack-cxx)
else()
  set(STARLING_MSGPACK msgpackc-cxx)
endif()

# What base/ hashes and signs with.
set(STARLING_HASHES PkgConfig::sodium PkgConfig::xxhash)

# What the objects of the user library need at link time.
set(STARLING_PRIVATE_DEPENDENCIES
  cppzmq ${STARLING_MSGPACK} ${STARLING_HASHES} PkgConfig::re2 SQLite::SQLite3
  fmt::fmt Threads::Threads)
