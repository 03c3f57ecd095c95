# Which sources are compiled together when STARLING_UNITY is on, and how well each is optimized.
#
# Every unit instantiates the templates of its headers again, which takes 3 to 10 seconds, so small
# units make a cold build slow. Large units need much memory, and make the edit of a header slow. A
# unit needs at most 2 GiB, and bench/cold_build measures each one.
#
# Units follow folders and the parts of features, and not counts of files, so that a new file
# changes only one of them.

set(STARLING_LOOSE "" CACHE STRING
  "Sources or folders to leave out of their units, so that an edit compiles only the edited file")

# Below -O2, these analyses take 7% of GCC's time and gain little. It then also takes the values of
# many std::optional for uninitialized.
set(starling_quick_options "")
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  set(starling_quick_options
    -fno-ipa-modref -fno-ipa-reference -fno-thread-jumps -fno-tree-pta -Wno-maybe-uninitialized)
endif()

# starling_unit_level(level source...): how well the sources of a unit are optimized.
#
#   HOT    -O2  Or the level of the build type. The inner loops of a busy node are here.
#   WARM   -O1  It compiles a quarter faster, and runs a tenth more instructions.
#   COOL   -O1  The same, but with sanitizers it is not optimized, because tests hardly use it.
#   COLD   -Og  The code only translates or starts up.
function(starling_unit_level level)
  if(STARLING_SANITIZE AND NOT STARLING_FUZZ AND level MATCHES "COOL|COLD")
    set(options -O0)
  else()
    set(HOT "")
    set(WARM -O1 ${starling_quick_options})
    set(COOL ${WARM})
    set(COLD -Og ${starling_quick_options})
    set(options "$<$<CONFIG:Release,RelWithDebInfo>:${${level}}>")
  endif()
  set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS "${options}")
  if(NOT level MATCHES "WARM|COOL")
    set_source_files_properties(${ARGN} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
  endif()
endfunction()

# starling_unit(component name level prefix...): compiles as one unit those remaining sources of the
# component whose path from its folder starts with a prefix, which is a regular expression. The path
# of a feature's source starts with features/. A source that no unit takes is compiled alone.
#
# Name the better optimized units first: the linker keeps the first copy of an inline function.
function(starling_unit component name level)
  set(target starling_${component})
  if(NOT TARGET ${target})
    return()
  endif()
  list(JOIN ARGN "|" prefixes)
  get_target_property(sources ${target} SOURCES)
  get_property(folder GLOBAL PROPERTY STARLING_FOLDER_${component})
  get_property(taken GLOBAL PROPERTY STARLING_IN_UNITS)
  set(text "")
  set(loose "")
  foreach(source IN LISTS sources)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE path)
    string(REGEX REPLACE "^features/(.*)" "${folder}/features/\\1" place ${path})
    if(NOT place MATCHES "^${folder}/(${prefixes})" OR NOT path MATCHES "\\.cpp$"
        OR source IN_LIST taken)
      continue()
    endif()
    list(REMOVE_ITEM sources ${source})
    starling_is_loose(is_loose ${path})
    if(is_loose)
      list(APPEND loose ${source})
    else()
      # With a relative path, the unit has the same hash in the compiler cache in every clone.
      string(APPEND text "#include \"${path}\"\n")
    endif()
  endforeach()
  if(NOT text AND NOT loose)
    message(FATAL_ERROR "No source of ${component} is left for the unit ${name}: ${prefixes}")
  endif()
  set(file ${PROJECT_BINARY_DIR}/units/${component}_${name}.cpp)
  file(CONFIGURE OUTPUT ${file} CONTENT "${text}")
  list(APPEND sources ${file} ${loose})
  set_property(GLOBAL APPEND PROPERTY STARLING_IN_UNITS ${loose})
  set_target_properties(${target} PROPERTIES SOURCES "${sources}" UNITY_BUILD OFF)
  starling_unit_level(${level} ${file} ${loose})
endfunction()

# starling_is_loose(out path): whether STARLING_LOOSE names this source or a folder above it.
function(starling_is_loose out path)
  set(${out} OFF PARENT_SCOPE)
  foreach(entry IN LISTS STARLING_LOOSE)
    cmake_path(IS_PREFIX entry ${path} NORMALIZE is_inside)
    if(is_inside)
      set(${out} ON PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

foreach(entry IN LISTS STARLING_LOOSE)
  file(GLOB_RECURSE inside "${PROJECT_SOURCE_DIR}/${entry}/*.cpp")
  if(NOT inside AND NOT (entry MATCHES "\\.cpp$" AND EXISTS ${PROJECT_SOURCE_DIR}/${entry}))
    message(FATAL_ERROR "Invalid STARLING_LOOSE: ${entry}, expected the relative path of a .cpp "
      "file or of a folder with such files, for example node/services/votes")
  endif()
endforeach()

starling_unit(base values HOT "[^/]+$")
starling_unit(base schema WARM .)
starling_unit(crdt all HOT .)
starling_unit(gossip all HOT .)
starling_unit(quorum all WARM .)
starling_unit(journal all HOT .)

starling_unit(auction announcing WARM
  announcer/ auctions interfaces/ "bidding/(market|quote)" listing/ledger)
starling_unit(auction rest WARM .)

starling_unit(node queues HOT services/groups/records/checkpoints
  "services/groups/delivery/(slot_queue|subject_|group_(feed|partition|deliveries|share\\.))")
# The next unit is the only one of node/core that includes services. It is compiled again after an
# edit of their headers, so the tables of requests and frames are in another one.
starling_unit(node core WARM "core/(core|rollback|(member|decision|write|task|token)_requests)")
starling_unit(node tables WARM core/)
starling_unit(node kit WARM kit/ links/ blobs/ calls/)
starling_unit(node routes WARM routes/)
starling_unit(node state WARM services/state/)
starling_unit(node groups WARM services/groups/)
starling_unit(node tasks WARM "services/(tasks|gates)/")
starling_unit(node steps WARM "services/(steps|owned|events)/" features/output/service)
starling_unit(node agreement WARM "services/(agreement|limits|voters)/" features/causes/service)
starling_unit(node client COOL client/ policy/ "features/[^/]+/client")
starling_unit(node decisions COOL services/votes/
  "features/(asking|consults|derived|ladder|questions)/")
starling_unit(node members COOL "services/(members|recovery)/" founding/ features/overview/)
starling_unit(node rest COOL .)

starling_unit(runtime json HOT "json/json_(forms|packer|writer)")
starling_unit(runtime driver WARM api/ backend/ driver/ json/ os/ transport/)
starling_unit(runtime rest COLD .)

starling_unit(sim world WARM world/ network/ disk/ checks/)
starling_unit(sim reports COLD plan/ report/ shrink/ "clients/(bank|gate|large)"
  "features/(output|schedules)/")
starling_unit(sim rest COLD .)
starling_unit(agents stage WARM stage)  # it has another class of the name World
starling_unit(agents rest WARM .)

starling_unit(server http WARM http/ common/ sql/ documents/
  routes/requests/ "routes/.*(cloud_events|key_record_json|portable_cursor)"
  "routes/(.*/)?routes(\\.|_(state|events|groups|tasks|steps))" features/output/routes)
starling_unit(server rest COLD .)

starling_unit(cli_core commands COLD commands/ causes/ task_steps/ help/ "[^/]+$"
  "features/[^/]+/commands")
starling_unit(cli_core rest COLD .)
starling_unit(cli sim_serve COLD sim_serve/)
starling_unit(cli rest COLD .)

# The headers of the cores take a quarter of the time of a small unit, so the node's units share a
# precompiled copy. The flags and the compiler cache of a parent project may not allow that.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_BUILD_TYPE MATCHES "^Rel" AND NOT STARLING_SANITIZE
    AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # With quotes, CMake leaves the path relative, and clones share the result in the compiler cache.
  target_precompile_headers(starling_node PRIVATE [["node/core/precompiled.hpp"]])
  # The header must be compiled with the same options as the units that use it.
  starling_unit_level(WARM ${PROJECT_BINARY_DIR}/CMakeFiles/starling_node.dir/cmake_pch.hxx.cxx)
endif()

# Clang 14 cannot compile a coroutine with the sanitizer's check of indirect calls.
if(STARLING_FUZZ)
  foreach(unit node_client runtime_driver)
    set_property(SOURCE ${PROJECT_BINARY_DIR}/units/${unit}.cpp
      APPEND PROPERTY COMPILE_OPTIONS -fno-sanitize=function)
  endforeach()
endif()
