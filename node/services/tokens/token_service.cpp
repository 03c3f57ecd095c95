#include "node/services/tokens/token_service.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "crdt/store.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/kit/write_hook.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::size_t tokens_per_page = 64;
constexpr std::size_t old_grants_at_once = 16;
constexpr std::uint64_t token_day_ms = 86'400'000;
constexpr std::uint64_t expired_grant_kept_ms = 30 * token_day_ms;
constexpr std::uint64_t token_expires_soon_ms = 7 * token_day_ms;
// A removal or a rotation has no hook, so tokens in use are checked this long after any input.
constexpr Duration token_check_delay = std::chrono::seconds{1};

// REQUIRES: the token has not expired.
BootTime token_expiry_check(const TokenInfo& token, Moment now) {
    const std::uint64_t left = std::min(token.expires_ms - wall_ms(now.wall), token_day_ms);
    return now.boot_time + std::chrono::milliseconds(static_cast<std::int64_t>(left));
}

bool is_long_expired(const TokenChain& chain, std::uint64_t now_ms) {
    return now_ms - std::min(now_ms, chain.expires_ms()) >= expired_grant_kept_ms;
}

Failed no_such_token(const std::string& id) {
    const bool is_id = id.size() == bearer_id_bytes && from_hex(id);  // otherwise perhaps a secret
    return {Error{ErrorCode::not_found, "token_missing",
                  is_id ? "this node has no record of the token " + id
                        : "the id of a token has 16 hexadecimal digits",
                  "starling token ls shows the ids", Changed::no}};
}

}  // namespace

TokenService::TokenService(const Cores& cores)
    : setup_(cores.setup),
      verifier_(cores.verifier),
      store_(cores.store),
      calls_(cores.calls),
      clock_(cores.clock),
      mesh_(cores.setup.genesis.mesh_id()),
      records_(cores) {
    cores.hooks.changes.push_back(
        {token_key_prefix, [this](const crdt::Change& change, const Turn& turn) {
             const std::string id = change.key.substr(token_key_prefix.size());
             index(id, turn);
             if (revoked_.contains(id)) check_at_ = turn.now.boot_time;
         }});
}

// The core draws no entropy. A signature of a fresh text is unpredictable without the node's key.
SigningKey::Seed TokenService::new_seed(WallTime now) {
    constexpr std::string_view domain = "starling/v1/token-seed";
    const Hash256 fresh = Hasher(domain)
                              .add(setup_.boot.value)
                              .add(setup_.random_seed)
                              .add(wall_ms(now))
                              .add(++seeds_)
                              .finish();
    return Hasher(domain).add(setup_.key.sign(domain, fresh.view()).view()).finish().bytes;
}

void TokenService::on(CallId call, const TokenCreateAsk& ask, const Turn& turn) {
    auto fault = fault_in_token_spec(ask.spec);
    if (!fault && (scopes_of(ask.spec.allow) & scope::admin) != 0) {
        fault = Error{ErrorCode::invalid, "scope_missing", "a node cannot sign an admin token",
                      "run starling token create with --root-key, --secret-file or --admin-token",
                      Changed::no};
    }
    if (!fault && setup_.is_ephemeral()) {
        fault = Error{ErrorCode::invalid, "invalid",
                      "an ephemeral node issues no tokens, because they would end with it",
                      "create the token at another node", Changed::no};
    }
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    const SigningKey::Seed seed = new_seed(turn.now.wall);
    const TokenChain chain{
        {signed_grant(mesh_, setup_.key, SigningKey(seed).id(), ask.spec, turn.now.wall)}};
    const auto added = records_.add(chain, turn);
    if (!added) return turn.out.answer(call, Failed{added.error()});
    remove_old_grants(turn);
    turn.out.answer(
        call, Ok{CreatedToken{records_.info_of(chain, turn), access_token_text(chain, seed)}});
}

std::optional<Error> TokenService::fault_in(const TokenChain& chain, const Turn& turn) const {
    if (!is_signed_chain(chain, mesh_, verifier_)) {
        return token_refusal("the token is for another mesh, or its signature is wrong");
    }
    if (!store_.has_caught_up()) {  // I1
        return Error{ErrorCode::overloaded, "not_ready",
                     "this node accepts no tokens until it has caught up with its mesh",
                     "retry shortly, or use another node", Changed::no};
    }
    return STARLING_MUTANT(377, records_.refusal_of(chain, turn), std::nullopt);
}

void TokenService::on(CallId call, const TokenRecordAsk& ask, const Turn& turn) {
    const auto chain = parse_grant(ask.grant);
    if (!chain) return turn.out.answer(call, Failed{chain.error()});
    if (auto fault = fault_in(*chain, turn)) return turn.out.answer(call, Failed{*fault});
    const auto added = records_.add(*chain, turn);
    if (!added) return turn.out.answer(call, Failed{added.error()});
    remove_old_grants(turn);
    turn.out.answer(call, Ok{records_.info_of(*chain, turn)});
}

void TokenService::on(CallId call, const TokenListAsk& ask, const Turn& turn) {
    TokenPage page{{}, false, ask.after};
    const auto ids = records_.ids_after(ask.after, tokens_per_page + 1, turn);
    page.more = ids.size() > tokens_per_page;
    for (std::size_t i = 0; i < std::min(ids.size(), tokens_per_page); ++i) {
        page.last = ids[i];
        const TokenRecord record = records_.read(ids[i], turn);
        if (record.chain) page.tokens.push_back(records_.info_of(*record.chain, turn));
    }
    turn.out.answer(call, Ok{std::move(page)});
}

void TokenService::on(CallId call, const TokenRevokeAsk& ask, const Turn& turn) {
    const TokenRecord record = records_.read(ask.id, turn);
    if (!record.chain) return turn.out.answer(call, no_such_token(ask.id));
    const auto revoked = record.is_revoked ? Result<void>() : records_.revoke(ask.id, turn);
    if (!revoked) return turn.out.answer(call, Failed{revoked.error()});
    turn.out.answer(call, Ok{records_.info_of(*record.chain, turn)});
}

void TokenService::on(CallId call, const TokenUseAsk& ask, const Turn& turn) {
    const auto held = parse_access_token(ask.token);
    if (!held) return refuse(call, held.error(), turn);
    if (auto fault = fault_in(held->chain, turn)) return refuse(call, std::move(*fault), turn);
    const TokenInfo info = records_.info_of(held->chain, turn);
    if (!records_.read(info.id, turn).chain) {  // I3
        const auto added = records_.add(held->chain, turn);
        if (!added) return turn.out.answer(call, Failed{added.error()});
    }
    in_use_.try_emplace(info.id, InUse{held->chain, info}).first->second.streams.insert(call);
    streams_[call] = info.id;
    check_at_ = earlier(check_at_, token_expiry_check(info, turn.now));
    turn.out.stream(call, Ok{info});
}

void TokenService::on_call_ended(CallId call) {
    if (const auto lookup = lookups_.extract(call)) calls_.end(lookup.mapped());
    const auto stream = streams_.extract(call);
    if (!stream) return;
    const auto token = in_use_.find(stream.mapped());
    token->second.streams.erase(call);
    if (token->second.streams.empty()) in_use_.erase(token);
}

Result<TokenInfo> TokenService::bearer(const std::string& id, const Turn& turn) const {
    const auto found = in_use_.find(id);
    if (found == in_use_.end()) {
        // The server has not yet heard why the token's stream ended.
        const TokenRecord record = records_.read(id, turn);
        const auto why = record.chain ? records_.refusal_of(*record.chain, turn) : std::nullopt;
        return tl::unexpected(why.value_or(token_refusal("the token is not in use at this node")));
    }
    const auto refusal = records_.refusal_of(found->second.chain, turn);  // I2
    if (refusal) return tl::unexpected(*refusal);
    return found->second.info;
}

void TokenService::refuse(CallId call, Error error, const Turn& turn) {
    ++refusals_;
    turn.out.answer(call, Failed{std::move(error)});
}

void TokenService::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    now_ms_ = wall_ms(turn.now.wall);
    if (!is_indexed_ && store_.has_caught_up()) load_index(turn);
    for (const TokenChain& chain : std::exchange(removed_early_, {})) {
        if (!records_.add(chain, turn)) removed_early_.push_back(chain);
    }
    if (check_at_ && now >= *check_at_) return check_uses(turn);
    if (!in_use_.empty() && now > checked_) check_at_ = earlier(check_at_, now + token_check_delay);
}

void TokenService::check_uses(const Turn& turn) {
    checked_ = turn.now.boot_time;
    check_at_.reset();
    std::erase_if(in_use_, [&](const auto& each) {
        const InUse& token = each.second;
        const auto refusal = records_.refusal_of(token.chain, turn);
        if (!refusal) {
            check_at_ = earlier(check_at_, token_expiry_check(token.info, turn.now));
            return false;
        }
        if (STARLING_MUTANT(378, false, true)) return false;
        for (const CallId stream : token.streams) {
            turn.out.answer(stream, Failed{*refusal});
            streams_.erase(stream);
        }
        return true;
    });
}

// ---- the index of all records

void TokenService::index(const std::string& id, const Turn& turn) {
    TokenRecord record = records_.read(id, turn);
    if (!record.chain) {
        const auto known = chains_.extract(id);
        if (known && wall_ms(turn.now.wall) < known.mapped().expires_ms())
            removed_early_.push_back(known.mapped());
        kept_.erase(id);
        const bool is_of_node = record.is_revoked && NodeId::from_hex(id);
        if (is_of_node) revoked_.insert(id);
        if (!is_of_node) revoked_.erase(id);
        return;
    }
    if (record.kept_under.empty()) kept_.erase(id);
    if (!record.kept_under.empty()) kept_[id] = record.kept_under;
    chains_[id] = std::move(*record.chain);
    if (record.is_revoked) revoked_.insert(id);
}

void TokenService::load_index(const Turn& turn) {
    is_indexed_ = true;
    for (std::string after;;) {
        const auto ids = records_.ids_after(after, tokens_per_page, turn);
        if (ids.empty()) return;
        for (const std::string& id : ids) index(id, turn);
        after = ids.back();
    }
}

// Each new record makes room, so an idle mesh does nothing.
void TokenService::remove_old_grants(const Turn& turn) {
    const auto is_old = [&](const auto& each) {
        return is_long_expired(each.second, wall_ms(turn.now.wall));
    };
    if (std::ranges::none_of(chains_, is_old)) return;
    const auto on_time = [this](const Result<std::uint64_t>& now_ms, const Turn& at) {
        if (!now_ms) return;
        if (at.now.boot_time >= next_reading_) {
            earlier_reading_ms_ = std::exchange(reading_ms_, *now_ms);
            next_reading_ = at.now.boot_time + std::chrono::hours{1};
        }
        remove_grants_old_at(std::min(earlier_reading_ms_, *now_ms), at);
    };
    clock_.read(on_time, turn);
}

void TokenService::remove_grants_old_at(std::uint64_t now_ms, const Turn& turn) {
    std::size_t removed = 0;
    for (const auto& [id, chain] : chains_) {
        if (!is_long_expired(chain, now_ms)) continue;
        if (!records_.remove_grant(chain, turn) || ++removed == old_grants_at_once) return;
    }
}

void TokenService::measure(Metrics& metrics) const {
    std::uint64_t active = 0;
    std::uint64_t expiring = 0;
    for (const auto& [id, chain] : chains_) {
        const bool is_revoked = std::ranges::any_of(
            chain.grants, [&](const TokenGrant& grant) { return revoked_.contains(grant.id()); });
        const auto kept = kept_.find(id);
        const bool is_trusted = records_.is_trusted(chain) ||
                                (kept != kept_.end() && records_.is_kept(chain, kept->second) &&
                                 !revoked_.contains(chain.grants.front().signer.hex()));
        if (is_revoked || chain.expires_ms() <= now_ms_ || !is_trusted) continue;
        ++active;
        if (chain.expires_ms() - now_ms_ < token_expires_soon_ms) ++expiring;
    }
    metrics.gauges.insert(metrics.gauges.end(),
                          {{"tokens_active", active}, {"tokens_expiring", expiring}});
    metrics.counters.push_back({"token_refusals", refusals_});
}

STARLING_REGISTER_SERVICE(TokenService)

}  // namespace starling::node
