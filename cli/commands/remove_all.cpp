// `starling del --prefix P`: every key that begins with P.
//
//   keys under P ──asked, or --yes──> shared ones in batches, strict ones one by one ──> removed
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>
#include <map>
#include <string>

namespace starling::cli {
namespace {

constexpr std::size_t steps_max = 200;

std::string keys_text(std::size_t count) {
    return fmt::format("{} key{}", count, count == 1 ? "" : "s");
}

// Whether somebody who sits at the terminal says yes; an error when nobody does.
Result<bool> is_wanted(const std::string& prefix, std::size_t count, bool is_quiet,
                       Terminal& terminal) {
    if (is_quiet || ::isatty(STDIN_FILENO) != 1 || ::isatty(STDERR_FILENO) != 1) {
        return failure(ErrorCode::invalid, "missing_argument",
                       fmt::format("this would delete {} under {}; pass --yes to confirm",
                                   keys_text(count), printable(prefix)),
                       "starling ls " + shell_word(printable(prefix)) + " shows them");
    }
    terminal.note(
        fmt::format("remove {} under {}? yes or no", keys_text(count), printable(prefix)));
    std::string answer;
    std::getline(std::cin, answer);
    return answer == "y" || answer == "yes";
}

// Keys that go together, until they are sent.
class Removal {
public:
    Removal(const Invocation& call, const HttpClient& client) : call_(call), client_(client) {}

    Result<void> add(const std::string& key, bool is_strict) {
        if (is_strict) return send({step_for_key(key)});
        steps_.push_back(step_for_key(key));
        return steps_.size() < steps_max ? Result<void>() : flush();
    }

    Result<void> flush() {
        return steps_.empty() ? Result<void>() : send(std::exchange(steps_, {}));
    }

private:
    static Value step_for_key(const std::string& key) {
        return Value::Map{{"action", "del"}, {"key", key}};
    }

    // All of them; if one is not there any more, each by itself.
    [[nodiscard]] Result<void> send(const Value::List& steps) {
        auto answer = client_.post("/v1/state", Value::Map{{"steps", steps},
                                                           {"agent", call_.text("as")},
                                                           {"reason", call_.text("reason")},
                                                           {"trace", call_.text("trace")},
                                                           {"copies", call_.text("copies")},
                                                           {"timeout_ms", timeout_value(call_)}});
        if (answer) {
            removed_ += steps.size();
            return {};
        }
        if (removed_ > 0) {
            answer.error().changed = Changed::yes;
            answer.error().message += "; " + keys_text(removed_) + " removed before this error";
        }
        if (answer.error().name != "key_missing") return tl::unexpected(answer.error());
        if (steps.size() == 1) return {};  // somebody else removed it
        for (const Value& step : steps) {
            auto sent = send({step});
            if (!sent) return sent;
        }
        return {};
    }

    const Invocation& call_;
    const HttpClient& client_;
    Value::List steps_;
    std::size_t removed_ = 0;
};

}  // namespace

Result<Exit> remove_all(const Invocation& call, Terminal& terminal) {
    if (call.has("id")) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--id identifies one write, but --prefix makes several",
                       "starling help del");
    }
    const std::string prefix = call.text("prefix");
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto entries = entries_under(*client, prefix, UINT64_MAX, {.keys_only = true});
    if (!entries) return tl::unexpected(entries.error());
    std::map<std::string, bool> keys;  // and whether they are strict
    for (const Value& entry : entries->items) {
        keys[text_at(entry, "key")] |= text_at(entry, "type") == "strict";
    }
    const auto wanted = keys.empty() || call.has("yes")
                            ? Result<bool>(true)
                            : is_wanted(prefix, keys.size(), call.quiet, terminal);
    if (!wanted) return tl::unexpected(wanted.error());
    if (!*wanted) return Exit::failed;
    Removal removal(call, *client);
    Value::List items;
    for (const auto& [key, is_strict] : keys) {
        const auto removed = removal.add(key, is_strict);
        if (!removed) return tl::unexpected(removed.error());
        items.emplace_back(Value::Map{{"key", key}});
    }
    const auto rest = removal.flush();
    if (!rest) return tl::unexpected(rest.error());
    terminal.result({{"items", std::move(items)}},
                    [&] { return keys_text(keys.size()) + " removed"; });
    return Exit::ok;
}

}  // namespace starling::cli
