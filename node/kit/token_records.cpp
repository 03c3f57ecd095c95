#include "node/kit/token_records.hpp"

#include "base/value_codec.hpp"
#include "crdt/store.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

std::string token_key(const std::string& id) {
    return std::string(token_key_prefix) + id;
}

Bytes revoked_element() {
    return value_bytes(Value("revoked"));
}

constexpr std::string_view kept_mark = "kept ";

Bytes kept_element(const std::string& authority) {
    return value_bytes(Value(std::string(kept_mark) + authority));
}

Bytes grant_element(const TokenChain& chain) {
    return value_bytes(Value(grant_text(chain)));
}

std::vector<Bytes> token_elements(crdt::Store& store, const std::string& id, const Turn& turn) {
    for (crdt::View& view : store.read(token_key(id), turn.out)) {
        if (view.type == crdt::Type::set) return std::move(view.elements);
    }
    return {};
}

Result<void> write_token_record(crdt::Store& store, crdt::Operation operation, const Turn& turn) {
    const auto written =
        store.write({std::move(operation)}, {}, turn.neighbours, turn.now, turn.out);
    if (!written) return tl::unexpected(written.error());
    return {};
}

}  // namespace

TokenRecord TokenRecords::read(const std::string& id, const Turn& turn) const {
    TokenRecord record;
    for (const Bytes& element : token_elements(store_, id, turn)) {
        record.is_revoked = record.is_revoked || element == revoked_element();
        const Value value = detail::unpacked(element);
        const auto* text = value.as<std::string>();
        if (text == nullptr) continue;
        if (text->starts_with(kept_mark)) record.kept_under = text->substr(kept_mark.size());
        auto chain = parse_grant(*text);
        if (chain && chain->grants.back().id() == id) record.chain = std::move(*chain);
    }
    return record;
}

std::vector<std::string> TokenRecords::ids_after(const std::string& id, std::size_t max,
                                                 const Turn& turn) const {
    std::vector<std::string> ids;
    for (const crdt::View& view : store_.list(token_key_prefix, token_key(id), max, turn.out)) {
        ids.push_back(view.key.substr(token_key_prefix.size()));
    }
    return ids;
}

Result<void> TokenRecords::add(const TokenChain& chain, const Turn& turn) {
    const std::string key = token_key(chain.grants.back().id());
    return write_token_record(store_, crdt::Operation::insert(key, grant_element(chain)), turn);
}

Result<void> TokenRecords::revoke(const std::string& id, const Turn& turn) {
    return write_token_record(store_, crdt::Operation::insert(token_key(id), revoked_element()),
                              turn);
}

Result<void> TokenRecords::remove_grant(const TokenChain& chain, const Turn& turn) {
    const std::string key = token_key(chain.grants.back().id());
    return write_token_record(store_, crdt::Operation::erase(key, grant_element(chain)), turn);
}

Result<void> TokenRecords::keep_own(bool keeps, const Turn& turn) {
    const std::string authority = gossip_.authority().key().hex();
    for (auto ids = ids_after({}, limits::page_items, turn); !ids.empty();
         ids = ids_after(std::string(ids.back()), limits::page_items, turn)) {
        for (const std::string& id : ids) {
            const TokenRecord record = read(id, turn);
            if (!record.chain || record.chain->grants.front().signer != gossip_.id()) continue;
            const bool stays = keeps && state_of(*record.chain, turn) == TokenState::active;
            if (record.kept_under == (stays ? authority : std::string())) continue;
            Result<void> written;
            if (!record.kept_under.empty()) {
                written = write_token_record(
                    store_, crdt::Operation::erase(token_key(id), kept_element(record.kept_under)),
                    turn);
            }
            if (written && stays) {
                written = write_token_record(
                    store_, crdt::Operation::insert(token_key(id), kept_element(authority)), turn);
            }
            if (!written) return written;
        }
    }
    return {};
}

bool TokenRecords::is_kept(const TokenChain& chain, const std::string& kept_under) const {
    const TokenGrant& first = chain.grants.front();
    const auto& removals = gossip_.revocations().removals();
    const auto removal = removals.find(first.signer);
    return !first.is_admin() && removal != removals.end() &&
           removal->second.signer == first.signer && kept_under == gossip_.authority().key().hex();
}

bool TokenRecords::is_authority(const NodeId& key) const {
    return key == gossip_.authority().key();
}

bool TokenRecords::is_revoked(const std::string& id, const Turn& turn) const {
    const std::vector<Bytes> elements = token_elements(store_, id, turn);
    return std::ranges::find(elements, revoked_element()) != elements.end();
}

// A member cannot grant admin, so a stolen node cannot remove the others.
bool TokenRecords::is_trusted(const TokenChain& chain) const {
    const TokenGrant& first = chain.grants.front();
    return is_authority(first.signer) || (!first.is_admin() && gossip_.knows(first.signer));
}

TokenState TokenRecords::state_of(const TokenChain& chain, const Turn& turn) const {
    for (const TokenGrant& grant : chain.grants) {
        if (is_revoked(grant.id(), turn)) return TokenState::revoked;
    }
    if (wall_ms(turn.now.wall) >= chain.expires_ms()) return TokenState::expired;
    if (is_trusted(chain)) return TokenState::active;
    const TokenGrant& first = chain.grants.front();
    const bool outlives =
        is_kept(chain, read(first.id(), turn).kept_under) && !is_revoked(first.signer.hex(), turn);
    return outlives ? TokenState::active : TokenState::untrusted;
}

TokenInfo TokenRecords::info_of(const TokenChain& chain, const Turn& turn) const {
    const TokenGrant& own = chain.grants.back();
    TokenInfo info{own.id(), own.agent, own.allow};
    if (chain.grants.size() > 1) {
        info.parent = chain.grants[chain.grants.size() - 2].id();
    } else if (!is_authority(own.signer)) {
        info.issuer = own.signer.hex();
    }
    info.created_ms = own.created_ms;
    info.expires_ms = chain.expires_ms();
    info.state = state_of(chain, turn);
    return info;
}

std::optional<Error> TokenRecords::refusal_of(const TokenChain& chain, const Turn& turn) const {
    const TokenState state = state_of(chain, turn);
    if (state == TokenState::active) return std::nullopt;
    const std::string token = "the token " + chain.grants.back().id();
    if (state == TokenState::untrusted) {
        return token_refusal(token + " was signed by " + chain.grants.front().signer.brief() +
                             ", which is neither the current root key nor a member that may "
                             "issue it");
    }
    const bool has_expired = state == TokenState::expired;
    return Error{ErrorCode::invalid, has_expired ? "token_expired" : "token_revoked",
                 token + (has_expired ? " has expired" : " was revoked"),
                 "ask an operator for a new one: starling token create", Changed::no};
}

}  // namespace starling::node
