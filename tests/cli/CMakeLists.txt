starling_test(cli PROGRAM cli_test
  SOURCES acp_test.cpp arguments_test.cpp bench_client_test.cpp bench_history_test.cpp
    assignment_json_test.cpp
    catalogue_test.cpp commands_test.cpp follow_test.cpp http_server_test.cpp load_numbers_test.cpp
    load_source_test.cpp mcp_protocol_test.cpp programs_test.cpp results_test.cpp sim_child_test.cpp
    sim_commands_test.cpp sim_sweep_test.cpp simulate_test.cpp new_agent_test.cpp help_test.cpp
    publish_test.cpp)

starling_test(cli_values PROGRAM cli_test
  SOURCES round_trip_test.cpp unopened_values_test.cpp values_test.cpp)

starling_script_test(everyday LABELS cluster TIMEOUT 60
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/everyday_test.py)
starling_script_test(ending LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/ending_test.py)
starling_script_test(finding LABELS cluster TIMEOUT 60
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/finding_test.py)
starling_script_test(machine LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/machine_test.py)
starling_script_test(interface LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/interface_test.py -v)
starling_script_test(events LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/events_test.py)
starling_script_test(cloud_events LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/cloud_events_test.py)
starling_script_test(http_semantics LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/http_semantics_test.py)
starling_script_test(resumed_streams LABELS cluster TIMEOUT 60
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/resume_test.py)
starling_script_test(mail LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mail_test.py)
starling_script_test(contract_commands LABELS cluster TIMEOUT 60
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/contracts_test.py)
starling_script_test(policy_commands LABELS cluster TIMEOUT 60
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/policy_test.py)
starling_script_test(command_options LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/options_test.py)
starling_script_test(command_settings LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/settings_test.py)
starling_script_test(run_events LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run_events_test.py)
starling_script_test(http_clients LABELS cluster TIMEOUT 400
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/clients_test.py)
starling_script_test(process_tree LABELS cluster TIMEOUT 180
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/process_tree_test.py)
starling_script_test(leases LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/leases_test.py)
starling_script_test(locks LABELS cluster TIMEOUT 180
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/locks_test.py)
starling_script_test(mcp LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mcp_test.py)
starling_script_test(mcp_access LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mcp_access_test.py)
starling_script_test(listings LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/listings_test.py)
starling_script_test(file_modes LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/file_modes_test.py)
starling_script_test(work LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/work_test.py)
starling_script_test(step_commands LABELS cluster TIMEOUT 180
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/steps_test.py)
starling_script_test(replay_commands LABELS cluster TIMEOUT 180
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/replay_test.py)
starling_script_test(lock_commands LABELS cluster TIMEOUT 180
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/task_locks_test.py)
starling_script_test(cost_commands LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/costs_test.py)
starling_script_test(bid_commands LABELS cluster TIMEOUT 120
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bids_test.py)
starling_script_test(sim_sweep LABELS cluster TIMEOUT 60
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/sim_sweep_test.py)
