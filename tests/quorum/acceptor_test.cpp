#include "quorum/acceptor.hpp"

#include "quorum/names.hpp"
#include "quorum/record.hpp"
#include "tests/quorum/world.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::quorum::acceptor_test {
namespace {

NodeId named(std::uint8_t letter) {
    NodeId id;
    id.bytes.fill(letter);
    return id;
}

const NodeId ann = named(1);
const NodeId bob = named(2);
const NodeId eve = named(3);
const std::string x = "r/x";

State state_of(std::uint64_t version, const std::string& value) {
    State state;
    state.snapshot.version = version;
    state.snapshot.contents = bytes_of(value);
    return state;
}

struct Voting {
    DiskRecords disk;
    Effects out;
    Voter self{eve, {}};
    Acceptor acceptor{self, disk, {}, out};

    VoterVerdict prepare(const NodeId& from, std::uint64_t round) {
        return acceptor.on_prepare(from, {x, {round, from, {1}}}, {}, out);
    }

    VoterVerdict accept(const NodeId& from, std::uint64_t round, const std::string& value,
                        std::uint64_t next_round = 0) {
        return acceptor.on_accept(from, {x, {round, from, {1}}, next_round, state_of(1, value)}, {},
                                  out);
    }

    VoterVerdict remove(const NodeId& from, std::uint64_t round, std::uint64_t next_round = 0) {
        State state = state_of(1, "");
        state.snapshot.contents = {};
        return acceptor.on_accept(from, {x, {round, from, {1}}, next_round, state}, {}, out);
    }

    std::size_t purge(const NodeId& from, std::uint64_t round) {
        return acceptor.on_purge(from, {{1}, {{x, round}}}, {}, out);
    }

    // The newest promise that left.
    Promise promised() {
        Decoder decoder;
        return *decoded<Promise>(decoder, out.view(out.outgoing().back().body));
    }

    // Writes to the disk what was to be kept, and starts again from it.
    Acceptor restarted() {
        for (const Stored& stored : out.stored()) {
            const DiskRecords::Key key{stored.table, copy_of(out.view(stored.key))};
            if (stored.erase) {
                disk.records.erase(key);
            } else {
                disk.records[key] = copy_of(out.view(stored.value));
            }
        }
        out.clear();
        return Acceptor(self, disk, {}, out);
    }
};

// scylladb #6139: an accept below what is accepted must not be taken.
TEST_CASE("what a proposer asks leaves at once, what a voter grants waits for the disk",
          "[quorum][acceptor]") {
    CHECK_FALSE(promises(Prepare::kind));
    CHECK_FALSE(promises(Accept::kind));
    CHECK_FALSE(promises(Read::kind));
    CHECK_FALSE(promises(Conflict::kind));
    CHECK(promises(Promise::kind));
    CHECK(promises(Accepted::kind));
    CHECK(promises(ReadOk::kind));
}

TEST_CASE("an accept below the accepted ballot is refused", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.accept(ann, 128, "new") == VoterVerdict::accepted);
    CHECK(voting.accept(bob, 64, "old") == VoterVerdict::refused);
    CHECK(voting.acceptor.accepted(x).round == 128);
}

TEST_CASE("an accept raises the promise to its own ballot", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.accept(ann, 128, "new") == VoterVerdict::accepted);
    CHECK(voting.prepare(bob, 64) == VoterVerdict::refused);
}

TEST_CASE("a duplicate accept after a higher promise does not lower it", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.accept(ann, 64, "a") == VoterVerdict::accepted);
    CHECK(voting.prepare(bob, 192) == VoterVerdict::promised);
    CHECK(voting.accept(ann, 64, "a") == VoterVerdict::repeated);
    CHECK(voting.accept(ann, 128, "b") == VoterVerdict::refused);
    CHECK(voting.acceptor.promised(x).round == 192);
}

TEST_CASE("a second proposer of an accepted round gets no promise", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.accept(ann, 64, "a") == VoterVerdict::accepted);
    CHECK(voting.prepare(bob, 64) == VoterVerdict::refused);  // bob's ballot is the higher one
}

TEST_CASE("a ballot used for two states is refused to a peer", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.accept(ann, 64, "a") == VoterVerdict::accepted);
    CHECK(voting.accept(ann, 64, "b") == VoterVerdict::ballot_reused);
}

TEST_CASE("a ballot of somebody else is refused", "[quorum][acceptor]") {
    Voting voting;
    const Prepare forged{x, {64, ann, {1}}};
    CHECK(voting.acceptor.on_prepare(bob, forged, {}, voting.out) == VoterVerdict::foreign_ballot);
}

TEST_CASE("the promise asked for with an accept is kept for its proposer", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.accept(ann, 64, "a", 128) == VoterVerdict::accepted);
    CHECK(voting.prepare(bob, 100) == VoterVerdict::refused);
    CHECK(voting.accept(ann, 128, "b") == VoterVerdict::accepted);
}

TEST_CASE("what was promised before a restart stays promised", "[quorum][acceptor]") {
    Voting voting;
    CHECK(voting.prepare(ann, 640) == VoterVerdict::promised);
    Acceptor again = voting.restarted();
    const Accept lower{x, {576, bob, {1}}, 0, state_of(1, "b")};
    CHECK(again.on_accept(bob, lower, {}, voting.out) == VoterVerdict::refused);
}

TEST_CASE("a promise writes nothing while it is below the ceiling", "[quorum][acceptor]") {
    Voting voting;
    voting.prepare(ann, 64);
    voting.out.clear();
    voting.prepare(ann, 128);
    CHECK(voting.out.stored().empty());
}

TEST_CASE("the ceiling rises when a promise reaches it", "[quorum][acceptor]") {
    Voting voting;
    voting.prepare(ann, 64);
    const std::uint64_t ceiling = voting.acceptor.ceiling();
    voting.out.clear();
    voting.prepare(ann, ceiling);
    CHECK(voting.out.stored().size() == 1);
    CHECK(voting.acceptor.ceiling() > ceiling);
}

TEST_CASE("what was accepted is there after a restart", "[quorum][acceptor]") {
    Voting voting;
    voting.accept(ann, 64, "a");
    CHECK(voting.restarted().accepted(x).round == 64);
}

// scylladb #6149: state that expires lets conflicting values be chosen.
TEST_CASE("a restart at any later time finds every record", "[quorum][acceptor]") {
    Voting voting;
    voting.accept(ann, 64, "a");
    for (int i = 0; i < 1000; ++i) voting.restarted();
    CHECK(voting.restarted().size() == 1);
}

TEST_CASE("a voter whose records are damaged does not vote", "[quorum][acceptor]") {
    Voting voting;
    voting.accept(ann, 64, "a");
    voting.restarted();
    voting.disk.records[{Table::registers, bytes_of(x)}].pop_back();
    Acceptor damaged(voting.self, voting.disk, {}, voting.out);
    const Prepare prepare{x, {64 + limits::promise_ceiling_step * 2, ann, {1}}};
    CHECK(damaged.on_prepare(ann, prepare, {}, voting.out) == VoterVerdict::damaged);
}

TEST_CASE("a round too far above the ceiling is refused", "[quorum][acceptor][bounds]") {
    Voting voting;
    CHECK(voting.prepare(ann, limits::round_jump) == VoterVerdict::promised);
    Voting other;
    CHECK(other.prepare(ann, limits::round_jump + 1) == VoterVerdict::round_too_far);
}

TEST_CASE("forgotten promises to unwritten names stay kept by the common floor",
          "[quorum][acceptor][bounds]") {
    Voting voting;
    const auto prepare = [&](std::uint64_t name, std::uint64_t round) {
        return voting.acceptor.on_prepare(ann, {"r/" + std::to_string(name), {round, ann, {1}}}, {},
                                          voting.out);
    };
    for (std::uint64_t i = 0; i < limits::promises_without_record; ++i) prepare(i, 1000 - i % 2);
    CHECK(voting.acceptor.promised("r/1").round == 999);
    prepare(limits::promises_without_record, 2000);  // one too many: all fold into the highest
    CHECK(voting.acceptor.promised("r/1").round == 1000);
    CHECK(prepare(1, 999) == VoterVerdict::refused);
}

TEST_CASE("only the end of a register is freed, and only under the ballot that left it",
          "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.accept(ann, 64, "a");
    CHECK(voting.purge(ann, 64) == 0);
    voting.remove(ann, 128);
    CHECK(voting.purge(ann, 64) == 0);
    CHECK(voting.purge(bob, 128) == 0);
    CHECK(voting.purge(ann, 128) == 1);
    CHECK(voting.purge(ann, 128) == 0);
    CHECK(voting.acceptor.size() == 0);
    CHECK(voting.acceptor.bytes() == 0);
}

// Who was promised a higher ballot saw the end, and goes on from it.
TEST_CASE("a name is not freed over a promise to another", "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.remove(ann, 64, 128);
    voting.prepare(bob, 192);
    CHECK(voting.purge(ann, 64) == 0);
    CHECK(voting.prepare(bob, 160) == VoterVerdict::refused);
}

TEST_CASE("the round that its proposer reserved does not keep a name",
          "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.remove(ann, 64, 128);
    CHECK(voting.purge(ann, 64) == 1);
}

TEST_CASE("a voter that started again frees nothing that it accepted before",
          "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.remove(ann, 64);
    Acceptor again = voting.restarted();
    CHECK(again.on_purge(ann, {{1}, {{x, 64}}}, {}, voting.out) == 0);
}

TEST_CASE("what was asked before a name came free is refused after it, over a restart too",
          "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.remove(ann, 640);
    voting.purge(ann, 640);
    CHECK(voting.accept(bob, 576, "late") == VoterVerdict::refused);
    CHECK(voting.prepare(bob, 640) == VoterVerdict::refused);
    CHECK(voting.restarted().floor().all == 640);
}

// A fresh register counts its versions from 63 below its round.
TEST_CASE("a freed name is made again only so high that its versions rise",
          "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.remove(ann, 640);
    voting.purge(ann, 640);
    CHECK(voting.prepare(bob, 703) == VoterVerdict::refused);
    CHECK(voting.prepare(bob, 704) == VoterVerdict::promised);
}

TEST_CASE("a promise tells up to where its name may have come free, as of the first one",
          "[quorum][acceptor][freeing]") {
    Voting voting;
    voting.remove(ann, 640);
    voting.purge(ann, 640);
    voting.prepare(bob, 704);
    CHECK(voting.promised().floor.all == 640);
    State state = state_of(1, "");
    state.snapshot.contents = {};
    voting.acceptor.on_accept(ann, {"r/y", {960, ann, {1}}, 0, state}, {}, voting.out);
    voting.acceptor.on_purge(ann, {{1}, {{"r/y", 960}}}, {}, voting.out);
    CHECK(voting.prepare(ann, 768) == VoterVerdict::promised);
    CHECK(voting.promised().floor.all == 640);
}

TEST_CASE("the last name for which there are bytes is taken and the next is refused",
          "[quorum][acceptor][bounds]") {
    DiskRecords disk;
    Effects out;
    Acceptor acceptor({eve, {}}, disk, {}, out, 1000);
    const auto write = [&](const std::string& name, std::uint64_t round, Contents contents) {
        State state = state_of(1, "");
        state.snapshot.contents = std::move(contents);
        return acceptor.on_accept(ann, {name, {round, ann, {1}}, 0, state}, {}, out);
    };
    CHECK(write("r/a", 64, bytes_of("v")) == VoterVerdict::accepted);
    CHECK(acceptor.bytes() < 1000);
    CHECK(write("r/b", 64, bytes_of("v")) == VoterVerdict::accepted);
    CHECK(acceptor.bytes() >= 1000);
    CHECK(write("r/c", 64, bytes_of("v")) == VoterVerdict::refused);
    CHECK(write("r/a", 128, bytes_of("w")) == VoterVerdict::accepted);
    CHECK(write("r/a", 192, bytes_of("longer")) == VoterVerdict::refused);
    CHECK(write("r/a", 256, {}) == VoterVerdict::accepted);
    CHECK(acceptor.size() == 2);
}

TEST_CASE("a voter refuses a new record that an older policy allowed", "[quorum][acceptor]") {
    Voting voting;
    const auto accept = [&](const std::string& name, std::uint64_t round, const State& state) {
        return voting.acceptor.on_accept(ann, {name, {round, ann, {1}}, 0, state}, {}, voting.out);
    };
    const auto allowed_by = [](std::uint64_t policy, std::uint64_t written_in_round) {
        State state;
        state.snapshot.version = 1;
        state.snapshot.contents = Record{"value", "ann", {}, {}, {}, policy}.bytes();
        state.window.push_back({.id = {}, .version = 1, .round = written_in_round});
        return state;
    };
    REQUIRE(accept(plain_name(rules_key), 64, state_of(2, "policy")) == VoterVerdict::accepted);
    CHECK(accept("r/older", 128, allowed_by(1, 128)) == VoterVerdict::refused);
    CHECK(accept("r/current", 128, allowed_by(2, 128)) == VoterVerdict::accepted);
    CHECK(accept("r/written before", 128, allowed_by(1, 64)) == VoterVerdict::accepted);
}

}  // namespace
}  // namespace starling::quorum::acceptor_test
