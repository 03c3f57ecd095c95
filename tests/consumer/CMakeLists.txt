# A program of somebody else's, built against an installed Starling, and one that simulates agents.
cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES CXX)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)  # with CMAKE_UNITY_BUILD, each target is one unit

# Where a package is missing that Starling needs, a project that can do without Starling goes on.
function(find_in_vain missing)
  find_package(starling 0.1 QUIET COMPONENTS sim)
  if(starling_FOUND OR NOT starling_NOT_FOUND_MESSAGE MATCHES ${missing})
    message(FATAL_ERROR
      "without ${missing}: found '${starling_FOUND}', ${starling_NOT_FOUND_MESSAGE}")
  endif()
endfunction()
unset(sodium_FOUND CACHE)              # an earlier configure found it
set(ENV{PKG_CONFIG_LIBDIR} /nowhere)
find_in_vain(libsodium-dev)
unset(ENV{PKG_CONFIG_LIBDIR})
set(CMAKE_DISABLE_FIND_PACKAGE_fmt ON)
find_in_vain(libfmt-dev)
unset(CMAKE_DISABLE_FIND_PACKAGE_fmt)

find_package(starling 0.1 REQUIRED COMPONENTS sim server)
add_executable(consumer
  calls/asks.cpp
  calls/basic.cpp
  calls/bids.cpp
  calls/connect.cpp
  calls/causes.cpp
  calls/diagnosis.cpp
  calls/overview.cpp
  calls/features.cpp
  calls/consults.cpp
  calls/groups.cpp
  calls/handlers.cpp
  calls/limits.cpp
  calls/listings.cpp
  calls/locks.cpp
  calls/mail.cpp
  calls/marks.cpp
  calls/pauses.cpp
  calls/questions.cpp
  calls/removals.cpp
  calls/search.cpp
  calls/schedules.cpp
  calls/steps.cpp
  calls/tokens.cpp
  calls/upgrade.cpp
  calls/votes.cpp
  main.cpp)
target_link_libraries(consumer PRIVATE starling::starling)
target_compile_options(consumer PRIVATE -iquote ${CMAKE_CURRENT_LIST_DIR}/../..)
add_executable(consumer_sim simulate.cpp)
target_link_libraries(consumer_sim PRIVATE starling::sim)

# The same program with the CMake package, and with the flags of pkg-config.
add_library(serving OBJECT serve.cpp)
target_link_libraries(serving PRIVATE starling::starling)
add_executable(consumer_server $<TARGET_OBJECTS:serving>)
target_link_libraries(consumer_server PRIVATE starling::server)
pkg_check_modules(flags REQUIRED starling-server)
add_executable(consumer_pkg_config $<TARGET_OBJECTS:serving>)
target_link_libraries(consumer_pkg_config PRIVATE ${flags_LDFLAGS})
target_link_directories(consumer_pkg_config PRIVATE ${flags_LIBRARY_DIRS})

# A program with a log of its own: its spdlog and that of nobody else.
find_package(spdlog REQUIRED)
add_executable(consumer_host host.cpp)
target_link_libraries(consumer_host PRIVATE starling::starling spdlog::spdlog_header_only)

# Programs that check results, compiled with the usual warnings.
find_package(Catch2 REQUIRED)
add_library(behaviour OBJECT
  behaviour/main.cpp behaviour/values.cpp behaviour/names.cpp behaviour/identities.cpp
  behaviour/node.cpp behaviour/state.cpp behaviour/agreement.cpp behaviour/work.cpp
  behaviour/agent.cpp behaviour/clerk.cpp)
target_link_libraries(behaviour PUBLIC starling::starling)
add_executable(consumer_behaviour behaviour/simulator.cpp)
target_link_libraries(consumer_behaviour PRIVATE behaviour starling::sim)
add_executable(consumer_behaviour_library no_simulator.cpp)
target_link_libraries(consumer_behaviour_library PRIVATE behaviour)
add_executable(consumer_behaviour_test behaviour/sim_catch.cpp)
target_link_libraries(consumer_behaviour_test PRIVATE starling::sim Catch2::Catch2WithMain)
if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
  target_include_directories(consumer_behaviour_test PRIVATE ../catch3)
endif()
foreach(target behaviour consumer_behaviour consumer_behaviour_library consumer_behaviour_test)
  target_compile_options(${target} PRIVATE
    -iquote ${CMAKE_CURRENT_LIST_DIR}/../.. -Wall -Wextra -Werror -Wno-error=switch)
endforeach()
