// Removed nodes are refused, and a rotation retires the root key.
#include "node/calls/removals.hpp"

#include "base/mutant.hpp"
#include "gossip/revocations.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/state.hpp"
#include "node/kit/token_grant.hpp"
#include "node/links/envelope.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::removals_test {
namespace {

using namespace std::chrono_literals;

SigningKey other_key(std::uint8_t number) {
    SigningKey::Seed seed{};
    seed[1] = number;
    return SigningKey(seed);
}

// A removed node of a village ignores its notice, as a stolen one would.
struct Removing : Village {
    explicit Removing(std::size_t count) : Village(count) { run(1s); }

    Result<MemberRemoval> remove(std::size_t at, std::size_t target,
                                 const SigningKey& key = root_key()) {
        const Bytes removal = encoded(gossip::make_removal(id(target), key));
        return ask<MemberRemoval>(at, RemoveMemberAsk{removal});
    }

    Bytes rotation(const SigningKey& current, const SigningKey& next) {
        const auto now = ask<MeshAuthority>(0, AuthorityAsk{}).value();
        return encoded(gossip::make_rotation(
            MeshId::from_hex(now.mesh).value_or(MeshId{}), now.rotations + 1,
            Hash256::from_hex(now.members_hash).value_or(Hash256{}), current, next));
    }

    void write(std::size_t at, const std::string& key) {
        REQUIRE(ask<Written>(at, WriteAsk{{WriteStep::set(key, Value(true))}}));
    }

    bool has(std::size_t at, const std::string& key) {
        return !ask<EntryPage>(at, ListAsk{key, {}}).value().entries.empty();
    }

    Status status(std::size_t at) { return ask<Status>(at, StatusAsk{}).value(); }
};

TEST_CASE("a removed node reads and writes nothing, even after restarts", "[node][removals]") {
    Removing mesh(3);
    CHECK(mesh.remove(0, 2).value().voter);
    mesh.run(100ms);
    CHECK(mesh.node(2).removed().value_or(Error{}).name == "node_removed");
    mesh.write(2, "stolen");
    mesh.write(0, "fresh");
    mesh.run(3s);
    CHECK(mesh.status(1).voters == 1);
    CHECK(mesh.ask<RegisterState>(1, RegisterCasAsk{"leader", Value("ann")}));
    for (const std::size_t node : {0U, 1U}) mesh.kill(node);
    for (const std::size_t node : {0U, 1U}) mesh.start(node);
    mesh.run(3s);
    CHECK(mesh.remove(1, 2).value().known);
    CHECK_FALSE(mesh.has(0, "stolen"));
    CHECK_FALSE(mesh.has(2, "fresh"));
    const AdmitAsk again{encoded(mesh.certificate_for(2)), {}};
    CHECK(mesh.ask<AdmitAnswer>(0, again).error().name == "node_removed");
}

TEST_CASE("a removed node admits no newcomer", "[node][removals]") {
    Removing mesh(3);
    REQUIRE(mesh.remove(0, 2));
    mesh.run(100ms);
    const auto answer = mesh.ask<AdmitAnswer>(2, AdmitAsk{encoded(mesh.certificate_for(7)), {}});
    REQUIRE_FALSE(answer);
    CHECK(answer.error().name == "node_closed");
}

bool spreads_without_comparing_tables() {
    Removing mesh(4);
    mesh.lost = {Kind::table_digest, Kind::table_entries};
    mesh.kill(2);
    REQUIRE(mesh.remove(0, 3));
    mesh.run(100ms);
    const bool reached_link = mesh.status(1).removed == 1;
    mesh.start(2);
    mesh.run(500ms);
    return reached_link && mesh.status(2).removed == 1;
}

bool refuses_removal_by_a_member() {
    Removing mesh(3);
    CHECK(mesh.remove(0, 2, other_key(1)).error().name == "root_key_foreign");
    const auto header = header_bytes({.kind = Kind::revocations});
    Bytes frame(header.begin(), header.end());
    Writer body(frame);
    const gossip::RevocationNews news{.removals = {gossip::make_removal(mesh.id(2), other_key(1))}};
    news.encode(body);
    CHECK(mesh.inject(0, 1, frame) == FrameVerdict::handled);
    return mesh.status(0).removed == 0;
}

bool refuses_certificate_of_a_retired_key() {
    Removing mesh(1);
    const RotateAuthorityAsk rotate{mesh.rotation(Village::root_key(), other_key(1))};
    REQUIRE(mesh.ask<MeshAuthority>(0, rotate));
    return !mesh.ask<AdmitAnswer>(0, AdmitAsk{encoded(mesh.certificate_for(7)), {}});
}

TEST_CASE("a removal reaches peers without a comparison of tables", "[node][removals]") {
    CHECK(spreads_without_comparing_tables());
}

TEST_CASE("only the current key admits and removes members", "[node][removals]") {
    CHECK(refuses_removal_by_a_member());
    CHECK(refuses_certificate_of_a_retired_key());
}

#ifdef STARLING_MUTANTS
bool holds_with(std::uint32_t mutant, bool (*holds)()) {
    choose_mutant(mutant);
    const bool result = holds();
    choose_mutant(0);
    return result;
}

TEST_CASE("the tests of removals find their mutants", "[node][removals]") {
    CHECK_FALSE(holds_with(366, spreads_without_comparing_tables));
    CHECK_FALSE(holds_with(367, spreads_without_comparing_tables));
    CHECK_FALSE(holds_with(368, refuses_certificate_of_a_retired_key));
    CHECK_FALSE(holds_with(370, refuses_removal_by_a_member));
}
#endif

TEST_CASE("the only voter is not removed, but can leave for ever", "[node][removals]") {
    Removing mesh(2);
    CHECK(mesh.remove(1, 0).error().name == "voter_needed");
    REQUIRE(mesh.ask<RegisterState>(0, RegisterCasAsk{"leader", Value("ann")}));
    mesh.run(11s);
    mesh.starved = {1};
    mesh.write(0, "last");
    const CallId leaving = mesh.call(0, LeaveForeverAsk{});
    mesh.run(5s);
    CHECK(mesh.answers(leaving).empty());
    mesh.starved.clear();
    REQUIRE(mesh.answer<Done>(leaving));
    mesh.kill(0);
    CHECK(mesh.has(1, "last"));
    CHECK(mesh.ask<RegisterState>(1, RegisterGetAsk{"leader", 4s}).value().value == Value("ann"));
    CHECK(mesh.ask<Done>(1, LeaveForeverAsk{}).error().name == "voter_needed");
}

TEST_CASE("after a rotation the old key neither admits nor removes", "[node][removals]") {
    Removing mesh(4);
    const Bytes rival = mesh.rotation(Village::root_key(), other_key(2));
    const RotateAuthorityAsk first{mesh.rotation(Village::root_key(), other_key(1))};
    mesh.kill(3);
    REQUIRE(mesh.ask<MeshAuthority>(0, first));
    CHECK(mesh.ask<MeshAuthority>(1, RotateAuthorityAsk{rival}).error().name == "root_key_foreign");
    const RotateAuthorityAsk second{mesh.rotation(other_key(1), other_key(3))};
    REQUIRE(mesh.ask<MeshAuthority>(0, second));
    mesh.start(3);
    mesh.run(2s);
    CHECK(mesh.status(3).rotations == 2);
    CHECK(mesh.status(3).alive == 4);
    const AdmitAsk newcomer{encoded(mesh.certificate_for(7)), {}};
    CHECK(mesh.ask<AdmitAnswer>(3, newcomer).error().name == "certificate_refused");
    CHECK(mesh.remove(3, 2).error().name == "root_key_foreign");
    CHECK(mesh.remove(3, 2, other_key(3)));
}

TEST_CASE("a rotation is refused if the members changed, or past the limit", "[node][removals]") {
    Removing mesh(2);
    const RotateAuthorityAsk stale{mesh.rotation(Village::root_key(), other_key(0))};
    REQUIRE(mesh.remove(0, 1));
    CHECK(mesh.ask<MeshAuthority>(0, stale).error().name == "members_changed");
    SigningKey current = Village::root_key();
    for (std::size_t step = 0; step < gossip::Rotations::steps_max; ++step) {
        const SigningKey next(SigningKey::Seed{0, 0, 1, static_cast<std::uint8_t>(step)});
        REQUIRE(mesh.ask<MeshAuthority>(0, RotateAuthorityAsk{mesh.rotation(current, next)}));
        current = next;
    }
    const RotateAuthorityAsk last{mesh.rotation(current, other_key(1))};
    CHECK(mesh.ask<MeshAuthority>(0, last).error().name == "too_large");
}

TEST_CASE("only a valid admin token of the root key removes a member", "[node][removals]") {
    Removing mesh(3);
    const MeshId id = MeshId::from_hex(mesh.status(0).mesh).value_or(MeshId{});
    const SigningKey holder = other_key(1);
    const auto grant = [&](const SigningKey& signer, Duration age) {
        return signed_grant(id, signer, holder.id(), {"ops", {"admin"}, 1h}, mesh.now().wall - age);
    };
    const auto remove = [&](const TokenGrant& own) {
        const auto removal = gossip::make_removal(mesh.id(2), holder, encoded(TokenChain{{own}}));
        return mesh.ask<MemberRemoval>(0, RemoveMemberAsk{encoded(removal)});
    };
    CHECK(remove(grant(other_key(2), 0s)).error().name == "token_refused");
    CHECK(remove(grant(Village::root_key(), 2h)).error().name == "token_expired");
    const TokenGrant revoked = grant(Village::root_key(), 1min);
    REQUIRE(mesh.ask<TokenInfo>(0, TokenRecordAsk{grant_text(TokenChain{{revoked}})}));
    REQUIRE(mesh.ask<TokenInfo>(0, TokenRevokeAsk{revoked.id()}));
    CHECK(remove(revoked).error().name == "token_revoked");
    REQUIRE(remove(grant(Village::root_key(), 0s)));
    mesh.run(100ms);
    CHECK(mesh.status(1).removed == 1);
}

}  // namespace
}  // namespace starling::node::removals_test
