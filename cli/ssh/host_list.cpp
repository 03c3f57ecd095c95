#include "cli/ssh/host_list.hpp"

#include "cli/typed.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t ssh_hosts_max = 1024;
constexpr std::size_t ssh_login_bytes_max = 200;
constexpr std::uint64_t host_slots_max = 1023;  // a larger number after a colon means a port

tl::unexpected<Error> bad_host(std::string_view text, std::string_view cause) {
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("invalid host '{}': {}", printable(shortened(text, 80)), cause),
                   "starling help cluster up");
}

bool is_ssh_name(std::string_view name) {
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    return !name.empty() && name[0] != '-' && name[0] != '.' &&
           name.find_first_not_of(allowed) == std::string_view::npos;
}

// Splits at white space, and at commas outside brackets.
std::vector<std::string> host_words(std::string_view text) {
    std::vector<std::string> words(1);
    bool in_brackets = false;
    for (const char each : text) {
        in_brackets = each == '[' || (in_brackets && each != ']');
        if (std::string_view(in_brackets ? " \t\r\n" : " \t\r\n,").find(each) ==
            std::string::npos) {
            words.back() += each;
        } else if (!in_brackets) {
            words.emplace_back();
        }
    }
    std::erase(words, "");
    return words;
}

Result<void> add_ssh_host(const std::string& login, SshHosts& hosts) {
    if (login.find(':') != std::string::npos) {
        return bad_host(login, "give a name without a port; --port sets the port of the nodes");
    }
    const std::size_t sign = login.rfind('@');
    const std::string name = sign == std::string::npos ? login : login.substr(sign + 1);
    if (!is_ssh_name(name) || !is_ssh_name(login.substr(0, login.find('@'))) ||
        login.find('@') != sign) {
        return bad_host(login, "expected [USER@]NAME, of letters, digits, '.', '-' and '_'");
    }
    if (std::ranges::find(hosts, name, &SshHost::name) == hosts.end()) {
        hosts.push_back({name, login});
    }
    return {};
}

// The numbers of "1,08-10" as they are written: 1, 08, 09, 10. Empty if it is malformed.
std::vector<std::string> host_numbers(std::string_view ranges) {
    std::vector<std::string> numbers;
    for (const std::string& range : split(ranges, ',')) {
        const std::size_t dash = range.find('-');
        const std::string low = range.substr(0, dash);
        const auto first = parse_number(low);
        const auto last = dash == std::string::npos ? first : parse_number(range.substr(dash + 1));
        if (!first || !last || *last < *first || *last - *first >= ssh_hosts_max) return {};
        for (std::uint64_t step = 0; step <= *last - *first; ++step) {
            numbers.push_back(fmt::format("{:0{}}", *first + step, low.size()));
        }
    }
    return numbers;
}

Result<void> add_ssh_hosts(const std::string& pattern, SshHosts& hosts) {
    if (pattern.size() > ssh_login_bytes_max) return bad_host(pattern, "the name is too long");
    std::vector<std::string> names{pattern};
    for (std::size_t next = 0; next < names.size(); ++next) {
        const std::string name = names[next];
        if (names.size() > 4 * ssh_hosts_max) return bad_host(pattern, "it names too many hosts");
        const std::size_t open = name.find('[');
        const std::size_t close = name.find(']', open);
        if (close == std::string::npos) {
            if (auto added = add_ssh_host(name, hosts); !added) return added;
            continue;
        }
        const auto numbers = host_numbers(name.substr(open + 1, close - open - 1));
        if (numbers.empty())
            return bad_host(pattern, "expected up to 1,024 numbers, as in [1-4,7]");
        for (const std::string& number : numbers) {
            names.push_back(name.substr(0, open) + number + name.substr(close + 1));
        }
    }
    if (hosts.size() <= ssh_hosts_max) return {};
    return bad_host(pattern, "the list has more than 1,024 hosts");
}

// Open MPI writes "a slots=4", MPICH "a:4", and Slurm's host files "a*4".
Result<void> add_host_line(const std::string& line, SshHosts& hosts) {
    std::vector<std::string> words = host_words(line.substr(0, line.find('#')));
    const auto attribute = std::ranges::find_if(
        words, [](const std::string& word) { return word.find('=') != std::string::npos; });
    if (attribute != words.end()) {
        const bool is_spaced = attribute->starts_with('=') && attribute != words.begin();
        words.erase(is_spaced ? attribute - 1 : attribute, words.end());
        if (words.empty()) return bad_host(line, "the line must begin with a host");
    }
    for (std::string& word : words) {
        if (parse_number(word)) return bad_host(line, "write a slot count as slots=N");
        const std::size_t colon = word.find_first_of(":*");
        const auto slots =
            colon == std::string::npos ? std::nullopt : parse_number(word.substr(colon + 1));
        if (slots && *slots <= host_slots_max) word.resize(colon);
        if (auto added = add_ssh_hosts(word, hosts); !added) return added;
    }
    return {};
}

}  // namespace

Result<SshHosts> hosts_in_lists(const std::vector<std::string>& lists) {
    SshHosts hosts;
    for (const std::string& list : lists) {
        for (const std::string& word : host_words(list)) {
            const auto added = add_ssh_hosts(word, hosts);
            if (!added) return tl::unexpected(added.error());
        }
    }
    return hosts;
}

Result<SshHosts> hosts_in_file(const std::string& path) {
    const auto text = written_text(path);
    if (!text) return tl::unexpected(text.error());
    SshHosts hosts;
    std::istringstream lines(*text);
    std::string line;
    for (std::size_t number = 1; std::getline(lines, line); ++number) {
        auto added = add_host_line(line, hosts);
        if (added) continue;
        added.error().message.insert(0, fmt::format("{}, line {}: ", printable(path), number));
        return tl::unexpected(added.error());
    }
    return hosts;
}

}  // namespace starling::cli
