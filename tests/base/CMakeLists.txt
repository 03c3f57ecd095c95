starling_test(base_test PROGRAM base_test SOURCES
  bytes_test.cpp
  codec_test.cpp
  condition_test.cpp
  decimals_test.cpp
  effects_test.cpp
  fields_test.cpp
  hash_index_test.cpp
  hash_test.cpp
  hlc_test.cpp
  interner_test.cpp
  invariants_test.cpp
  probes_test.cpp
  quick_hash_test.cpp
  rng_test.cpp
  trace_test.cpp
  value_codec_test.cpp)
