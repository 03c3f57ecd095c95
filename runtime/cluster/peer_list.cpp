#include "runtime/cluster/peer_list.hpp"

#include "base/limits.hpp"
#include "node/founding/founding.hpp"
#include "runtime/cluster/slurm.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <set>
#include <utility>

namespace starling::io {
namespace {

using PeerWords = std::vector<std::string_view>;

constexpr std::uint16_t default_peer_port = 7847;

tl::unexpected<Error> bad_peers(const std::string& why) {
    return failure(ErrorCode::invalid, "bad_peers", "--peers: " + why,
                   "write a:7847,b:7847,c:7847, slurm[:PORT], statefulset:SERVICE:PORT or "
                   "dns:NAME:PORT");
}

std::string in_lower_case(std::string_view text) {
    std::string lower(text);
    for (char& letter : lower) {
        if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    }
    return lower;
}

Result<Address> peer_entry_of(std::string_view given) {
    given.remove_prefix(std::min(given.size(), given.find_first_not_of(' ')));
    while (given.ends_with(' ')) given.remove_suffix(1);
    std::string text = in_lower_case(given);
    if (text.find(':') == std::string::npos || text.ends_with(']')) {
        text += fmt::format(":{}", default_peer_port);
    }
    constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyz0123456789.-_:%";
    auto address = parse_address(text);
    if (!address || address->port == 0 || text.size() > limits::address_bytes ||
        address->host.find_first_not_of(allowed) != std::string::npos) {
        return bad_peers(fmt::format("\"{}\" is not a valid HOST:PORT", given));
    }
    if (address->host == "0.0.0.0" || address->host == "::") {
        return bad_peers(fmt::format("other nodes cannot connect to {}", given));
    }
    return address;
}

Result<PeerList> peer_list_of(const std::vector<std::string>& texts) {
    if (texts.size() > limits::members) {
        return bad_peers(fmt::format("{} entries, at most {}", texts.size(), limits::members));
    }
    PeerList list{.founders = std::min(texts.size(), node::founders_max)};
    std::set<std::string> seen;
    for (const std::string& text : texts) {
        auto entry = peer_entry_of(text);
        if (!entry) return tl::unexpected<Error>(std::move(entry.error()));
        if (!seen.insert(entry->text()).second) return bad_peers(entry->text() + " appears twice");
        list.entries.push_back(std::move(*entry));
    }
    return list;
}

Result<PeerList> slurm_peers(const PeerWords& words) {
    const std::uint64_t port =
        words.size() == 1 ? default_peer_port : whole_number_in(words[1]).value_or(0);
    if (words.size() > 2 || port == 0 || port > UINT16_MAX) {
        return bad_peers("expected slurm or slurm:PORT");
    }
    const auto step = read_slurm_step();
    if (!step) return tl::unexpected<Error>(step.error());
    std::vector<std::string> texts;
    texts.reserve(step->tasks.size());
    for (const SlurmTask& task : step->tasks) {
        texts.push_back(fmt::format("{}:{}", task.host, port + task.local_id));
    }
    auto list = peer_list_of(texts);
    if (!list) return list;
    const SlurmTask& own = step->tasks[step->own];
    list->own = step->own;
    list->name = fmt::format("{}-{}", own.host, own.local_id);
    list->is_slurm = true;
    return list;
}

Result<PeerList> statefulset_peers(const PeerWords& words) {
    const std::uint64_t replicas =
        words.size() == 4 ? whole_number_in(words[3]).value_or(0) : node::founders_max;
    if (words.size() < 3 || words.size() > 4 || words[1].empty() || replicas == 0) {
        return bad_peers("expected statefulset:SERVICE:PORT or statefulset:SERVICE:PORT:REPLICAS");
    }
    const std::string pod = short_host_name();
    const std::size_t dash = pod.rfind('-');
    const auto ordinal =
        dash == std::string::npos ? std::nullopt : whole_number_in(pod.substr(dash + 1));
    if (!ordinal) {
        return bad_peers(fmt::format(
            "the host name \"{}\" is not that of a pod of a StatefulSet, such as starling-0", pod));
    }
    const auto entry_of = [&](std::uint64_t number) {
        return fmt::format("{}-{}.{}:{}", pod.substr(0, dash), number, words[1], words[2]);
    };
    const std::size_t founders = std::min<std::size_t>(replicas, node::founders_max);
    std::vector<std::string> texts;
    texts.reserve(founders + 2);
    for (std::size_t number = 0; number < founders; ++number) texts.push_back(entry_of(number));
    if (*ordinal >= founders) texts.push_back(entry_of(*ordinal));
    texts.push_back(fmt::format("{}:{}", words[1], words[2]));
    auto list = peer_list_of(texts);
    if (!list) return list;
    list->founders = founders;
    list->own = std::min<std::size_t>(*ordinal, founders);
    list->name = pod;
    return list;
}

Result<PeerList> dns_peers(const PeerWords& words) {
    if (words.size() != 3) return bad_peers("expected dns:NAME:PORT");
    auto list = peer_list_of({fmt::format("{}:{}", words[1], words[2])});
    if (list) list->founders = 0;
    return list;
}

}  // namespace

std::vector<std::string> PeerList::texts() const {
    std::vector<std::string> all;
    all.reserve(entries.size());
    for (const Address& entry : entries) all.push_back(entry.text());
    return all;
}

std::optional<std::size_t> PeerList::find(std::string_view address) const {
    const auto found = std::ranges::find(entries, in_lower_case(address), &Address::text);
    if (found == entries.end()) return std::nullopt;
    return static_cast<std::size_t>(found - entries.begin());
}

Result<PeerList> parse_peers(std::string_view text) {
    PeerWords entries = parts_between(text, ',');
    for (std::string_view& entry : entries) {
        entry.remove_prefix(std::min(entry.find_first_not_of(' '), entry.size()));
        entry = entry.substr(0, entry.find_last_not_of(' ') + 1);
    }
    if (entries.size() > 1 && entries.back().empty()) entries.pop_back();  // a trailing comma
    const PeerWords words = parts_between(entries.front(), ':');
    if (entries.size() == 1 && words[0] == "slurm") return slurm_peers(words);
    if (entries.size() == 1 && words[0] == "statefulset") return statefulset_peers(words);
    if (entries.size() == 1 && words[0] == "dns") return dns_peers(words);
    return peer_list_of(std::vector<std::string>(entries.begin(), entries.end()));
}

std::string short_host_name() {
    std::string name = variable_or_empty("HOSTNAME");
    std::array<char, 256> buffer{};
    if (name.empty() && ::gethostname(buffer.data(), buffer.size() - 1) == 0) name = buffer.data();
    return name.substr(0, name.find('.'));
}

std::string variable_or_empty(const char* name) {
    const char* value = std::getenv(name);
    return value == nullptr ? "" : value;
}

std::optional<std::uint64_t> whole_number_in(std::string_view text) {
    std::uint64_t number = 0;
    const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (code != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return number;
}

std::vector<std::string_view> parts_between(std::string_view text, char separator) {
    std::vector<std::string_view> parts;
    while (true) {
        parts.push_back(text.substr(0, text.find(separator)));
        if (parts.back().size() == text.size()) return parts;
        text.remove_prefix(parts.back().size() + 1);
    }
}

}  // namespace starling::io
