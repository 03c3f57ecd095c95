# The version is written in the Python package, which must know it without a build. So must the
# public headers, so CMake keeps the macros of include/starling/version.hpp equal to it. After a
# change of the version, configure once and commit both files.
function(starling_version out)
  set(package ${CMAKE_CURRENT_SOURCE_DIR}/python/starling/__init__.py)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${package})
  file(STRINGS ${package} line REGEX "^__version__ = ")
  if(NOT line MATCHES "\"(([0-9]+)\\.([0-9]+)\\.([0-9]+))\"")
    message(FATAL_ERROR "Invalid __version__ in ${package}, expected one such as \"1.2.3\"")
  endif()
  set(${out} ${CMAKE_MATCH_1} PARENT_SCOPE)
  string(CONCAT macros
    "#define STARLING_VERSION_MAJOR ${CMAKE_MATCH_2}\n"
    "#define STARLING_VERSION_MINOR ${CMAKE_MATCH_3}\n"
    "#define STARLING_VERSION_PATCH ${CMAKE_MATCH_4}\n"
    "#define STARLING_VERSION_TEXT \"${CMAKE_MATCH_1}\"\n")
  set(header ${CMAKE_CURRENT_SOURCE_DIR}/include/starling/version.hpp)
  file(READ ${header} before)
  string(REGEX REPLACE "(#define STARLING_VERSION_[^\n]*\n)+" "${macros}" after "${before}")
  if(NOT after STREQUAL before)
    file(WRITE ${header} "${after}")
  endif()
endfunction()
