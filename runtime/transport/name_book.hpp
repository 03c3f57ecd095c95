// The addresses that host names last resolved to, for the time in which they do not resolve.
//
// Invariants:
//   I1  Only a successful lookup replaces the addresses of a name.
//   I2  It holds at most names_max names, and forgets the one that was looked up longest ago.
//
// Thread safe.
#pragma once

#include "base/moment.hpp"
#include "runtime/os/address.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::io {

class NameBook {
public:
    static constexpr std::size_t names_max = 1024;
    static constexpr std::size_t text_bytes_max = names_max * 1024;

    using Store = std::function<void(std::string text)>;

    // `store` receives the book as text after each change, and must not block. `stored` is such a
    // text of an earlier run, of which damaged lines are ignored.
    explicit NameBook(const std::string& stored = {}, Store store = {});

    void on_lookup(const Address& name, BootTime now);
    void on_answer(const Address& name, const std::vector<Endpoint>& endpoints, BootTime now);

    [[nodiscard]] std::vector<Endpoint> remembered(const Address& name) const;

    // Whether its running lookup, or else its last one, has taken too long to wait for.
    [[nodiscard]] bool is_slow(const Address& name, BootTime now) const;

    // The HOST:PORT of each name whose lookup is overdue, or has failed recently.
    [[nodiscard]] std::set<std::string> unresolved(BootTime now) const;

private:
    struct Entry {
        std::vector<Endpoint> endpoints;
        BootTime asked{};
        bool is_running = false;
        bool was_slow = false;
        std::optional<BootTime> failed;

        [[nodiscard]] bool is_overdue(BootTime now) const;
    };

    [[nodiscard]] Entry& entry_of(const std::string& name);
    [[nodiscard]] std::string text() const;

    Store store_;
    mutable std::mutex mutex_;
    std::map<std::string, Entry> entries_;  // by HOST:PORT
};

}  // namespace starling::io
