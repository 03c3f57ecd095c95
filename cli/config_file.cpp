#include "cli/config_file.hpp"

#include "cli/typed.hpp"
#include "server/common/words.hpp"
#include <starling/text_file.hpp>

#include <boost/algorithm/string/trim.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <utility>

namespace starling::cli {
namespace {

std::string unknown_key(const Command& command, const std::string& key) {
    std::vector<std::string> names;
    for (const Option& option : command.options) {
        if (option.name != config_option) names.emplace_back(option.name);
    }
    const auto near = nearest(key, names);
    return fmt::format("starling {} has no key {}{}", command.name, printable(key),
                       near ? fmt::format("; did you mean {}?", *near) : "");
}

// Web pages and word processors put blanks that do not break a line where others are meant.
std::string with_plain_blanks(std::string line) {
    constexpr std::string_view unbroken = "\xc2\xa0";
    for (std::size_t at = 0; (at = line.find(unbroken, at)) != std::string::npos;) {
        line.replace(at, unbroken.size(), " ");
    }
    return line;
}

bool is_quoted(const std::string& value) {
    return value.size() > 1 && value.front() == value.back() &&
           (value.front() == '"' || value.front() == '\'');
}

// As in a shell, a # inside a word begins no comment. A path or a name may contain one.
std::string without_comment(const std::string& line) {
    std::size_t at = line.find('#');
    while (at != std::string::npos && at > 0 && line[at - 1] != ' ' && line[at - 1] != '\t')
        at = line.find('#', at + 1);
    return boost::trim_copy(line.substr(0, at));
}

// Adds the value of a line. Returns the fault of the line, or an empty text.
std::string add_config_line(const Command& command, const std::string& line, ConfigValues& values) {
    if (line.empty()) return {};
    if (line.front() == '[') return "sections are not supported; write one KEY = VALUE per line";
    const std::size_t separator = line.find_first_of("=:");
    if (separator != std::string::npos && line[separator] == ':' &&
        (separator + 1 == line.size() || line[separator + 1] == ' ')) {
        return "expected KEY = VALUE; this looks like YAML or JSON";
    }
    const std::size_t sign = line.find('=');
    if (sign == std::string::npos) return "expected KEY = VALUE";
    const std::string key = boost::trim_copy(line.substr(0, sign));
    const std::string value = boost::trim_copy(line.substr(sign + 1));
    const auto option = std::ranges::find(command.options, key, &Option::name);
    if (option == command.options.end() || key == config_option) return unknown_key(command, key);
    auto& kept = values[key];
    if (!kept.empty() && !option->repeats) return key + " appears twice";
    if (!option->value.empty() && is_quoted(value)) return key + ": write the value without quotes";
    kept.push_back(value);
    return {};
}

}  // namespace

Result<ConfigValues> read_config(const Command& command, const std::string& path) {
    const auto text = read_text_file(path).and_then(
        [&](const std::string& bytes) { return written_text(bytes, path); });
    if (!text) return tl::unexpected(text.error());
    ConfigValues values;
    std::istringstream lines(*text);
    std::string line;
    for (std::size_t number = 1; std::getline(lines, line); ++number) {
        const std::string fault =
            add_config_line(command, without_comment(with_plain_blanks(line)), values);
        if (fault.empty()) continue;
        return failure(ErrorCode::invalid, "config_malformed",
                       fmt::format("{}:{}: {}", printable(path), number, fault),
                       fmt::format("starling help {}", command.name));
    }
    return values;
}

}  // namespace starling::cli
