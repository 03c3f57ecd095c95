# The Catch2 programs. The folders add the cases with starling_test, and define the worlds.
#
# Each unit parses Catch2 and instantiates the same templates again, so there are few of them. A
# unit must compile within 2 GiB: SOURCES_PER_UNIT divides the programs that would need more.

set(runtime_libraries
  cppzmq ${STARLING_MSGPACK} ${STARLING_HASHES} SQLite::SQLite3 fmt::fmt Threads::Threads)

starling_test_program(base_test COMPONENTS base)
starling_test_program(crdt_test COMPONENTS crdt WORLDS crdt_world LIBRARIES rapidcheck)
starling_test_program(gossip_test COMPONENTS gossip)
starling_test_program(quorum_test COMPONENTS quorum WORLDS quorum_world)
starling_test_program(auction COMPONENTS auction WORLDS auction_world)
starling_test_program(journal COMPONENTS journal WORLDS faulty_disk LIBRARIES SQLite::SQLite3)
starling_test_program(node_test COMPONENTS node WORLDS village crdt_world SOURCES_PER_UNIT 23)
starling_test_program(released_test COMPONENTS node WORLDS village)
starling_test_program(runtime_test COMPONENTS runtime WORLDS faulty_disk
  LIBRARIES ${runtime_libraries})
starling_test_program(sim_test COMPONENTS sim WORLDS auction_world quorum_world
  SOURCES_PER_UNIT 32)
# The public sim::World and the simulator's own cannot be in one unit.
starling_test_program(agents_test COMPONENTS agents LIBRARIES ${runtime_libraries})
starling_test_program(cli_test COMPONENTS cli
  LIBRARIES ${runtime_libraries} Boost::program_options nlohmann_json::nlohmann_json
    PkgConfig::seccomp rapidcheck)
