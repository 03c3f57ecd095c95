#include "cli/client/follow.hpp"

#include "cli/client/asking.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/server.hpp"

#include <unistd.h>

#include <optional>

namespace starling::cli {
namespace {

constexpr std::size_t remembered_max = 100'000;

}  // namespace

std::vector<Value> Memory::take(const Value& event) {
    const std::string phase = text_at(event, "phase");
    if (phase == "lagged" || phase == "caught_up") is_relisting_ = phase == "lagged";
    return grouped(changes_of(event), !is_relisting_ && !flag_at(event, "partial"));
}

std::vector<Value> Memory::grouped(std::vector<Value> items, bool is_whole) {
    if (!followed_.has_transactions) return items;
    std::vector<Value> shown;
    const auto release = [&](bool is_partial) {
        if (!held_) return;
        Value::Map fields = map_of(*std::exchange(held_, std::nullopt));
        fields.erase("partial");
        if (is_partial) fields["partial"] = true;
        shown.emplace_back(std::move(fields));
    };
    for (Value& item : items) {
        const std::string phase = text_at(item, "phase");
        release(phase != "caught_up");
        if (phase == "lagged" || phase == "caught_up") {
            shown.push_back(std::move(item));
        } else {
            held_ = std::move(item);
        }
    }
    if (is_whole) release(false);
    return shown;
}

std::vector<Value> Memory::changes_of(const Value& event) {
    const std::string phase = text_at(event, "phase");
    if (phase == "caught_up") {
        if (std::exchange(caught_up_, true)) return removals();
        compares_ = false;
        return {event};
    }
    if (phase == "lagged") {
        seen_.clear();
        if (compares_) return {};  // they come again, and are compared again
        shown_.clear();
        caught_up_ = false;
        return {event};
    }
    if (compares_) return compare(event);
    remember(event);
    return {event};
}

std::vector<Value> Memory::begin_again() {
    seen_.clear();
    is_relisting_ = true;
    compares_ = !forgot_;
    if (!std::exchange(forgot_, false)) return {};
    shown_.clear();
    caught_up_ = false;
    return grouped({Value(Value::Map{{"phase", "lagged"}})}, false);
}

std::vector<Value> Memory::compare(const Value& event) {
    const std::string name = followed_.name_of(event);
    seen_.insert(name);
    const auto known = shown_.find(name);
    const std::string before = known == shown_.end() ? "" : known->second;
    remember(event);
    if (text_at(event, "phase") != "current") return {event};
    if (before == followed_.content_of(event)) return {};
    return {caught_up_ ? followed_.change_of(event, before) : event};
}

std::vector<Value> Memory::removals() {
    std::vector<Value> gone;
    if (!std::exchange(compares_, false)) return gone;
    for (auto each = shown_.begin(); each != shown_.end();) {
        const bool kept = seen_.contains(each->first) || !followed_.removal_of;
        if (!kept) gone.push_back(followed_.removal_of(each->first));
        each = kept ? std::next(each) : shown_.erase(each);
    }
    seen_.clear();
    return gone;
}

void Memory::remember(const Value& event) {
    const std::string name = followed_.name_of(event);
    std::string content = followed_.content_of(event);
    if (content.empty()) {
        shown_.erase(name);
        return;
    }
    shown_.insert_or_assign(name, std::move(content));
    if (shown_.size() <= remembered_max) return;
    shown_.erase(name);
    forgot_ = true;
}

Result<Exit> follow(const Invocation& call, const HttpClient& client, const std::string& target,
                    const Followed& followed, Terminal& terminal) {
    Memory memory(followed);
    const auto show = [&](const std::vector<Value>& events) {
        for (const Value& event : events)
            terminal.item(map_of(event), [&] { return followed.text_of(event); });
    };
    return follow_items(call, client, target,
                        {.item = [&](const Value& event) { show(memory.take(event)); },
                         .away = [&] { show(memory.begin_again()); }},
                        terminal);
}

Result<Exit> follow_items(const Invocation& call, const HttpClient& client,
                          const std::string& target, const ItemFollower& follower,
                          Terminal& terminal) {
    std::optional<Error> end;
    const auto take = [&](std::string_view name, const Value& event) {
        if (name == "error") {
            const Error error = error_of_problem(json_text(event));
            if (!passes(error)) end = error;
        } else if (name != "lagged") {  // that is the end of a slow reader's stream
            follower.item(event);
        }
    };
    LastingStream stream(
        client.path(), target, call.timeout,
        call.has("once") ? LastingStream::Lasts::once : LastingStream::Lasts::over_restarts,
        {.take = take,
         .ended = [&](const Error& why) { end = end.value_or(why); },
         .away =
             [&] {
                 if (end) return;  // the node has said why it ended the stream
                 terminal.note("lost the connection to the node at " + node_text(client.path()) +
                               "; reconnecting");
                 follower.away();
             },
         .back = [&] { terminal.note("reconnected to the node"); }});
    bool has_reader = true;
    Polled output(STDOUT_FILENO, 0, [&] { has_reader = false; });
    stream.open();
    while (!end && has_reader && terminal.has_reader()) poll_streams({&stream}, {&output});
    if (!end) return Exit::ok;  // its reader has what it wanted; main() tells of a full disk
    return tl::unexpected(*end);
}

}  // namespace starling::cli
