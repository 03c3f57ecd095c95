# The build settings for `pip install .`, which pyproject.toml configures.

# Call it before project(), whose own error names no package. CMake cannot look for libraries
# without a compiler, so the message lists all of them.
function(starling_require_compiler)
  find_program(compiler NAMES c++ g++ clang++ NO_CACHE)
  if(compiler OR CMAKE_CXX_COMPILER OR CMAKE_TOOLCHAIN_FILE OR NOT "$ENV{CXX}" STREQUAL "")
    return()
  endif()
  set(packages
    g++ pkg-config cppzmq-dev libboost-dev libboost-program-options-dev libexpected-dev libfmt-dev
    libhnswlib-dev libjemalloc-dev
    libmsgpack-cxx-dev libre2-dev libseccomp-dev libsodium-dev libsqlite3-dev libxxhash-dev
    libssl-dev libzmq3-dev nlohmann-json3-dev esbuild node-react node-react-dom)
  list(JOIN packages " " packages)
  message(FATAL_ERROR
    "There is no C++ compiler. Install it and the libraries with\n"
    "  sudo apt-get install ${packages}\n")
endfunction()

# The program uses the system's libraries, and not those in the environment's lib folder.
function(starling_install_for_pip)
  set_target_properties(starling_program PROPERTIES INSTALL_RPATH "")
  install(TARGETS starling_program DESTINATION ${SKBUILD_SCRIPTS_DIR})
endfunction()
