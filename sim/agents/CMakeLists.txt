# Sources by hand, one a line: target_sources(starling_agents PRIVATE NAME.cpp)
target_sources(starling_agents PRIVATE
  agent_load.cpp
  agent_machine.cpp
  agent_process.cpp
  answer_time.cpp
  explore.cpp
  figures.cpp
  outside.cpp
  public_world.cpp
  rules.cpp
  stage.cpp
  steering.cpp
  sweep.cpp
  view.cpp
  witness.cpp)

# It means the simulator's World; the public one is in an inline namespace and has the same name.
set_source_files_properties(stage.cpp TARGET_DIRECTORY starling_agents
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
