#include "runtime/transport/bundle.hpp"

#include "base/protocol.hpp"
#include "tests/runtime/station.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::io::bundle_test {
namespace {

using tests::linked;
using tests::Station;
using tests::until;

Bytes bundle_of(std::size_t frames) {
    Bundle bundle;
    const auto header = node::header_bytes({protocol, Kind::grant, LinkId{7}, 0});
    for (std::size_t i = 0; i < frames; ++i) bundle.add(header, view_of("body"));
    return copy_of(view_in(bundle.take().message));
}

TEST_CASE("a bundle of one frame is that frame", "[io][bundle]") {
    CHECK(node::read_header(bundle_of(1))->kind == Kind::grant);
    CHECK(frames_in(bundle_of(Bundle::frames_max)) == Bundle::frames_max);
}

TEST_CASE("a bundle that is cut inside a frame gives none of its frames", "[io][bundle]") {
    const Bytes whole = bundle_of(3);
    for (std::size_t size = bundle_of(2).size() + 1; size < whole.size(); ++size) {
        std::vector<std::size_t> sizes;
        for_each_frame(ByteView(whole).first(size),
                       [&](ByteView frame) { sizes.push_back(frame.size()); });
        CHECK(sizes == std::vector{size});
    }
}

TEST_CASE("bundled frames keep their order among large ones", "[io][bundle]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    bob.frames.clear();
    const auto sent_before = ann.transport->numbers().frames_sent;
    std::vector<std::string> sent;
    for (std::size_t i = 0; i < 300; ++i) {
        const std::size_t padding = i % 100 == 99 ? 50'000 : i < 100 ? 0 : 1'000;
        sent.push_back(std::to_string(i) + std::string(padding, '.'));
        ann.send(bob, Kind::cfp, sent.back());
    }
    ann.transport->flush();
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.size() == sent.size(); }));
    for (std::size_t i = 0; i < sent.size(); ++i) REQUIRE(bob.frames[i].text() == sent[i]);
    CHECK(ann.transport->numbers().frames_sent - sent_before == sent.size());
}

TEST_CASE("a kind from 128 on arrives alone, in a bundle and in fragments", "[io][bundle]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    bob.frames.clear();
    const Kind kind{GENERATE(std::uint8_t{128}, std::uint8_t{255})};
    CHECK(level_of(kind) == level_17);
    const std::vector<std::string> sent{"a", "b", "c", std::string(200'000, 'd'), "end"};
    for (const std::string& each : sent) ann.send(bob, kind, each);
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.size() == sent.size(); }));
    for (std::size_t i = 0; i < sent.size(); ++i) {
        CHECK(bob.frames[i].kind() == kind);
        CHECK(bob.frames[i].text() == sent[i]);
    }
}

TEST_CASE("a burst that exceeds the window arrives frame by frame", "[io][bundle]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    const auto before = ann.transport->numbers().frames_sent;
    bob.frames.clear();
    for (char letter = 'a'; letter < 'i'; ++letter) {
        ann.send(bob, Kind::routed_bulk, std::string(2'100, letter));
    }
    ann.transport->flush();
    // As one bundle, no frame would be complete before the whole burst has left.
    CHECK(ann.transport->numbers().frames_sent > before);
    REQUIRE(until({&ann, &bob}, [&] { return bob.frames.size() == 8; }));
    CHECK(std::ranges::is_sorted(bob.frames, {}, [](const auto& each) { return each.text(); }));
}

TEST_CASE("small frames wait in a bundle", "[io][bundle]") {
    Station ann(1);
    Station bob(2);
    REQUIRE(linked(ann, bob));
    const auto sent = [&] { return ann.transport->numbers().frames_sent; };
    const auto before = sent();
    ann.send(bob, Kind::grant, "one");
    ann.send(bob, Kind::grant, "two");
    CHECK(sent() == before);

    SECTION("and leave at a flush") {
        ann.transport->flush();
        CHECK(sent() == before + 2);
    }
    SECTION("and each counts as dropped if the link ends first") {
        ann.transport->run({LinkAction::hang_up, bob.id, {}, {}, {}}, "", read_clocks());
        ann.transport->flush();
        CHECK(ann.transport->numbers().frames_dropped == 2);
    }
}

}  // namespace
}  // namespace starling::io::bundle_test
