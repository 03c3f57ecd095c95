// The router's frames, and what they hold.
#include "node/routes/route_frames.hpp"
#include "tests/fuzz/wire.hpp"

using namespace starling::node::routes;

STARLING_FUZZ_MESSAGES(HopNews, Report, Packet, Contents)
