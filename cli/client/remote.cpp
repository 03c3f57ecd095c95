#include "cli/client/remote.hpp"

#include "cli/client/asking.hpp"
#include "server/common/connection_string.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/http/remote_mesh.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <functional>
#include <map>

namespace starling::cli {

std::string url_option(const Invocation& call) {
    const auto is_flag = [&](const char* option, const char* variable) {
        return call.has(option) && environment_value(variable) != call.text(option);
    };
    const bool prefers_url = is_flag("url", "STARLING_URL") && !is_flag("node", "STARLING_NODE");
    if (prefers_url || !call.has("node")) return call.text("url");
    return call.text("node").starts_with(url_scheme) ? call.text("node") : std::string();
}

Result<std::string> open_url(const std::string& url_or_file) {
    if (url_or_file.find("://") != std::string::npos) return RemoteMesh::open(url_or_file);
    static std::map<std::string, std::string> paths;  // a pipe can be read only once
    if (paths.contains(url_or_file)) return paths.at(url_or_file);
    const auto text = read_text(url_or_file);
    if (!text) {  // the name is not shown, because it may be a token
        return failure(ErrorCode::invalid, "bad_address",
                       "--url or STARLING_URL is neither a connection string nor a readable file",
                       "pass the starling:// string that starling token create printed");
    }
    std::error_code ignored;
    const std::string file = std::filesystem::absolute(url_or_file, ignored);
    auto path = RemoteMesh::open(*text, is_special(file) ? "" : file);
    if (path) paths.emplace(url_or_file, *path);
    return path;
}

Result<void> name_agent_by_token(Invocation& call) {
    constexpr auto naming = std::to_array<std::string_view>(
        {"acp", "inbox", "inbox answer", "mail ls", "mail read", "mcp", "run", "send"});
    const bool needs_name = std::ranges::find(naming, call.command->name) != naming.end() ||
                            (call.command->name == "wait" && call.has("mail"));
    if (call.help || !needs_name || url_option(call).empty()) return {};
    const auto option = std::ranges::find(call.command->options, "as", &Option::name);
    if (option == call.command->options.end() || call.text("as") != option->fallback) return {};
    const auto token =
        client_for(call).and_then([](const HttpClient& client) { return client.get("/v1/token"); });
    if (!token) return tl::unexpected(token.error());
    const std::string agent = text_at(*token, "agent");
    if (!agent.empty()) call.options["as"] = {agent};
    return {};
}

std::optional<Error> moved_during_listing(const std::string& path, std::uint64_t before) {
    if (node_moves(path) == before) return std::nullopt;
    return Error{ErrorCode::unknown, "connection_lost",
                 "the node was lost during the listing, and its cursor is not valid at another",
                 "run the command again", Changed::no};
}

bool SeenEvents::is_new(const Value& event, std::uint64_t moves) {
    constexpr std::size_t remembered = 100'000;
    std::string identity;
    for (const char* name : {"source", "type", "id", "time"}) {
        identity += text_at(event, name) + '\n';
    }
    const std::size_t hash = std::hash<std::string>{}(identity);
    if (!hashes_.insert(hash).second) return moves == 0;
    order_.push_back(hash);
    if (order_.size() > remembered) {
        hashes_.erase(order_.front());
        order_.pop_front();
    }
    return true;
}

}  // namespace starling::cli
