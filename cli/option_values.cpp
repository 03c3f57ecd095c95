#include "cli/option_values.hpp"

#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>

namespace starling::cli {
namespace {

constexpr std::string_view socket_scheme = "unix:";

bool is_in_quotes(std::string_view text) {
    return text.size() > 1 && text.front() == text.back() &&
           (text.front() == '"' || text.front() == '\'');
}

std::string_view without_outer_blanks(std::string_view text) {
    constexpr std::string_view blanks = " \t\r\n";
    text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
    return text.substr(0, text.find_last_not_of(blanks) + 1);
}

std::string_view without_return(std::string_view text) {
    return text.ends_with('\r') ? text.substr(0, text.size() - 1) : text;
}

tl::unexpected<Error> bad_path(std::string_view path, std::string_view why) {
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("{} {}", printable(std::string(path)), why), "");
}

// `home` is nothing if it is not known, as for a path on another host.
Result<std::string> expanded_path(std::string_view path, const std::optional<std::string>& home) {
    if (is_in_quotes(path)) return bad_path(path, "has quotes; write the path without them");
    if (!path.starts_with('~') && !path.starts_with('$')) return std::string(path);
    const std::string_view first = path.substr(0, path.find('/'));
    const bool is_home = first == "~" || first == "$HOME" || first == "${HOME}";
    if (is_home && home && home->starts_with('/'))
        return *home + std::string(path.substr(first.size()));
    return bad_path(path, "cannot be expanded; write the full path, or put ./ before it");
}

Result<std::string> understood_path(const std::string& written,
                                    const std::optional<std::string>& home, std::string& warning) {
    auto path = expanded_path(without_return(written), home);
    std::error_code ignored;
    if (path == written || !std::filesystem::exists(written, ignored)) return path;
    warning = fmt::format("{} exists as it is written, so it is not expanded; it is {}",  // I2
                          printable(written),
                          printable(std::filesystem::absolute(written, ignored).string()));
    return written;
}

}  // namespace

std::optional<bool> switch_in(std::string_view word) {
    constexpr auto off = std::to_array<std::string_view>(
        {"", "0", "false", "f", "no", "n", "off", "disable", "disabled"});
    constexpr auto on =
        std::to_array<std::string_view>({"1", "true", "t", "yes", "y", "on", "enable", "enabled"});
    word = without_outer_blanks(word);
    if (is_in_quotes(word)) word = without_outer_blanks(word.substr(1, word.size() - 2));
    std::string lower(word);
    for (char& letter : lower)
        letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    if (std::ranges::find(on, lower) != on.end()) return true;  // I1
    if (std::ranges::find(off, lower) != off.end()) return false;
    return std::nullopt;
}

Result<std::string> understood_value(const Command& command, const Option& option,
                                     const std::string& written, const Environment& environment,
                                     std::string& warning) {
    if (option.value == "DIR" && command.name.starts_with("cluster "))  // It is on other hosts.
        return expanded_path(without_return(written), std::nullopt);
    if (option.value == "FILE" || option.value == "DIR")
        return understood_path(written, environment("HOME"), warning);
    if ((option.name == "http" || option.name == "node") && written.starts_with(socket_scheme)) {
        return understood_path(written.substr(socket_scheme.size()), environment("HOME"), warning)
            .map([](const std::string& path) { return std::string(socket_scheme) + path; });
    }
    return option.value == "TEXT" ? written : std::string(without_return(written));
}

Result<void> understand_path_words(Invocation& call, const Environment& environment) {
    constexpr auto paths =
        std::to_array<std::string_view>({"FILE", "[FILE]", "PLAN", "[PLAN]", "DIR", "PATH"});
    const std::vector<std::string> usage = split(call.command->usage, ' ');
    for (std::size_t index = 0; index < std::min(usage.size(), call.words.size()); ++index) {
        if (std::ranges::find(paths, usage[index]) == paths.end()) continue;
        auto path = understood_path(call.words[index], environment("HOME"), call.warning);
        if (!path) return tl::unexpected<Error>(path.error());
        call.words[index] = std::move(*path);
    }
    return {};
}

}  // namespace starling::cli
