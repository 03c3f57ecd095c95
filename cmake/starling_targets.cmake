include_guard()
include(${CMAKE_CURRENT_LIST_DIR}/starling_tests.cmake)

# How every target of the tree is compiled, and the components, library and program made of
# them.

if(PROJECT_IS_TOP_LEVEL)
  find_program(STARLING_CCACHE ccache)
  if(STARLING_CCACHE AND "${CMAKE_CXX_COMPILER_LAUNCHER}" MATCHES "^$|ccache$")
    set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}
      sh ${CMAKE_CURRENT_LIST_DIR}/with_ccache.sh ${STARLING_CCACHE})
  endif()
endif()

# starling_link_quickly(): the targets that follow use mold, if it is installed. Each test program
# links most of the tree. What users run keeps the default linker.
function(starling_link_quickly)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold STARLING_HAS_MOLD)
  if(STARLING_HAS_MOLD)
    # A linker that forks would run on after its job has ended.
    add_link_options(-fuse-ld=mold LINKER:--no-fork)
  endif()
endfunction()

if(STARLING_SANITIZE)
  add_compile_options(
    -fsanitize=${STARLING_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  # Checks at every use of a pointer take a third of the time to compile. The address sanitizer
  # tells a null pointer anyway; fuzz targets and scripts/nightly have all of them.
  if(NOT STARLING_POINTER_CHECKS)
    add_compile_options(-fno-sanitize=null,alignment,object-size,vptr)
  endif()
  add_link_options(-fsanitize=${STARLING_SANITIZE})
endif()

set(STARLING_UNITY_SOURCES 0 CACHE STRING
  "Sources per unit when STARLING_UNITY is on; 0 takes the units of cmake/starling_units.cmake")

include(${CMAKE_CURRENT_LIST_DIR}/starling_jobs.cmake)
starling_core_count(starling_cores)
starling_jobs(starling_compilers "" ${starling_cores})
# Only Ninja has pools. With Make, the caller's -j decides.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_GENERATOR MATCHES Ninja)
  set(level "$ENV{CMAKE_BUILD_PARALLEL_LEVEL}")
  if(level MATCHES "^[1-9][0-9]*$" AND level LESS 10000)
    set(starling_compilers ${level})
  elseif(NOT level STREQUAL "")
    message(FATAL_ERROR "Invalid CMAKE_BUILD_PARALLEL_LEVEL: ${level}, expected 1 to 9999")
  endif()
  message(STATUS "Compilers at once: ${starling_compilers}")
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS starling_compilers=${starling_compilers})
  set(CMAKE_JOB_POOL_COMPILE starling_compilers)
  set(CMAKE_JOB_POOL_LINK starling_compilers)
endif()
if(STARLING_UNITY OR PROJECT_IS_TOP_LEVEL)
  # By default, GCC collects garbage whenever its heap has doubled. That wastes time on a small
  # heap, and memory on a large one.
  add_compile_options(
    "$<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576;--param=ggc-min-expand=35>")
  # GCC would inline the recursive destructor of each std::map into itself, eight levels deep.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=max-inline-recursive-depth-auto=0>)
endif()

# starling_optimize_less(target...): for code that no request passes through.
function(starling_optimize_less)
  foreach(target IN LISTS ARGN)
    target_compile_options(${target} PRIVATE "$<$<CONFIG:Release,RelWithDebInfo>:-O1;-g0>")
  endforeach()
endfunction()

# starling_compile(target): language, warnings, and floating point that is the same everywhere.
function(starling_compile target)
  target_compile_features(${target} PRIVATE cxx_std_20)
  set_target_properties(${target} PROPERTIES
    CXX_EXTENSIONS OFF POSITION_INDEPENDENT_CODE ON
    CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON
    UNITY_BUILD ${STARLING_UNITY} UNITY_BUILD_BATCH_SIZE ${STARLING_UNITY_SOURCES})
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
  target_compile_options(${target} PRIVATE
    -ffp-contract=off -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=
    -fmacro-prefix-map=../../=       # the same folder, after ccache has made the paths relative
    -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wnon-virtual-dtor
    -Wold-style-cast -Woverloaded-virtual -Wswitch-enum
    # In a unity build a local name would shadow what other files keep to themselves.
    $<$<NOT:$<BOOL:${STARLING_UNITY}>>:-Wshadow>
    $<$<BOOL:${STARLING_WERROR}>:-Werror>)
endfunction()

# starling_component(name folder [component...]): one object library per folder and the components
# it may use. The folder's CMakeLists.txt lists the sources:
#   target_sources(starling_<name> PRIVATE NAME.cpp ...)
function(starling_component name folder)
  starling_part(${ARGV})
  add_subdirectory(${folder})
endfunction()

# starling_part(name folder [component...]): the same, in the folder of a later component.
function(starling_part name folder)
  set(target starling_${name})
  set(closure ${ARGN})
  foreach(used IN LISTS ARGN)
    get_property(further GLOBAL PROPERTY STARLING_CLOSURE_${used})
    list(APPEND closure ${further})
  endforeach()
  list(REMOVE_DUPLICATES closure)
  set_property(GLOBAL PROPERTY STARLING_CLOSURE_${name} "${closure}")
  set_property(GLOBAL PROPERTY STARLING_FOLDER_${name} ${folder})

  add_library(${target} OBJECT)
  starling_compile(${target})
  target_link_libraries(${target} PUBLIC tl::expected)
  # A list file is a source that compiles to nothing: a folder without code still configures.
  target_sources(${target} PRIVATE ${PROJECT_SOURCE_DIR}/${folder}/CMakeLists.txt)
  set_target_properties(${target} PROPERTIES LINKER_LANGUAGE CXX)
endfunction()

# starling_objects(out name...): the object libraries of these components and of all they use.
function(starling_objects out)
  set(names ${ARGN})
  foreach(name IN LISTS ARGN)
    if(NOT TARGET starling_${name})
      message(FATAL_ERROR "there is no component called ${name}")
    endif()
    get_property(closure GLOBAL PROPERTY STARLING_CLOSURE_${name})
    list(APPEND names ${closure})
  endforeach()
  list(REMOVE_DUPLICATES names)
  # The linker keeps the first copy of an inline function, so components with cold units come last.
  foreach(name node runtime sim server cli_core cli)
    if(name IN_LIST names)
      list(REMOVE_ITEM names ${name})
      list(APPEND names ${name})
    endif()
  endforeach()
  list(TRANSFORM names PREPEND starling_)
  set(${out} ${names} PARENT_SCOPE)
endfunction()

# The one library for users: the objects of everything an embedding program runs, in one archive
# or in one shared object that exports only what STARLING_EXPORT marks.
function(starling_library)
  starling_objects(components runtime)
  list(TRANSFORM components REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>" OUTPUT_VARIABLE objects)
  add_library(starling ${objects} ${PROJECT_SOURCE_DIR}/CMakeLists.txt)
  add_library(starling::starling ALIAS starling)
  set_target_properties(starling PROPERTIES
    LINKER_LANGUAGE CXX VERSION ${PROJECT_VERSION}
    SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  target_compile_features(starling PUBLIC cxx_std_20)
  target_include_directories(starling PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_link_libraries(starling PUBLIC tl::expected PRIVATE ${STARLING_PRIVATE_DEPENDENCIES})
endfunction()

# starling_extension(target name component...): the archive starling::<name>, on top of the library.
function(starling_extension target name)
  list(TRANSFORM ARGN PREPEND starling_ OUTPUT_VARIABLE components)
  get_target_property(library_type starling TYPE)
  if(library_type STREQUAL SHARED_LIBRARY)
    # The shared library hides what these components use, so the archive brings its own copy.
    starling_objects(components ${ARGN})
  endif()
  list(TRANSFORM components REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>" OUTPUT_VARIABLE objects)
  add_library(${target} STATIC ${objects} ${PROJECT_SOURCE_DIR}/CMakeLists.txt)
  add_library(starling::${name} ALIAS ${target})
  set_target_properties(${target} PROPERTIES
    LINKER_LANGUAGE CXX EXPORT_NAME ${name} OUTPUT_NAME starling_${name})
  target_link_libraries(${target} PUBLIC starling PRIVATE ${STARLING_PRIVATE_DEPENDENCIES})
endfunction()

# The program, and the one of scripts/demo, which links the same objects without the simulator and
# the commands that cli/left_out.cpp names.
function(starling_programs)
  add_library(starling_main OBJECT ${PROJECT_SOURCE_DIR}/cli/main.cpp)
  add_executable(starling_program)
  add_executable(starling_demo ${PROJECT_SOURCE_DIR}/cli/left_out.cpp)
  set_target_properties(starling_program starling_demo PROPERTIES OUTPUT_NAME starling)
  set_target_properties(starling_demo PROPERTIES RUNTIME_OUTPUT_DIRECTORY demo)
  # CMake reserves room for this path with empty entries, so the loader would look for each of the
  # system's libraries in the current directory first. Only a shared libstarling needs the path.
  if(BUILD_SHARED_LIBS)
    file(RELATIVE_PATH libraries_from_programs
      /${CMAKE_INSTALL_BINDIR} /${CMAKE_INSTALL_LIBDIR})
    set_target_properties(starling_program PROPERTIES
      INSTALL_RPATH "\$ORIGIN/${libraries_from_programs}")
  endif()
  foreach(target starling_main starling_program starling_demo)
    starling_compile(${target})
    # CMake's own units have absolute paths, so another clone would miss them in the compiler cache.
    set_target_properties(${target} PROPERTIES UNITY_BUILD OFF)
  endforeach()
  target_link_libraries(starling_main PUBLIC tl::expected)
  # A shared library hides what the simulator is made of, so the program brings its own objects.
  starling_objects(all cli)
  starling_objects(core cli_core)
  target_link_libraries(starling_program PRIVATE starling_main ${all} starling)
  target_link_libraries(starling_demo PRIVATE starling_main ${core})
  if(NOT STARLING_SANITIZE)
    target_link_libraries(starling_main PRIVATE PkgConfig::jemalloc)
    # scripts/layout needs the relocations to move code. Stripping the program removes them.
    target_link_options(starling_program PRIVATE LINKER:--emit-relocs)
  endif()
  if(STARLING_SANITIZE MATCHES address)
    # Relocating the sanitizers' tables would double the time of each command in a test.
    target_link_options(starling_program PRIVATE -no-pie)
  endif()
endfunction()

# starling_fuzz(name SOURCES NAME_fuzz.cpp ... COMPONENTS gossip ...): one program fuzz/<name> that
# libFuzzer feeds. The sanitizers of the build (STARLING_SANITIZE) hold its eyes open.
function(starling_fuzz name)
  cmake_parse_arguments(PARSE_ARGV 1 fuzz "" "" "SOURCES;COMPONENTS")
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    message(FATAL_ERROR "libFuzzer comes with clang: cmake --preset fuzz")
  endif()
  starling_objects(components ${fuzz_COMPONENTS})
  add_executable(${name} ${fuzz_SOURCES})
  starling_compile(${name})
  set_target_properties(${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/fuzz)
  target_link_libraries(${name} PRIVATE ${components})
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  if(NOT TARGET fuzz_targets)
    add_custom_target(fuzz_targets)
  endif()
  add_dependencies(fuzz_targets ${name})
endfunction()
