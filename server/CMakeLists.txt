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
  documents/events.cpp
  documents/mail.cpp
  documents/metrics.cpp
  documents/otlp.cpp
  documents/policy.cpp
  http/certificate.cpp
  http/channel.cpp
  http/client.cpp
  http/exchange.cpp
  http/headers.cpp
  http/lasting.cpp
  http/message.cpp
  http/paged_stream.cpp
  http/pool.cpp
  http/problem.cpp
  http/remote_dial.cpp
  http/remote_mesh.cpp
  http/remote_peer.cpp
  http/server.cpp
  http/tls.cpp
  http/traceparent.cpp
  routes/bids.cpp
  routes/cloud_events.cpp
  routes/console_access.cpp
  routes/console_secrets.cpp
  routes/fields.cpp
  routes/key_record_json.cpp
  routes/openapi.cpp
  routes/port.cpp
  routes/portable_cursor.cpp
  routes/remote_access.cpp
  routes/request_headers.cpp
  routes/response_schemas.cpp
  routes/route_scopes.cpp
  routes/routes.cpp
  routes/routes_agents.cpp
  routes/routes_agreement.cpp
  routes/routes_asks.cpp
  routes/routes_bids.cpp
  routes/routes_causes.cpp
  routes/routes_claims.cpp
  routes/routes_conflicts.cpp
  routes/routes_connect.cpp
  routes/routes_doctor.cpp
  routes/routes_consults.cpp
  routes/routes_contracts.cpp
  routes/routes_endpoints.cpp
  routes/routes_events.cpp
  routes/routes_features.cpp
  routes/routes_groups.cpp
  routes/routes_holds.cpp
  routes/routes_limits.cpp
  routes/routes_listings.cpp
  routes/routes_mail.cpp
  routes/routes_node.cpp
  routes/routes_removals.cpp
  routes/routes_overview.cpp
  routes/routes_pauses.cpp
  routes/routes_policy.cpp
  routes/routes_questions.cpp
  routes/routes_recovery.cpp
  routes/routes_schedules.cpp
  routes/routes_state.cpp
  routes/routes_steps.cpp
  routes/routes_tasks.cpp
  routes/routes_tokens.cpp
  routes/routes_transfer.cpp
  routes/routes_votes.cpp
  routes/routes_watches.cpp
  tools/routes_tools.cpp
  tools/tools.cpp
  tools/tools_acts.cpp
  tools/tools_causes.cpp
  tools/tools_events.cpp
  tools/tools_mail.cpp
  tools/tools_mesh.cpp
  tools/tools_results.cpp
  tools/tools_state.cpp
  tools/tools_tasks.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/response_texts.cpp
)

# The schemas of the responses are text, which routes/response_schemas.cpp reads.
file(READ routes/schemas.txt schemas_text)
file(READ routes/responses.txt responses_text)
configure_file(routes/response_texts.cpp.in response_texts.cpp @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
  routes/schemas.txt routes/responses.txt)
# A unit of its own, so that a change of the text does not recompile the server.
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/response_texts.cpp
  TARGET_DIRECTORY starling_server PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
