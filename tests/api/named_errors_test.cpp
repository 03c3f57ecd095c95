// Errors that the headers name, provoked as programs do it.  header_errors_test.py looks that each
// name is met by some test.
#include "tests/server/test_place.hpp"
#include <starling/ask.hpp>
#include <starling/cluster.hpp>
#include <starling/invitation.hpp>
#include <starling/mesh.hpp>
#include <starling/node.hpp>
#include <starling/run_agent.hpp>
#include <starling/schedule.hpp>
#include <starling/text_file.hpp>
#include <starling/token.hpp>

#include <catch2/catch.hpp>

#include <atomic>
#include <filesystem>
#include <map>
#include <stdexcept>
#include <string>
#include <thread>

namespace starling::named_errors_test {
namespace {

using namespace std::chrono_literals;

template <class T>
T must(Result<T> result) {
    if (!result) FAIL(result.error().name + ": " + result.error().message);
    return std::move(*result);
}

template <class T>
std::string name_in(const Result<T>& result) {
    return result ? "nothing" : result.error().name;
}

Node open_at(const std::string& directory) {
    return must(Node::open({.data_dir = directory, .log_level = LogLevel::off}));
}

TEST_CASE("files and identities that are not there or too large", "[api][errors]") {
    const cli::TestPlace place;
    REQUIRE(write_text_file(place / "large", std::string(1024 * 1024 + 1, 'x')));
    CHECK(name_in(read_text_file(place / "large")) == "file_too_large");
    CHECK(name_in(read_identity(place / "nobody")) == "identity_missing");
    REQUIRE(write_text_file(place / "mesh.json", "{}"));
    const auto node = Node::open({.data_dir = place / "ann", .mesh_file = place / "mesh.json"});
    CHECK(name_in(node) == "bad_mesh_file");
}

TEST_CASE("an embedded node waits for its peers until its program gives up", "[api][errors]") {
    const cli::TestPlace place;
    Options options{.data_dir = place / "ann", .bind = "127.0.0.1:0", .peers = "a,,b"};
    options.secret_file = place / "secret";
    REQUIRE(write_text_file(options.secret_file, "password"));
    CHECK(name_in(Node::open(options)) == "bad_peers");
    const Node outsider = open_at(place / "bob");
    options.peers = outsider.bound();
    using std::filesystem::perms;
    std::filesystem::permissions(options.secret_file, perms::owner_read | perms::others_read);
    CHECK(name_in(Node::open(options)) == "key_open");
    std::filesystem::permissions(options.secret_file, perms::owner_read);
    CHECK(name_in(Node::open(options)) == "bad_secret");
    options.secret_file = place / "cluster.secret";
    REQUIRE(write_text_file(options.secret_file, make_cluster_secret()));
    std::filesystem::permissions(options.secret_file, perms::owner_read);
    std::string waiting;
    options.on_waiting = [&](const std::string& text) {
        waiting = text;
        return false;
    };
    CHECK(name_in(Node::open(options)) == "cluster_unreachable");
    CHECK(waiting == "waiting for " + outsider.bound() + " (no answer)");
}

TEST_CASE("an invitation on an address of no interface", "[api][errors]") {
    const auto invitation = Invitation::open(
        {.mesh = std::string(64, 'a'), .addresses = {"127.0.0.1:0"}, .bind = "192.0.2.1:0"});
    CHECK(name_in(invitation) == "cannot_listen");
}

TEST_CASE("a node signs no admin token and revokes no unknown one", "[api][errors]") {
    const cli::TestPlace place;
    Node node = open_at(place / "ann");
    CHECK(name_in(node.ask(calls::create_token({"ops", {"admin"}})).wait()) == "scope_missing");
    CHECK(name_in(node.ask(calls::revoke_token("0123456789abcdef")).wait()) == "token_missing");
}

TEST_CASE("an event that the log does not have", "[api][errors]") {
    const cli::TestPlace place;
    Node node = open_at(place / "ann");
    CHECK(name_in(node.finish_event("sums", "order", "1000000").wait()) == "event_gone");
}

TEST_CASE("an ask without a worker or a fallback has no answer", "[api][errors]") {
    const cli::TestPlace place;
    Node node = open_at(place / "ann");
    CHECK(name_in(node.ask(calls::ask("price", 1, {.within = 50ms})).wait()) == "no_answer");
}

TEST_CASE("keys that are none, and certificates of another mesh", "[api][errors]") {
    const cli::TestPlace place;
    Node node = open_at(place / "ann");
    CHECK(name_in(node.set("a//b", 1).wait()) == "key_invalid");
    CHECK(name_in(node.set("", 1).wait()) == "key_invalid");
    const Identity bob = must(make_identity(place / "bob"));
    const Identity eve = must(make_identity(place / "eve"));
    const std::string key = place / "other.key";
    const std::string mesh = must(make_mesh({.members = {{bob.token, {}}}, .root_key_file = key}));
    const Admission admission = must(certify(mesh, {eve.token, {}}, key));
    CHECK(name_in(node.admit(admission.certificate, {}).wait()) == "certificate_refused");
}

// Makes calls outside, and notes how they end.
class Caller : public Agent {
public:
    void on_start(Ctx& c) override {
        call(c, "nobody", 1);
        call(c, "throws", 1);
        for (int i = 0; i < 65; ++i) call(c, "waits", 1);
    }

    std::map<std::string, int> ends;

private:
    void call(Ctx& c, const std::string& name, const Value& payload) {
        ++open_;
        c.call(name, payload, 1min, [this, &c](const Result<Value>& answer) {
            ++ends[name_in(answer)];
            if (ends.contains("externals_waiting")) goes_on = true;
            if (--open_ == 0) c.stop();
        });
    }

    int open_ = 0;

public:
    std::atomic<bool> goes_on{false};
};

TEST_CASE("external calls that end badly", "[api][errors]") {
    const cli::TestPlace place;
    Node node = open_at(place / "ann");
    Caller agent;
    const auto waits = [&](const Value&) -> Result<Value> {
        while (!agent.goes_on) std::this_thread::sleep_for(1ms);
        return Value();
    };
    const auto throws = [](const Value&) -> Result<Value> { throw std::runtime_error("oh"); };
    REQUIRE(run(node, agent, {.externals = {{"waits", waits}, {"throws", throws}}}));
    CHECK(agent.ends.at("external_unknown") == 1);
    CHECK(agent.ends.at("external_threw") == 1);
    CHECK(agent.ends.at("externals_waiting") >= 1);
    CHECK(agent.ends.at("nothing") >= 63);
}

TEST_CASE("a time zone that the system lacks is unknown", "[api][errors]") {
    const auto zone = find_time_zone("No/Such_Zone");
    REQUIRE_FALSE(zone);
    CHECK(zone.error().name == "zone_unknown");
}

}  // namespace
}  // namespace starling::named_errors_test
