# Installs the built tree into a scratch prefix, builds the consumer against it, and runs it.
#   cmake -DBUILD=<built tree> -DSCRATCH=<folder> -DCOMPILER=<c++> -DFLAGS=<flags> [-DSHARED=ON]
#     [-DCCACHE=<ccache>] [-DUNITY=ON] -P run.cmake
# SHARED does the same once more with the preset shared.  Its sources compile as those of release,
# so ccache has them, and the objects of the consumer stay: it is only linked again.
file(REMOVE_RECURSE ${SCRATCH})
get_filename_component(source ${CMAKE_CURRENT_LIST_DIR}/../.. ABSOLUTE)
if(CCACHE)
  set(ENV{CMAKE_CXX_COMPILER_LAUNCHER} ${CCACHE})
  set(ENV{CCACHE_BASEDIR} ${source})
  set(ENV{CCACHE_NOHASHDIR} 1)
endif()

set(programs consumer consumer_sim consumer_host consumer_server consumer_pkg_config
  consumer_behaviour consumer_behaviour_library consumer_behaviour_test)

function(run)
  execute_process(COMMAND ${ARGV} RESULT_VARIABLE result OUTPUT_VARIABLE output
    ERROR_VARIABLE output)
  if(NOT result EQUAL 0)
    list(JOIN ARGV " " command)
    message(FATAL_ERROR "${command}: ${result}\n${output}")
  endif()
endfunction()

function(consume tree)
  file(REMOVE_RECURSE ${SCRATCH}/prefix)
  run(${CMAKE_COMMAND} --install ${tree} --prefix ${SCRATCH}/prefix)
  run(${CMAKE_COMMAND} -G Ninja -S ${CMAKE_CURRENT_LIST_DIR} -B ${SCRATCH}/build
    -DCMAKE_PREFIX_PATH=${SCRATCH}/prefix -DCMAKE_CXX_COMPILER=${COMPILER}
    -DCMAKE_CXX_FLAGS=${FLAGS} -DCMAKE_UNITY_BUILD=${UNITY})
  run(${CMAKE_COMMAND} --build ${SCRATCH}/build)
  foreach(program IN LISTS programs)
    run(${SCRATCH}/build/${program})
  endforeach()
endfunction()

# Without a build type the compiler optimizes.
run(${CMAKE_COMMAND} -S ${source} -B ${SCRATCH}/plain -DCMAKE_CXX_COMPILER=${COMPILER}
  -DSTARLING_BUILD_TESTS=OFF -DSTARLING_BUILD_BENCH=OFF -DSTARLING_BUILD_EXAMPLES=OFF)
file(STRINGS ${SCRATCH}/plain/CMakeCache.txt build_type REGEX "^CMAKE_BUILD_TYPE:")
if(NOT build_type MATCHES "=Release$")
  message(FATAL_ERROR "a plain configure gives ${build_type}")
endif()

# A project that includes the sources can ask for the large units, as the embedding guide says.
file(WRITE ${SCRATCH}/parent/CMakeLists.txt "cmake_minimum_required(VERSION 3.25)
project(parent LANGUAGES CXX)
set(STARLING_UNITY ON)
add_subdirectory([[${source}]] starling)
")
run(${CMAKE_COMMAND} -S ${SCRATCH}/parent -B ${SCRATCH}/nested -DCMAKE_CXX_COMPILER=${COMPILER})
if(NOT EXISTS ${SCRATCH}/nested/starling/units)
  message(FATAL_ERROR "add_subdirectory ignores STARLING_UNITY")
endif()

consume(${BUILD})
foreach(file IN ITEMS man/man1/starling.1 man/man1/starling-set.1
    bash-completion/completions/starling zsh/site-functions/_starling
    fish/vendor_completions.d/starling.fish)
  if(NOT EXISTS ${SCRATCH}/prefix/share/${file})
    message(FATAL_ERROR "the installation has no share/${file}")
  endif()
endforeach()
if(SHARED)
  run(${CMAKE_COMMAND} -S ${source} --preset shared)
  # What is not built yet, the installation builds.
  file(GLOB built ${source}/build/shared/libstarling*)
  if(built)
    file(REMOVE ${built})
  endif()
  consume(${source}/build/shared)
endif()
