#include "node/kit/token_grant.hpp"

#include "base/base64.hpp"
#include "base/characters.hpp"
#include "base/hash.hpp"
#include "node/kit/reserved.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view grant_domain = "starling/v1/token-grant";
constexpr std::string_view grant_prefix = "sg1_";
constexpr std::size_t token_scopes_max = 16;
constexpr std::size_t token_scopes_bytes = 1024;  // a chain must fit into the headers of a request
constexpr std::size_t token_text_bytes = 12 * 1024;
constexpr Duration token_lifetime_max = std::chrono::hours{24 * 366};

Bytes grant_terms(TokenGrant grant) {
    grant.signature = {};
    return encoded(grant);
}

Bytes grant_signed_part(const MeshId& mesh, const TokenGrant& grant) {
    Bytes part = copy_of(mesh.view());
    append(part, grant_terms(grant));
    return part;
}

// Base64url without padding, which a URL and a shell take as it is.
std::string token_word(std::string_view prefix, ByteView bytes) {
    std::string text = base64_text(bytes);
    std::erase(text, '=');
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    return std::string(prefix) + text;
}

// Empty if the word is malformed.
Bytes token_word_bytes(std::string_view prefix, std::string_view word) {
    if (!word.starts_with(prefix) || word.size() > token_text_bytes) return {};
    if (word.find_first_of("+/=") != std::string_view::npos) return {};
    std::string text(word.substr(prefix.size()));
    std::ranges::replace(text, '-', '+');
    std::ranges::replace(text, '_', '/');
    text.append((4 - text.size() % 4) % 4, '=');
    return base64_bytes(text).value_or(Bytes{});
}

Result<TokenChain> token_chain_in(ByteView bytes) {
    Decoder decoder;
    auto chain = decoded<TokenChain>(decoder, bytes);
    const bool has_grants =
        chain && !chain->grants.empty() && chain->grants.size() <= token_chain_max;
    if (has_grants && equal(encoded(*chain), bytes)) return std::move(*chain);  // I2
    return tl::unexpected(token_refusal("the token is malformed or incomplete"));
}

Error invalid_token_spec(std::string message, std::string hint) {
    return {ErrorCode::invalid, "invalid", std::move(message), std::move(hint), Changed::no};
}

std::optional<Error> fault_in_scope(const std::string& word) {
    const std::string quoted = "the scope '" + printable(word.substr(0, 300)) + "'";
    if (scope_of(word) == 0) {
        return invalid_token_spec(
            quoted + " does not exist",
            "use read, write:PREFIX, work, events, metrics, console or admin");
    }
    const std::size_t colon = word.find(':');
    if (colon == std::string::npos) return std::nullopt;
    const std::string_view prefix = std::string_view(word).substr(colon + 1);
    if (prefix.empty() || prefix.ends_with('*')) {
        return invalid_token_spec(quoted + " needs a prefix without wildcards",
                                  "use a prefix such as write:price/, or write for all keys");
    }
    const bool is_open = prefix == policy_scope_prefix || prefix == question_scope_prefix ||
                         prefix.starts_with(contract_scope_prefix) ||
                         prefix.starts_with(schedule_scope_prefix);
    if (is_open || !prefix.starts_with(reserved_prefix)) return std::nullopt;
    return invalid_token_spec(quoted + " names reserved keys",
                              "use starling/policy, starling/contract/, starling/question/ or "
                              "starling/schedule/");
}

}  // namespace

std::string TokenGrant::id() const {
    const Hash256 hash = Hasher("starling/v1/token-id").add(grant_terms(*this)).finish();
    return hash.hex().substr(0, bearer_id_bytes);
}

std::uint64_t TokenChain::expires_ms() const {
    return std::ranges::min_element(grants, {}, &TokenGrant::expires_ms)->expires_ms;
}

Error token_refusal(std::string message) {
    return {ErrorCode::invalid, "token_refused", std::move(message),
            "use a token that starling token create printed for this mesh", Changed::no};
}

std::optional<Error> fault_in_token_spec(const TokenSpec& spec) {
    if (auto fault = fault_in_token_agent(spec.agent)) return fault;
    if (spec.allow.size() > 1 && is_console_token(spec.allow)) {
        return invalid_token_spec("the scope console cannot be combined with another",
                                  "allow only console, or only console:read");
    }
    std::size_t bytes = 0;
    for (const std::string& word : spec.allow) {
        if (auto fault = fault_in_scope(word)) return fault;
        bytes += word.size();
    }
    if (spec.allow.empty() || spec.allow.size() > token_scopes_max || bytes > token_scopes_bytes) {
        return invalid_token_spec("the token has " + std::to_string(spec.allow.size()) +
                                      " scopes of " + std::to_string(bytes) + " bytes",
                                  "allow 1 to 16 scopes of at most 1,024 bytes together");
    }
    if (count_ms(spec.lifetime) > 0 && spec.lifetime <= token_lifetime_max) return std::nullopt;
    return invalid_token_spec(
        "the lifetime of the token is " + std::to_string(count_ms(spec.lifetime)) + " ms",
        "use 1 ms to 366 days");
}

TokenGrant signed_grant(const MeshId& mesh, const SigningKey& signer, const NodeId& holder,
                        const TokenSpec& spec, WallTime now) {
    TokenGrant grant{signer.id(), holder,       spec.agent,
                     spec.allow,  wall_ms(now), wall_ms(now + spec.lifetime)};
    grant.signature = signer.sign(grant_domain, grant_signed_part(mesh, grant));
    return grant;
}

bool is_signed_chain(const TokenChain& chain, const MeshId& mesh, const Verifier& verifier) {
    const TokenGrant* parent = nullptr;
    for (const TokenGrant& grant : chain.grants) {
        const bool follows =
            parent == nullptr || (parent->is_admin() && parent->holder == grant.signer);
        const Bytes part = grant_signed_part(mesh, grant);
        if (!follows || !verifier.verify(grant.signer, grant_domain, part, grant.signature)) {
            return false;
        }
        parent = &grant;
    }
    return parent != nullptr && chain.grants.size() <= token_chain_max;
}

bool is_signed_admin_chain(const TokenChain& chain, const MeshId& mesh, const Verifier& verifier) {
    return is_signed_chain(chain, mesh, verifier) && chain.grants.back().is_admin();
}

std::string access_token_text(const TokenChain& chain, const SigningKey::Seed& seed) {
    Bytes bytes = encoded(chain);
    append(bytes, seed);
    return token_word(access_token_prefix, bytes);
}

std::string grant_text(const TokenChain& chain) {
    return token_word(grant_prefix, encoded(chain));
}

Result<HeldToken> parse_access_token(std::string_view text) {
    const Bytes bytes = token_word_bytes(access_token_prefix, text);
    SigningKey::Seed seed{};
    const std::size_t seed_at = bytes.size() - std::min(bytes.size(), seed.size());
    auto chain = token_chain_in(ByteView(bytes).first(seed_at));
    if (!chain) return tl::unexpected(chain.error());
    copy_into(seed, ByteView(bytes).subspan(seed_at));
    const SigningKey key(seed);
    if (key.id() == chain->grants.back().holder) return HeldToken{key, std::move(*chain)};  // I1
    return tl::unexpected(token_refusal("the secret of the token does not match its grant"));
}

Result<TokenChain> parse_grant(std::string_view text) {
    return token_chain_in(token_word_bytes(grant_prefix, text));
}

}  // namespace starling::node
