#include "server/routes/access/port.hpp"

#include "base/characters.hpp"
#include "node/calls/tokens.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"

#include <strings.h>

#include <filesystem>
#include <string_view>

namespace starling::cli {
namespace {

constexpr std::size_t token_digits = 64;

bool is_equal(std::string_view said, std::string_view token) {
    unsigned differs = said.size() == token.size() ? 0U : 1U;
    for (std::size_t i = 0; i < token.size(); ++i) {
        const char letter = i < said.size() ? said[i] : '\0';
        differs += letter == token[i] ? 0U : 1U;
    }
    return differs == 0;
}

Result<std::string> read_port_token(const std::string& path) {
    auto bytes = read_text(path);
    if (!bytes) return bytes;
    std::error_code ignored;
    using std::filesystem::perms;
    const perms mode = std::filesystem::status(path, ignored).permissions();
    if ((mode & (perms::group_all | perms::others_all)) != perms::none) {
        return failure(ErrorCode::invalid, "key_open",
                       "other users have access to the token file " + printable(path),
                       "delete it to get a new token, or run: chmod 600 " + shell_word(path));
    }
    auto token = trimmed_text(*bytes);
    if (!token) {
        token.error().message.insert(0, printable(path) + ": ");
        return tl::unexpected(token.error());
    }
    if (token->size() >= token_digits / 2) return std::string(*token);
    return failure(ErrorCode::failed, "file_unreadable", path + " does not contain a token",
                   "delete it; the next start creates a new token");
}

}  // namespace

std::string token_path(const std::string& directory) {
    return directory + "/http.token";
}

Result<std::string> port_token(const std::string& directory) {
    const std::string path = token_path(directory);
    std::error_code ignored;
    if (!std::filesystem::exists(path, ignored)) {
        const auto written = write_text(path, random_name() + random_name() + "\n");
        if (!written) return tl::unexpected(written.error());
    }
    return read_port_token(path);
}

const std::string& TokenFile::token_for(const HttpRequest& request) {
    const std::string_view given = bearer_token(request);
    const bool may_be_newer =
        !given.empty() && !given.starts_with(node::access_token_prefix) && !is_equal(given, token_);
    const auto now = std::chrono::steady_clock::now();
    if (now < stale_at_ && !may_be_newer) return token_;
    stale_at_ = now + std::chrono::seconds(1);
    const auto read = read_port_token(path_);
    if (!read && !has_warned_) warn_("warning: the token file is ignored: " + read.error().message);
    has_warned_ = !read;
    token_ = read.value_or("");
    return token_;
}

std::string_view bearer_token(const HttpRequest& request) {
    constexpr std::string_view scheme = "bearer ";
    const auto found = request.headers.find("authorization");
    if (found == request.headers.end()) return {};
    const std::string& header = found->second;
    if (::strncasecmp(header.c_str(), scheme.data(), scheme.size()) != 0) return {};
    const std::size_t start = header.find_first_not_of(' ', scheme.size());
    return start == std::string::npos ? "" : std::string_view(header).substr(start);
}

bool has_bearer_token(const HttpRequest& request, const std::string& token) {
    return !token.empty() && is_equal(bearer_token(request), token);
}

Error origin_refusal() {
    return {ErrorCode::invalid, "origin_refused",
            "the request has an Origin header, and a web page needs a token of the console", "",
            Changed::no};
}

std::optional<Error> refusal_on_port(const HttpRequest& request, const std::string& token) {
    if (request.from_web_page) return origin_refusal();
    if (has_bearer_token(request, token)) return std::nullopt;
    return Error{
        ErrorCode::invalid, "token_refused",
        "the Authorization header does not have this node's token",
        "send Authorization: Bearer TOKEN, with the token from http.token in its data directory",
        Changed::no};
}

}  // namespace starling::cli
