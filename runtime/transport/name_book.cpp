#include "runtime/transport/name_book.hpp"

#include <algorithm>
#include <chrono>
#include <sstream>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration lookup_overdue_after = std::chrono::seconds{1};
constexpr Duration lookup_failure_shown_for = std::chrono::seconds{30};
constexpr std::size_t endpoints_remembered_max = 8;

// Name servers rotate the order of their answers.
std::set<std::string> endpoint_texts(const std::vector<Endpoint>& endpoints) {
    std::set<std::string> texts;
    for (const Endpoint& endpoint : endpoints) texts.insert(endpoint.text());
    return texts;
}

}  // namespace

bool NameBook::Entry::is_overdue(BootTime now) const {
    return is_running && now - asked >= lookup_overdue_after;
}

// Each line has a name and then its addresses.
NameBook::NameBook(const std::string& stored, Store store) : store_(std::move(store)) {
    std::istringstream lines(stored);
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words(line);
        std::string name;
        words >> name;
        for (std::string word; words >> word;) {
            const auto address = parse_address(word);
            const auto endpoint = address ? lookup(*address, Names::numeric_only) : std::nullopt;
            if (endpoint) entry_of(name).endpoints.push_back(*endpoint);
        }
    }
}

NameBook::Entry& NameBook::entry_of(const std::string& name) {
    if (entries_.size() >= names_max && !entries_.contains(name)) {  // I2
        entries_.erase(std::ranges::min_element(
            entries_, {}, [](const auto& each) { return each.second.asked; }));
    }
    return entries_[name];
}

void NameBook::on_lookup(const Address& name, BootTime now) {
    const std::scoped_lock lock(mutex_);
    Entry& entry = entry_of(name.text());
    entry.asked = now;
    entry.is_running = true;
}

void NameBook::on_answer(const Address& name, const std::vector<Endpoint>& endpoints,
                         BootTime now) {
    const std::scoped_lock lock(mutex_);
    Entry& entry = entry_of(name.text());
    entry.was_slow = entry.is_overdue(now);
    entry.is_running = false;
    entry.failed = endpoints.empty() ? std::optional(now) : std::nullopt;
    if (endpoints.empty()) return;  // I1
    const auto before = endpoint_texts(std::exchange(entry.endpoints, endpoints));
    entry.endpoints.resize(std::min(endpoints.size(), endpoints_remembered_max));
    if (store_ && endpoint_texts(entry.endpoints) != before) store_(text());
}

std::vector<Endpoint> NameBook::remembered(const Address& name) const {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(name.text());
    return found == entries_.end() ? std::vector<Endpoint>() : found->second.endpoints;
}

bool NameBook::is_slow(const Address& name, BootTime now) const {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(name.text());
    return found != entries_.end() && (found->second.was_slow || found->second.is_overdue(now));
}

std::set<std::string> NameBook::unresolved(BootTime now) const {
    const std::scoped_lock lock(mutex_);
    std::set<std::string> names;
    for (const auto& [name, entry] : entries_) {
        const bool has_failed = entry.failed && now - *entry.failed < lookup_failure_shown_for;
        if (has_failed || entry.is_overdue(now)) names.insert(name);
    }
    return names;
}

std::string NameBook::text() const {
    std::string lines;
    for (const auto& [name, entry] : entries_) {
        if (entry.endpoints.empty()) continue;
        lines += name;
        for (const Endpoint& endpoint : entry.endpoints) lines += ' ' + endpoint.text();
        lines += '\n';
    }
    return lines;
}

}  // namespace starling::io
