// The findings of `starling doctor`, in a mesh of NodeCores and from given facts.
#include "node/links/envelope.hpp"
#include "node/services/members/doctor_service.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

namespace starling::node::doctor_test {
namespace {

using namespace std::chrono_literals;

// "warning disk_low" for each finding that is not ok.
std::string troubles(const Diagnosis& diagnosis) {
    std::string text;
    for (const Finding& finding : diagnosis.findings) {
        if (finding.severity == Severity::ok) continue;
        CHECK_FALSE(finding.advice.empty());
        text += text.empty() ? "" : ", ";
        text += std::string(name_of(finding.severity)) + " " + finding.name;
    }
    return text;
}

struct Three : Village {
    Three() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
        run(1s);
    }

    Diagnosis diagnosis() {
        const auto answer = ask<Diagnosis>(0, DiagnoseAsk{});
        REQUIRE(answer.has_value());
        return *answer;
    }
};

Examination healthy_pair() {
    Examination exam;
    exam.status.ready = true;
    exam.status.voters = exam.status.voters_available = exam.status.voters_needed = 1;
    exam.own = {"0.1.0", 0, UINT64_MAX, 0};
    exam.peers.push_back({"ab", "bob", "bob:7847", true, true, false, exam.own});
    return exam;
}

TEST_CASE("a healthy mesh passes every check without waiting", "[node][doctor]") {
    Three mesh;
    const BootTime asked = mesh.now().boot_time;
    const Diagnosis diagnosis = mesh.diagnosis();
    CHECK(troubles(diagnosis).empty());
    CHECK(diagnosis.findings.size() == 16);  // nine of them describe pools
    CHECK(mesh.now().boot_time - asked < DoctorService::probe_pause);
}

TEST_CASE("the disk of another node is diagnosed, also if a probe is lost", "[node][doctor]") {
    Three mesh;
    mesh.set_health(1, {.free_bytes = 500ULL << 20U});
    mesh.set_health(2, {.oldest_batch = 3s, .free_bytes = 1});
    mesh.lost = {Kind::checkup};
    const CallId call = mesh.call(0, DiagnoseAsk{});
    mesh.run(100ms);
    mesh.lost.clear();
    const std::string found = troubles(mesh.answer<Diagnosis>(call).value());
    for (const char* each : {"warning disk_low", "problem disk_full", "warning disk_slow"}) {
        CHECK_THAT(found, Catch::Contains(each));
    }
}

TEST_CASE("each lost voter lowers the margin until there is no quorum", "[node][doctor]") {
    Three mesh;
    mesh.kill(2);
    mesh.run(6s);
    CHECK(troubles(mesh.diagnosis()) == "warning member_offline, warning voters_missing");
    mesh.kill(1);
    mesh.run(6s);
    const Diagnosis diagnosis = mesh.diagnosis();
    CHECK_THAT(troubles(diagnosis), Catch::Contains("problem no_quorum"));
    CHECK(diagnosis.severity == Severity::problem);
}

TEST_CASE("a third node names both ends of a broken link", "[node][doctor]") {
    Three mesh;
    mesh.drops = [](std::size_t from, std::size_t to, Kind) { return from + to == 3; };
    mesh.run(5s);
    CHECK(troubles(mesh.diagnosis()) == "warning link_broken");
    mesh.drops = {};
    mesh.run(5s);
    CHECK(troubles(mesh.diagnosis()).empty());
}

TEST_CASE("a late response over a live link blames no firewall", "[node][doctor]") {
    Examination exam = healthy_pair();
    exam.peers.push_back({.id = "ef", .name = "eve", .address = "eve:7847", .is_alive = true});
    ProbedPeer& peer = exam.peers.back();
    SECTION("it is connected and heard") {
        peer.is_dialled = peer.is_heard = true;
    }
    SECTION("it is heard over a routed link") {
        peer.is_routed = peer.is_heard = true;
    }
    SECTION("it has a path") {
        peer.has_forwarders = true;
    }
    CHECK(troubles(diagnosis_of(exam)) == "warning member_unresponsive");
}

TEST_CASE("two peers with a detour are not also said to lack one", "[node][doctor]") {
    Examination exam = healthy_pair();
    exam.peers.push_back({"ef", "eve", "eve:7847", true, true, false, exam.own});
    exam.peers.back().unheard_by = {"ab"};
    exam.paths.members = {{"ab", {.label = "bob"}}, {"ef", {.label = "eve"}}};
    CHECK(troubles(diagnosis_of(exam)) == "warning link_broken");
    exam.paths.members["ab"].forwarders["ef"] = {"cd"};
    CHECK(troubles(diagnosis_of(exam)) == "warning link_broken");
}

TEST_CASE("a silent peer that others hear is behind a broken link", "[node][doctor]") {
    Examination exam = healthy_pair();
    exam.status.name = "ann";
    exam.peers.push_back({.id = "ef", .name = "eve", .address = "eve:7847", .is_alive = true});
    CHECK(troubles(diagnosis_of(exam)) == "warning link_broken");
    exam.peers.back().unheard_by = {"ab"};
    CHECK(troubles(diagnosis_of(exam)) == "warning member_offline");
}

// Each letter is a member, and a capital is a voter. Each pair of letters is a hop.
KnownPaths map_of(const std::vector<std::string>& hops, std::uint32_t quorum) {
    KnownPaths paths{.self = hops.front().substr(0, 1), .has_map = true, .voters_needed = quorum};
    for (const std::string& hop : hops) {
        for (std::size_t end = 0; end < 2; ++end) {
            ReachedMember& member = paths.members[hop.substr(end, 1)];
            member.label = hop.substr(end, 1);
            member.is_voter = hop[end] <= 'Z';
            member.hops.insert(hop.substr(1 - end, 1));
        }
    }
    return paths;
}

std::vector<std::string> path_messages(const KnownPaths& paths) {
    std::vector<std::string> messages;
    for (const Finding& finding : path_findings(paths)) messages.push_back(finding.message);
    return messages;
}

TEST_CASE("only a loss that would split the voters is named", "[node][doctor][paths]") {
    CHECK(path_messages(map_of({"AB"}, 2)).empty());
    CHECK(path_messages(map_of({"AB", "BC", "CD", "DA"}, 3)).empty());
    CHECK(path_messages(map_of({"AB", "BC", "CA", "Cg", "gx", "gy"}, 2)).empty());
    CHECK(path_messages(map_of({"AB", "BC", "CA", "CD", "CE", "DE"}, 3)) ==
          std::vector<std::string>{
              "the loss of C would split the voters into 2 groups, and none would have a quorum"});
    const std::string rest =
        " would split the voters into 2 groups, and only one would have a quorum";
    CHECK(path_messages(map_of({"AB", "Ag", "Bg", "gC"}, 2)) ==
          std::vector{"the loss of g" + rest, "the loss of the link between g and C" + rest});
}

TEST_CASE("the worst of many single paths come first", "[node][doctor][paths]") {
    KnownPaths line = map_of({"AB", "BC", "CD", "DE"}, 3);
    line.members["A"].forwarders = {{"C", {"B"}}, {"E", {"B", "C", "D"}}};
    const auto messages = path_messages(line);
    REQUIRE(messages.size() == 7);
    CHECK(messages[0] ==
          "this node reaches 2 members only through others; the farthest is E, via B (4 hops)");
    CHECK_THAT(messages[1], Catch::StartsWith("the loss of C ") && Catch::Contains("none"));
    CHECK_THAT(messages[6], Catch::EndsWith("(1 more are not listed)"));
}

TEST_CASE("a detour that both ends report is named once", "[node][doctor][paths]") {
    KnownPaths paths = map_of({"AB", "CD"}, 3);
    paths.has_map = false;
    CHECK(path_messages(paths).empty());
    paths.members["B"].forwarders = {{"D", {"C"}}};
    paths.members["D"].forwarders = {{"B", {"A"}}};
    CHECK(path_messages(paths) ==
          std::vector<std::string>{
              "the link between B and D is broken, so their frames take a detour via C"});
    paths.members.erase("D");  // it has not responded, so the detour may not work
    CHECK(path_messages(paths).empty());
}

TEST_CASE("a member that sends another protocol version is named", "[node][doctor]") {
    Three mesh;
    mesh.kill(2);
    const auto header = header_bytes({.version = protocol - 1, .kind = Kind::hello});
    REQUIRE(mesh.inject(0, 2, header) == FrameVerdict::unknown_version);
    CHECK_THAT(troubles(mesh.diagnosis()), Catch::Contains("problem protocol_differs"));
}

TEST_CASE("a slow response is not mistaken for a wrong clock", "[node][doctor]") {
    const WallTime now(100s);
    CHECK(clock_lead_ms(98'500, now, 2s) == 0);
    CHECK(clock_lead_ms(95'000, now, 2s) == -3000);
    CHECK(clock_lead_ms(103'000, now, 2s) == 3000);
    CHECK(clock_lead_ms(UINT64_MAX, now, 2s) > 0);
}

TEST_CASE("clocks, versions and one-way connections have their own findings", "[node][doctor]") {
    Examination exam = healthy_pair();
    CHECK(troubles(diagnosis_of(exam)).empty());
    ProbedPeer& peer = exam.peers.front();
    peer.ahead_ms = -1500;
    CHECK(troubles(diagnosis_of(exam)) == "warning clock_skew");
    peer.ahead_ms = 61'000;
    peer.vitals = Vitals{"0.2.0", 0, UINT64_MAX, 0};
    CHECK(troubles(diagnosis_of(exam)) == "problem clock_skew, warning version_differs");
    peer.ahead_ms = 0;
    peer.vitals.reset();
    peer.is_heard = false;
    CHECK(troubles(diagnosis_of(exam)) == "problem inbound_blocked");
    peer.is_heard = true;
    peer.is_dialled = false;
    CHECK(troubles(diagnosis_of(exam)) == "problem outbound_blocked");
}

TEST_CASE("a lone voter beside spares and nearly full registers are warnings", "[node][doctor]") {
    Examination exam = healthy_pair();
    exam.status.spares = 2;
    exam.pools = {{"registers", limits::register_bytes, limits::register_bytes, "delete some"}};
    CHECK(troubles(diagnosis_of(exam)) == "warning few_voters, warning registers_large");
}

TEST_CASE("draining nodes are warnings", "[node][doctor]") {
    Three mesh;
    mesh.call(0, DrainAsk{});
    mesh.call(1, DrainAsk{});
    mesh.run(1s);
    CHECK(troubles(mesh.diagnosis()) == "warning draining, warning draining");
}

TEST_CASE("a node that has not joined advises no removal and no recovery", "[node][doctor]") {
    Examination exam = healthy_pair();
    exam.status.ready = false;
    exam.status.voters_available = 0;
    exam.peers = {{"ab", "bob", "bob:7847"}};
    for (const Finding& finding : diagnosis_of(exam).findings) {
        CHECK_THAT(finding.advice, !Catch::Contains("remove") && !Catch::Contains("recover"));
    }
}

TEST_CASE("the most urgent state of the voters is the one that is reported", "[node][doctor]") {
    Examination exam = healthy_pair();
    exam.status.removed_voters = 1;
    CHECK(troubles(diagnosis_of(exam)) == "warning removed_voter");
    exam.status.voters_available = 0;
    CHECK(troubles(diagnosis_of(exam)) == "problem no_quorum");
    exam.status.needs_recovery = true;
    CHECK(troubles(diagnosis_of(exam)) == "problem needs_recovery");
}

}  // namespace
}  // namespace starling::node::doctor_test
