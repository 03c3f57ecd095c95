#include "node/calls/tokens.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t token_agent_bytes = 200;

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

bool is_console_token(const std::vector<std::string>& allow) {
    return std::ranges::any_of(allow, [](const std::string& word) {
        return word == console_scope || word == console_read_scope;
    });
}

std::optional<Error> fault_in_token_agent(const std::string& agent) {
    if (agent.empty() || agent.size() > token_agent_bytes) {
        return Error{ErrorCode::invalid, "invalid",
                     "the name of the agent has " + std::to_string(agent.size()) + " bytes",
                     "use a name of 1 to 200 bytes", Changed::no};
    }
    if (agent != "starling" && !agent.starts_with("starling/")) return std::nullopt;
    return Error{ErrorCode::invalid, "invalid",
                 "the agent name '" + printable(agent) + "' is reserved", "use another name",
                 Changed::no};
}

Scopes scope_of(std::string_view word) {
    if (word == console_scope) return scope::read | scope::console;
    if (word == console_read_scope) return scope::read;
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
