# What a few nodes do, as texts.
starling_test(scenarios PROGRAM sim_test LABELS sim SOURCES
  scenario_test.cpp
  task_stage.cpp
  member_stage.cpp
  register_stage.cpp)
