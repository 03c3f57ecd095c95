target_sources(starling_server PRIVATE
  common/catalogue.cpp
  common/connection_string.cpp
  common/descriptor.cpp
  common/json.cpp
  common/moments.cpp
  common/places.cpp
  common/words.cpp
  console/page.cpp
  console/routes_console.cpp
  documents/decisions.cpp
  documents/documents.cpp
  documents/entry_json.cpp
  documents/events.cpp
  documents/mail.cpp
  documents/metrics.cpp
  documents/otlp.cpp
  documents/policy.cpp
  http/certificate.cpp
  http/channel.cpp
  http/client.cpp
  http/client_sockets.cpp
  http/exchange.cpp
  http/headers.cpp
  http/json_meter.cpp
  http/lasting.cpp
  http/message.cpp
  http/paged_stream.cpp
  http/pool.cpp
  http/problem.cpp
  http/remote_dial.cpp
  http/remote_mesh.cpp
  http/remote_peer.cpp
  http/server.cpp
  http/server_memory.cpp
  http/tls.cpp
  http/traceparent.cpp
  local/announcement.cpp
  local/door.cpp
  local/local_socket.cpp
  routes/access/console_access.cpp
  routes/access/console_secrets.cpp
  routes/access/port.cpp
  routes/access/remote_access.cpp
  routes/access/routes_connect.cpp
  routes/access/routes_endpoints.cpp
  routes/access/routes_tokens.cpp
  routes/deciding/routes_agreement.cpp
  routes/deciding/routes_limits.cpp
  routes/deciding/routes_votes.cpp
  routes/events/cloud_events.cpp
  routes/events/portable_cursor.cpp
  routes/events/routes_events.cpp
  routes/events/routes_groups.cpp
  routes/events/routes_mail.cpp
  routes/mesh/routes_agents.cpp
  routes/mesh/routes_doctor.cpp
  routes/mesh/routes_node.cpp
  routes/mesh/routes_policy.cpp
  routes/mesh/routes_recovery.cpp
  routes/mesh/routes_removals.cpp
  routes/mesh/routes_upgrade.cpp
  routes/openapi/openapi.cpp
  routes/openapi/response_schemas.cpp
  routes/requests/fields.cpp
  routes/requests/long_bodies.cpp
  routes/requests/request_headers.cpp
  routes/routes.cpp
  routes/state/key_record_json.cpp
  routes/state/routes_contracts.cpp
  routes/state/routes_sql.cpp
  routes/state/routes_state.cpp
  routes/state/routes_transfer.cpp
  routes/state/routes_watches.cpp
  routes/tasks/bids.cpp
  routes/tasks/routes_bids.cpp
  routes/tasks/routes_holds.cpp
  routes/tasks/routes_builds.cpp
  routes/tasks/routes_costs.cpp
  routes/tasks/routes_pauses.cpp
  routes/tasks/routes_steps.cpp
  routes/tasks/routes_tasks.cpp
  sql/memory.cpp
  sql/query.cpp
  sql/state_table.cpp
  sql/statement.cpp
  sql/table.cpp
  sql/tables.cpp
  sql/time_check.cpp
  sql/virtual_tables.cpp
  tools/routes_tools.cpp
  tools/tools.cpp
  tools/tools_acts.cpp
  tools/tools_events.cpp
  tools/tools_mail.cpp
  tools/tools_mesh.cpp
  tools/tools_results.cpp
  tools/tools_state.cpp
  tools/tools_tasks.cpp
  tools/tool_choice.cpp
  tools/tool_schemas.cpp
  tools/tools_sql.cpp
  tools/tools_limits.cpp
  tools/tools_pauses.cpp
  tools/tools_skills.cpp
  tools/tools_votes.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/response_texts.cpp
)

# The schemas of the responses are text, which routes/openapi/response_schemas.cpp reads.
file(GLOB feature_schemas CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/features/*/schemas.txt)
set(schemas_text "")
foreach(file routes/openapi/schemas.txt ${feature_schemas})
  file(READ ${file} text)
  string(APPEND schemas_text "${text}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
endforeach()
configure_file(routes/openapi/response_texts.cpp.in response_texts.cpp @ONLY)
# A unit of its own, so that a change of the text does not recompile the server.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/response_texts.cpp
  TARGET_DIRECTORY starling_server PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
