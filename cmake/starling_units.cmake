# Which sources are compiled together when STARLING_UNITY is on.
#
# Every unit instantiates the templates of its headers again, which takes 5 to 20 seconds, so small
# units make a cold build slow. Large units need much memory, and make every edit slow. The limits
# are 90 processor seconds and 2 GiB for a unit; bench/cold_build measures each one.
#
# Units follow folders and not counts of files, so that a new file changes only one of them.

# starling_unit(component name [WARM|COLD] prefix...): compiles as one unit those remaining sources
# of the component whose path from its folder starts with a prefix, which is a regular expression.
# A source that no unit takes is compiled alone.
#
# WARM (-O1) compiles about a quarter faster, and is for code in which a busy node spends little
# time. COLD (-Og) takes about half as long, and is for code that only translates or starts up.
# Name such units last: the linker keeps the first copy of an inline function.
function(starling_unit component name)
  cmake_parse_arguments(PARSE_ARGV 2 unit "WARM;COLD" "" "")
  set(target starling_${component})
  if(NOT TARGET ${target})
    return()
  endif()
  list(JOIN unit_UNPARSED_ARGUMENTS "|" prefixes)
  get_target_property(sources ${target} SOURCES)
  set(text "")
  foreach(source IN LISTS sources)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE path)
    if(path MATCHES "^${component}/(${prefixes})" AND path MATCHES "\\.cpp$")
      # With a relative path, the unit has the same hash in the compiler cache in every clone.
      string(APPEND text "#include \"${path}\"\n")
      list(REMOVE_ITEM sources ${source})
    endif()
  endforeach()
  if(NOT text)
    message(FATAL_ERROR "No source of ${component} is left for the unit ${name}: ${prefixes}")
  endif()
  set(file ${PROJECT_BINARY_DIR}/units/${component}_${name}.cpp)
  file(CONFIGURE OUTPUT ${file} CONTENT "${text}")
  set_target_properties(${target} PROPERTIES SOURCES "${sources};${file}" UNITY_BUILD OFF)
  if((unit_WARM OR unit_COLD) AND STARLING_SANITIZE AND NOT STARLING_FUZZ)
    # Optimizing instrumented code takes longer than the tests spend in these units.
    set_source_files_properties(${file} PROPERTIES COMPILE_OPTIONS -O0)
  elseif(unit_WARM OR unit_COLD)
    # At these levels, GCC takes the values of many std::optional for uninitialized.
    set(options $<IF:$<BOOL:${unit_WARM}>,-O1,-Og>
      $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    set_source_files_properties(${file} PROPERTIES
      COMPILE_OPTIONS "$<$<CONFIG:Release,RelWithDebInfo>:${options}>")
  endif()
endfunction()

# A component that is not named here is one unit.
starling_unit(auction announcing announcer/ auctions "bidding/(market|quote)" listing/ledger)
starling_unit(auction rest .)

starling_unit(node core "core/(core|frames|rollback)")
starling_unit(node kit kit/ policy/ links/ blobs/ calls/ services/limits/
  "client/(questions|state_|event_)")
starling_unit(node transactions "services/state/(abandoned|commits|intent|transaction)"
  services/output/)
starling_unit(node state "services/(state|marks|search|scan|causes)/")
starling_unit(node events "services/(events|groups|agreement)/")
starling_unit(node tasks "services/(tasks|steps|gates)/")
starling_unit(node requests WARM core/)
starling_unit(node client WARM client/)
starling_unit(node decisions WARM "services/(asking|consults|features|ladder|questions|votes)/")
starling_unit(node rest WARM .)

starling_unit(runtime driver api/ backend/ driver/ json/ os/ transport/)
starling_unit(runtime rest COLD .)

starling_unit(sim world world/ network/ disk/ checks/)
starling_unit(sim bank WARM "clients/(bank|gate|large|output|schedule)")
starling_unit(sim clients WARM clients/)
starling_unit(sim rest COLD .)

starling_unit(server http http/ common/ sql/ documents/
  routes/requests/ "routes/.*(cloud_events|key_record_json|portable_cursor|route_scopes)"
  "routes/(.*/)?routes(\\.|_(state|events|groups|tasks|steps|output))")
starling_unit(server rest COLD .)

starling_unit(cli commands COLD commands/ causes/ inbox/ task_steps/ transfer/ help/ "[^/]+$")
starling_unit(cli sim_serve COLD sim_serve/)
starling_unit(cli rest COLD .)

# Clang 14 cannot compile a coroutine with the sanitizer's check of indirect calls.
if(STARLING_FUZZ)
  foreach(unit node_client runtime_driver)
    set_property(SOURCE ${PROJECT_BINARY_DIR}/units/${unit}.cpp
      APPEND PROPERTY COMPILE_OPTIONS -fno-sanitize=function)
  endforeach()
endif()
