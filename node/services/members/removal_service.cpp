#include "node/services/members/removal_service.hpp"

#include "base/mutant.hpp"
#include "crdt/store.hpp"
#include "node/kit/departures.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service_type.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view rotation_prefix = "starling/authority/";

Error malformed_signed_record(const std::string& what) {
    return {ErrorCode::invalid, "invalid", "the signed " + what + " is malformed",
            "create it with sign_" + what + "()", Changed::no};
}

Error not_by_authority(const std::string& what, bool is_retired) {
    return {ErrorCode::invalid, "root_key_foreign",
            is_retired ? "the key that signed this " + what + " was replaced by a rotation"
                       : "the current key of this mesh did not sign this " + what,
            "use the mesh's current root key or cluster secret", Changed::no};
}

std::optional<TokenChain> admin_chain_of(const gossip::Removal& removal) {
    Decoder decoder;
    auto chain = decoded<TokenChain>(decoder, removal.proof);
    if (chain && chain->grants.empty()) chain.reset();
    return chain;
}

// The chain of `authority`, continued by a record that holds one step.
gossip::Rotations chain_with(const gossip::Authority& authority, const gossip::Rotations& step) {
    gossip::Rotations chain{authority.rotations().steps, step.pins};
    chain.steps.insert(chain.steps.end(), step.steps.begin(), step.steps.end());
    return chain;
}

bool is_next_rotation(gossip::Authority authority, const gossip::Rotations& step,
                      const Verifier& verifier) {
    return step.steps.size() == 1 && authority.follow(chain_with(authority, step), verifier);
}

}  // namespace

RemovalService::RemovalService(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      verifier_(cores.verifier),
      store_(cores.store),
      mesh_(cores.setup.genesis.mesh_id()),
      tokens_(cores),
      rotations_(cores, rotation_prefix, is_record<gossip::Rotations>,
                 [this](const StrictRecord& record, bool /*is_live*/, const Turn& turn) {
                     follow(record.value, turn);
                 }) {}

// ---- removals

// I2
bool RemovalService::is_authentic(const gossip::Removal& removal) const {
    if (!gossip::is_signed(removal, verifier_)) return false;
    if (removal.signer == removal.node) return true;
    const gossip::Authority& authority = gossip_.authority();
    const auto chain = admin_chain_of(removal);
    if (!chain) return STARLING_MUTANT(370, authority.is_or_was(removal.signer), true);
    return authority.is_or_was(chain->grants.front().signer) &&
           chain->grants.back().holder == removal.signer &&
           is_signed_admin_chain(*chain, mesh_, verifier_);
}

void RemovalService::on(const NodeId& from, const gossip::RevocationNews& news, const Turn& turn) {
    gossip_.rotate(news.rotations, from, turn.now, turn.out);
    for (const gossip::Removal& removal : news.removals) {
        if (gossip_.revocations().removals().contains(removal.node)) continue;
        const bool is_farewell = removal.node == from && removal.signer == from;
        if (!is_authentic(removal) || (is_farewell && !has_writes_of(removal, turn))) continue;
        gossip_.remove(removal, from, turn.now, turn.out);
        if (is_farewell) turn.out.hold_until_durable(Kind::revocations);  // those writes first
    }
}

// Asks at once for what is missing.  The node that leaves repeats its farewell.
bool RemovalService::has_writes_of(const gossip::Removal& farewell, const Turn& turn) {
    const BootTime since = turn.now.boot_time - Position::asks_after;
    return Position(store_).look(farewell.proof, farewell.node, since, turn) == Sight::clear;
}

// I1
std::optional<Error> RemovalService::fault_in_signer(const gossip::Removal& removal,
                                                     const Turn& turn) const {
    const gossip::Authority& authority = gossip_.authority();
    const auto chain = admin_chain_of(removal);
    if (!chain) {
        if (removal.signer == authority.key() && is_authentic(removal)) return std::nullopt;
        return not_by_authority("removal", authority.is_or_was(removal.signer));
    }
    if (removal.signer == removal.node || !is_authentic(removal)) {
        return token_refusal("the token that signed this removal is no admin token of this mesh");
    }
    if (store_.has_caught_up()) return tokens_.refusal_of(*chain, turn);
    return Error{ErrorCode::overloaded, "not_ready",
                 "this node accepts no tokens until it has caught up with its mesh",
                 "retry shortly, or use another node", Changed::no};
}

std::optional<Error> RemovalService::fault_in_target(const NodeId& node) const {
    if (node == gossip_.id()) {
        return Error{ErrorCode::invalid, "invalid",
                     "node " + node.brief() + " cannot carry out its own removal",
                     "run starling leave --forever on it, or ask another member with --node",
                     Changed::no};
    }
    if (gossip_.knows(node) || gossip_.is_removed(node)) return std::nullopt;
    return Error{ErrorCode::not_found, "node_not_found",
                 "this node knows no member with the id " + node.hex(), "see starling members",
                 Changed::no};
}

void RemovalService::on(CallId call, const RemoveMemberAsk& ask, const Turn& turn) {
    Decoder decoder;
    const auto removal = decoded<gossip::Removal>(decoder, ask.removal);
    if (!removal) return turn.out.answer(call, Failed{malformed_signed_record("removal")});
    auto fault = fault_in_signer(*removal, turn);
    if (!fault) fault = fault_in_target(removal->node);
    if (fault) return turn.out.answer(call, Failed{*fault});
    if (ask.options.force) return remove(call, *removal, turn);
    const Waiting waiting{*removal, turn.now.boot_time + ask.options.timeout};
    if (!settle(call, waiting, turn)) waiting_.emplace(call, waiting);
}

// I4
bool RemovalService::is_needed(const NodeId& node) const {
    const quorum::Electorate& electorate = quorum_.registers().electorate();
    const auto seated = electorate.seated();
    if (gossip_.is_removed(node) || std::ranges::find(seated, node) == seated.end()) return false;
    const auto others = std::ranges::count_if(
        seated, [&](const NodeId& each) { return each != node && !gossip_.is_removed(each); });
    return static_cast<std::size_t>(others) < electorate.majority();
}

bool RemovalService::settle(CallId call, const Waiting& waiting, const Turn& turn) {
    const NodeId& node = waiting.removal.node;
    if (!is_needed(node)) {
        remove(call, waiting.removal, turn);
        return true;
    }
    const bool is_sole = quorum_.registers().voters() == 1;
    if (!is_sole && turn.now.boot_time < waiting.until) return false;
    const Error needed{
        ErrorCode::conflict, "voter_needed",
        "node " + node.brief() +
            (is_sole ? " is the only voter" : " is a voter, and another one is not yet replaced") +
            ", so the mesh would never have a quorum again",
        "run starling leave --forever on it; if it is lost or stolen, pass --force and then run "
        "starling mesh recover --force",
        Changed::no};
    turn.out.answer(call, Failed{needed});
    return true;
}

void RemovalService::remove(CallId call, const gossip::Removal& removal, const Turn& turn) {
    const NodeId& node = removal.node;
    // The node may have left by itself, here or elsewhere, and kept its tokens.
    const auto revoked = tokens_.revoke(node.hex(), turn);
    if (!revoked && gossip_.is_removed(node)) return turn.out.answer(call, Failed{revoked.error()});
    MemberRemoval answer;
    answer.id = node.hex();
    answer.known = !gossip_.remove(removal, gossip_.id(), turn.now, turn.out);
    answer.voter = quorum_.registers().electorate().seat_of(node) != nullptr;
    if (!answer.known) {
        answer.notified = static_cast<std::uint32_t>(std::ranges::count_if(
            turn.links, [&](const NodeId& peer) { return !gossip_.is_removed(peer); }));
    }
    const auto& former = gossip_.revocations().former();
    if (const auto found = former.find(node); found != former.end()) {
        const gossip::MemberView& member = found->second;
        if (member.claim != nullptr) answer.name = member.claim->name;
        answer.held_secret = (member.certificate->roles & gossip::role_holds_secret) != 0;
    }
    turn.out.answer(call, Ok{std::move(answer)});
}

// ---- rotations

std::vector<gossip::MemberPin> RemovalService::pins() const {
    std::vector<gossip::MemberPin> all;
    for (const gossip::MemberView& member : gossip_.members()) {
        all.push_back(gossip::pin_of(*member.certificate));
    }
    std::ranges::sort(all);
    return all;
}

MeshAuthority RemovalService::described() const {
    const gossip::Authority& authority = gossip_.authority();
    return {mesh_.hex(), authority.key().hex(), static_cast<std::uint32_t>(authority.generation()),
            static_cast<std::uint32_t>(gossip_.known_count()), gossip::hash_of_pins(pins()).hex()};
}

void RemovalService::on(CallId call, const AuthorityAsk& /*ask*/, const Turn& turn) {
    turn.out.answer(call, Ok{described()});
}

std::optional<Error> RemovalService::fault_in(const gossip::Rotations& step) const {
    using gossip::Rotations;
    const gossip::Authority& authority = gossip_.authority();
    if (step.pins.size() > Rotations::pins_max || authority.generation() >= Rotations::steps_max) {
        return Error{
            ErrorCode::invalid, "too_large",
            "a mesh can rotate its key " + std::to_string(Rotations::steps_max) +
                " times, and with at most " + std::to_string(Rotations::pins_max) + " members",
            "remove the members that are gone, or export the data to a new mesh", Changed::no};
    }
    if (authority.is_or_was(step.steps.front().next)) {
        return Error{ErrorCode::invalid, "invalid", "the mesh has used the new key before",
                     "create a new secret with starling cluster secret", Changed::no};
    }
    if (step.steps.front().members != gossip::hash_of_pins(step.pins)) {
        return Error{ErrorCode::conflict, "members_changed",
                     "a member joined or was removed after the rotation was signed",
                     "check starling members, then rotate again", Changed::no};
    }
    if (is_next_rotation(authority, step, verifier_)) return std::nullopt;
    return not_by_authority("rotation", false);
}

void RemovalService::on(CallId call, const RotateAuthorityAsk& ask, const Turn& turn) {
    Decoder decoder;
    const auto rotation = decoded<gossip::Rotation>(decoder, ask.rotation);
    if (!rotation) return turn.out.answer(call, Failed{malformed_signed_record("rotation")});
    const gossip::Authority& authority = gossip_.authority();
    const auto& steps = authority.rotations().steps;
    if (!steps.empty() && steps.back() == *rotation) return turn.out.answer(call, Ok{described()});
    const gossip::Rotations step{{*rotation}, pins()};
    if (auto fault = fault_in(step)) return turn.out.answer(call, Failed{*fault});
    const auto choose = [this, authority, step](const Value& current,
                                                const Turn&) -> Result<Value> {
        const auto chosen = unpacked_record<gossip::Rotations>(current);
        if (chosen && is_next_rotation(authority, *chosen, verifier_)) return current;  // I3
        return packed_record(step);
    };
    const auto then = [this, call, key = rotation->next](const Result<Value>& chosen,
                                                         const Turn& at) {
        if (!chosen) return at.out.answer(call, Failed{chosen.error()});
        follow(*chosen, at);
        if (gossip_.authority().is_or_was(key)) return at.out.answer(call, Ok{described()});
        at.out.answer(call, Failed{not_by_authority("rotation", true)});
    };
    rotations_.change(std::to_string(steps.size() + 1), choose, then, turn, ask.timeout);
}

// Every node follows the records too, in case the node that wrote one stopped right afterwards.
void RemovalService::follow(const Value& record, const Turn& turn) {
    const auto step = unpacked_record<gossip::Rotations>(record);
    if (!step) return;
    gossip_.rotate(chain_with(gossip_.authority(), *step), gossip_.id(), turn.now, turn.out);
}

void RemovalService::on_tick(const Turn& turn) {
    rotations_.on_tick(turn);
    std::erase_if(waiting_,
                  [&](const auto& each) { return settle(each.first, each.second, turn); });
}

std::optional<BootTime> RemovalService::next_deadline() const {
    std::optional<BootTime> next = rotations_.next_deadline();
    for (const auto& [call, waiting] : waiting_) next = earlier(next, waiting.until);
    return next;
}

void RemovalService::measure(Metrics& metrics) const {
    metrics.gauges.insert(
        metrics.gauges.end(),
        {{"members_removed", gossip_.revocations().removals().size()},
         {"voters_removed", removed_voters(gossip_, quorum_.registers().electorate())}});
}

STARLING_REGISTER_SERVICE(RemovalService)

}  // namespace starling::node
