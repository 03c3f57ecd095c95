#include "node/calls/tokens.hpp"

#include <array>
#include <utility>

namespace starling::node {
namespace {

constexpr auto scope_words = std::to_array<std::pair<std::string_view, Scopes>>({
    {"read", scope::read},
    {"write", scope::write},
    {"work", scope::work},
    {"events", scope::events},
    {"metrics", scope::metrics},
    {"admin", scope::admin},
});

std::string joined_scopes(const std::vector<std::string>& words, std::string_view between) {
    std::string text;
    for (const std::string& word : words) {
        if (!text.empty()) text += between;
        text += word;
    }
    return text;
}

}  // namespace

Scopes scope_of(std::string_view word) {
    if (word.starts_with("write:")) return scope::write;
    for (const auto& [name, bit] : scope_words) {
        if (word == name) return bit;
    }
    return 0;
}

Scopes scopes_of(const std::vector<std::string>& allow) {
    Scopes scopes = 0;
    for (const std::string& word : allow) scopes |= scope_of(word);
    return scopes;
}

std::vector<std::string> scope_names(Scopes scopes) {
    std::vector<std::string> names;
    for (const auto& [name, bit] : scope_words) {
        if ((scopes & bit) != 0) names.emplace_back(name);
    }
    return names;
}

Error scope_refusal(const TokenInfo& token, std::string_view needed, std::string_view what) {
    return {ErrorCode::invalid, "scope_missing",
            std::string(what) + " needs the scope " + std::string(needed) + ", but the token of " +
                token.agent + " allows " + joined_scopes(token.allow, ","),
            "use a token with that scope: starling help token create", Changed::no};
}

std::optional<Error> missing_scope(const TokenInfo& token, Scopes needed, std::string_view what) {
    if ((scopes_of(token.allow) & (needed | scope::admin)) != 0) return std::nullopt;
    return scope_refusal(token, joined_scopes(scope_names(needed), " or "), what);
}

}  // namespace starling::node
