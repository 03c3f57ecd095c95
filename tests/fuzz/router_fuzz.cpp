// Members that sign and seal whatever they like, to the end of a line of three with a map.
//
// An input is a list of items: size (two bytes, big-endian), form, bytes. The forms are a beat or a
// packet of the neighbour, a report that it signs, and the contents of a packet from the far end.
// A seal or a signature would otherwise keep a fuzzer from all that lies behind it.
#include "node/routes/route_frames.hpp"
#include "node/routes/seals.hpp"
#include "tests/node/route_world.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

std::pair<Kind, Bytes> frame_for(const RouteWorld& world, std::uint8_t form, ByteView bytes) {
    if (form == 0) return {Kind::hop_news, copy_of(bytes)};
    if (form == 1) return {Kind::routed_bulk, copy_of(bytes)};
    if (form == 2) {
        const Signature signature = world.setup_of(1).key.sign(routes::Report::domain, bytes);
        return {Kind::hop_news, encoded(routes::HopNews{.reports = {{copy_of(bytes), signature}}})};
    }
    const routes::Path path{world.id(2).prefix(), world.id(1).prefix(), world.id(0).prefix()};
    routes::Seals seals(world.setup_of(2));
    return {Kind::routed_votes,
            encoded(*seals.seal({world.id(0), world.setup_of(0).boot}, path, bytes))};
}

void take(ByteView input) {
    RouteWorld world(3);
    world.cut(0, 2);
    world.run(100ms);
    const Bytes start = encoded(routes::HopNews{.left_ms = 60'000});
    world.inject({1, 0, world.frame_of(1, 0, Kind::hop_news, start)});
    world.run(300ms);
    while (input.size() >= 3) {
        const std::size_t claimed = input[0] * 256U + input[1];
        const std::uint8_t form = input[2] % 4;
        input = input.subspan(3);
        const ByteView bytes = input.first(std::min(claimed, input.size()));
        input = input.subspan(bytes.size());
        const auto [kind, body] = frame_for(world, form, bytes);
        world.inject({1, 0, world.frame_of(1, 0, kind, body)});
        world.send(0, 2, Kind::accept, body);
        world.run(10ms);
    }
}

}  // namespace
}  // namespace starling::node

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
    starling::node::take({bytes, size});
    return 0;
}
