// A watch that goes on over restarts of its node: it shows what changed meanwhile, and nothing
// twice.
//
//   first stream: every event as it comes          the node restarts
//   next stream:  current items that differ from what was shown, as changes; then those that are
//                 gone, as removals; then every event as it comes
//
// A listing after a restart or a lag may show half of any transaction, so it counts as
// one: all its items but the last are `partial`.
//
// It remembers 100,000 items.  With more it shows `lagged` and all of them again.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {

// The names of a stream's items, and how they look as changes.
struct Followed {
    std::function<std::string(const Value& event)> name_of;
    // Something short that differs when the item does; empty: it is gone.
    std::function<std::string(const Value& event)> content_of;
    // The change from content `before` (empty: there was none) to what a `current` item says.
    std::function<Value(const Value& event, const std::string& before)> change_of;
    // Nothing in it: such items are never removed.
    std::function<Value(const std::string& name)> removal_of;
    std::function<std::string(const Value& event)> text_of;  // for people
    bool has_transactions = false;
};

class Memory {
public:
    explicit Memory(Followed followed) : followed_(std::move(followed)) {}

    // The changes to show for an event.
    [[nodiscard]] std::vector<Value> take(const Value& event);

    // The next events are those of a new stream.  What to show first.
    [[nodiscard]] std::vector<Value> begin_again();

private:
    [[nodiscard]] std::vector<Value> changes_of(const Value& event);
    [[nodiscard]] std::vector<Value> grouped(std::vector<Value> items, bool is_whole);
    [[nodiscard]] std::vector<Value> compare(const Value& event);
    [[nodiscard]] std::vector<Value> removals();
    void remember(const Value& event);

    Followed followed_;
    std::map<std::string, std::string> shown_;  // contents by name
    std::set<std::string> seen_;                // names in the new stream
    bool caught_up_ = false;                    // once, so that what differs is a change
    bool compares_ = false;                     // from the new stream's first item to its last
    bool forgot_ = false;                       // there were too many
    bool is_relisting_ = false;
    std::optional<Value> held_;  // until it is known whether it is the last of its group
};

inline constexpr Option once_option{"once", "",
                                    "exit when the node stops, instead of reconnecting"};

struct ItemFollower {
    std::function<void(const Value& item)> item;
    std::function<void()> away = [] {};  // the node is gone; the next item starts a new stream
};

// Hands over the items of a stream, across restarts of the node, until it cannot go on.
[[nodiscard]] Result<Exit> follow_items(const Invocation& call, const HttpClient& client,
                                        const std::string& target, const ItemFollower& follower,
                                        Terminal& terminal);

// The same for a listing that is followed by its changes.
[[nodiscard]] Result<Exit> follow(const Invocation& call, const HttpClient& client,
                                  const std::string& target, const Followed& followed,
                                  Terminal& terminal);

// The streams of `starling watch` and `starling members --watch` (cli/commands/watches.cpp).
[[nodiscard]] Result<Exit> follow_state(const Invocation& call, const HttpClient& client,
                                        const std::string& prefix, Terminal& terminal);
[[nodiscard]] Result<Exit> follow_members(const Invocation& call, const HttpClient& client,
                                          Terminal& terminal);

}  // namespace starling::cli
