# Builds the library that simulations of Python agents preload, and compiles its bytes into the
# program. So every package has it, and it always matches the program. `starling sim library`
# writes it out again.

if(CMAKE_SCRIPT_MODE_FILE)
  file(READ ${library} hex HEX)
  file(SIZE ${library} size)
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${hex}")
  file(WRITE ${output} "#include <string_view>\nnamespace starling::cli {\n"
    "extern const std::string_view preload_library{\"${escaped}\", ${size}};\n}\n")
  return()
endif()

function(starling_preload)
  add_library(starling_preload MODULE ${PROJECT_SOURCE_DIR}/cli/sim_serve/preload.cpp)
  starling_compile(starling_preload)
  set_target_properties(starling_preload PROPERTIES UNITY_BUILD OFF SKIP_BUILD_RPATH ON)
  # It is loaded into a Python that has neither a sanitizer nor this C++ library.
  target_compile_options(starling_preload PRIVATE -fno-sanitize=all -fno-exceptions)
  target_link_options(starling_preload PRIVATE -fno-sanitize=all -s LINKER:--as-needed)
  target_link_libraries(starling_preload PRIVATE ${CMAKE_DL_LIBS})
  set(output ${PROJECT_BINARY_DIR}/preload_library.cpp)
  add_custom_command(OUTPUT ${output}
    COMMAND ${CMAKE_COMMAND} -Dlibrary=$<TARGET_FILE:starling_preload> -Doutput=${output}
      -P ${CMAKE_CURRENT_FUNCTION_LIST_FILE}
    DEPENDS starling_preload ${CMAKE_CURRENT_FUNCTION_LIST_FILE}
    COMMENT "Embedding the preloaded library" VERBATIM)
  target_sources(starling_cli PRIVATE ${output})
  target_link_libraries(starling_cli PRIVATE ${CMAKE_DL_LIBS})
  set_source_files_properties(${output} PROPERTIES
    SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS -Wno-overlength-strings)
endfunction()
