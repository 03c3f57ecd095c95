#include "runtime/cluster/peer_list.hpp"

#include "runtime/cluster/slurm.hpp"

#include <catch2/catch.hpp>

namespace starling::io::peer_list_test {
namespace {

using Texts = std::vector<std::string>;

TEST_CASE("a Slurm host list expands in order and keeps leading zeros", "[io][peers]") {
    CHECK(expand_hostlist("n[08-10,12],login") == Texts{"n08", "n09", "n10", "n12", "login"});
    CHECK(expand_hostlist("r[1-2]x[9-10]-ib") ==
          Texts{"r1x9-ib", "r1x10-ib", "r2x9-ib", "r2x10-ib"});
    CHECK(expand_hostlist("a b,,10.0.0.[5]") == Texts{"a", "b", "10.0.0.5"});
    for (const char* text : {"", ",", "n[", "n]", "n[]", "n[3-1]", "n[1-]", "n[a]", "n[1[2]]",
                             "n[0-18446744073709551615]", "n[1-200]x[1-200]"}) {
        INFO(text);
        CHECK_FALSE(expand_hostlist(text).has_value());
    }
}

TEST_CASE("Slurm's task counts expand to one number per host", "[io][peers]") {
    CHECK(expand_task_counts("2(x3),1") == std::vector<std::size_t>{2, 2, 2, 1});
    for (const char* text : {"", "0", "2(x0)", "2(x)", "2(x3", "(x3)", "1,", "200(x200)"}) {
        INFO(text);
        CHECK_FALSE(expand_task_counts(text).has_value());
    }
}

TEST_CASE("a list of peers gets default ports and at most three founders", "[io][peers]") {
    const PeerList list = parse_peers("A, b:1,[::1],slurm:2").value();
    CHECK(list.texts() == Texts{"a:7847", "b:1", "[::1]:7847", "slurm:2"});
    CHECK(list.founders == 3);
    CHECK(parse_peers("a, b, ").value().entries.size() == 2);
    CHECK(parse_peers("dns:mesh.example:7847,").value().founders == 0);
    CHECK(parse_peers("a").value().founders == 1);
    CHECK(parse_peers("dns:mesh.example:7847").value().founders == 0);
    for (const char* text : {"a,,b", "a,A:7847", "a:0", "a:65536", "0.0.0.0:1", "a b", "::1",
                             "http://a:1", "dns:a", "dns::1", "slurm:x", "statefulset:a"}) {
        INFO(text);
        CHECK_FALSE(parse_peers(text).has_value());
    }
}

}  // namespace
}  // namespace starling::io::peer_list_test
