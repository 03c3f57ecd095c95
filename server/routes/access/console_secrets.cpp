#include "server/routes/access/console_secrets.hpp"

#include "node/calls/tokens.hpp"
#include "server/common/random_name.hpp"
#include <starling/pending.hpp>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t console_secrets_max = 1024;

Hash256 console_secret_hash(std::string_view secret) {
    return Hasher("starling/v1/console-secret").add(secret).finish();
}

}  // namespace

TokenSpec ConsoleViewer::token_spec() const {
    const std::string_view scope = read_only ? node::console_read_scope : node::console_scope;
    return {agent, {std::string(scope)}, console_lifetime};
}

Value::Map ConsoleViewer::login_document(const std::string& token, Value expires_at) const {
    return {{"token", token},
            {"agent", agent},
            {"read_only", read_only},
            {"expires_at", std::move(expires_at)}};
}

std::string ConsoleSecrets::add(ConsoleViewer viewer) {
    if (issued_.size() == console_secrets_max) issued_.pop_front();
    std::string secret = random_name();
    issued_.push_back(
        {console_secret_hash(secret), std::move(viewer), detail::since_boot() + console_lifetime});
    return secret;
}

std::optional<ConsoleViewer> ConsoleSecrets::find(std::string_view secret) const {
    const auto found = std::ranges::find(issued_, console_secret_hash(secret), &Issued::hash);
    if (found == issued_.end() || found->until <= detail::since_boot()) return std::nullopt;
    return found->viewer;
}

void ConsoleSecrets::remove(std::string_view secret) {
    const Hash256 hash = console_secret_hash(secret);
    std::erase_if(issued_, [&](const Issued& each) { return each.hash == hash; });
}

Error console_code_refusal() {
    return {ErrorCode::invalid, "token_refused", "this link was already used or has expired",
            "run starling console for a new link", Changed::no};
}

}  // namespace starling::cli
