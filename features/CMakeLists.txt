# The first name inside a feature's folder is a part, which decides the component of a source.
# tests/tidy_table.py has the same table, and refuses any other name.
function(starling_feature_parts component)
  if(NOT TARGET starling_${component})
    return()
  endif()
  list(JOIN ARGN "|" parts)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp)
  list(FILTER sources INCLUDE REGEX "^[^/]+/(${parts})[./]")
  target_sources(starling_${component} PRIVATE ${sources})
endfunction()

starling_feature_parts(node client service rights)
starling_feature_parts(sim load)
starling_feature_parts(server routes tools)
starling_feature_parts(cli_core commands runner)
