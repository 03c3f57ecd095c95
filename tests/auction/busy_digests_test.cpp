// These cases check the digests that a node sends for short and long tasks.
#include "tests/auction/parts.hpp"

namespace starling::auction::part {
namespace {

// A node whose one worker has just become busy.
struct BusyNode : Parts {
    BusyNode() {
        digests.link_up(bob, out);
        digests.link_up(eve, out);
        digests.set_own("quote", 1, 1, BootTime{59min});
        digests.on_tick(BootTime{59min}, out);
        digests.set_own("quote", 0, 1, BootTime{1h});
    }

    std::vector<NodeId> told_at(Duration since) {
        out.clear();
        digests.on_tick(BootTime{1h + since}, out);
        std::vector<NodeId> nodes;
        for (const Outgoing& frame : out.outgoing()) nodes.push_back(frame.to);
        return nodes;
    }
};

TEST_CASE("after a short task, only the node that was refused gets a notice",
          "[auction][digests]") {
    BusyNode parts;
    CHECK(parts.digests.tell_own(bob, "quote").count == 0);
    CHECK(parts.told_at(0ms).empty());
    parts.digests.set_own("quote", 1, 1, BootTime{1h + 5ms});
    CHECK(parts.told_at(5ms) == std::vector{bob});
    CHECK(parts.last<DigestNews>().is_notice);
    CHECK(parts.told_at(1s).empty());
}

TEST_CASE("a later flood makes up for a lost award or notice", "[auction][digests]") {
    BusyNode parts;
    parts.digests.set_own("quote", 1, 1, BootTime{1h + 5ms});
    CHECK(parts.digests.next_deadline() == BootTime{1h + 2005ms});
    CHECK(parts.told_at(2005ms) == std::vector{bob, eve});
    CHECK(parts.last<DigestNews>().digests[0].skills[0].free == 1);
    CHECK_FALSE(parts.digests.next_deadline());
}

TEST_CASE("floods show the start and the end of a long task", "[auction][digests]") {
    BusyNode parts;
    CHECK(parts.told_at(1s) == std::vector{bob, eve});
    CHECK(parts.last<DigestNews>().digests[0].skills[0].free == 0);
    parts.digests.set_own("quote", 1, 1, BootTime{1h + 2s});
    CHECK(parts.told_at(2s) == std::vector{bob, eve});
    CHECK(parts.last<DigestNews>().digests[0].skills[0].free == 1);
}

}  // namespace
}  // namespace starling::auction::part
