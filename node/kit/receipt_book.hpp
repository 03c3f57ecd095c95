// How the requests that take effect once in a step consult their task's receipts
// (node/services/steps/step_receipts.hpp).
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/effects.hpp"
#include "base/hash.hpp"
#include "node/calls/call.hpp"
#include "node/kit/receipt.hpp"
#include "node/kit/step_context.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

// This names the thing that a call changes. Equal names of different kinds are different things.
// A cell is a register.
enum class Touched : std::uint8_t { key, event, mailbox, mark, skill, limit, schedule, cell };

[[nodiscard]] inline std::uint64_t touched(Touched kind, std::string_view name) {
    return short_hash(view_of(name), static_cast<std::uint64_t>(kind));
}

// At most so many bytes of a name, for a message.
[[nodiscard]] std::string cut_label(std::string_view name, std::size_t bytes = 40);

struct OnceCall {
    // Turns a successful response into the one to keep. Empty: the call has taken effect, but its
    // response is not kept. Nothing: its effect is gone, so a retry starts over.
    using Keep = std::function<std::optional<Bytes>(Decoder& decoder, ByteView response)>;

    std::string id{};        // empty: the step has made too many calls to get one
    bool is_chosen = false;  // by the client
    std::uint64_t arguments = 0;
    std::uint64_t after = 0;               // the same with StepContext::after, or 0
    std::vector<std::uint64_t> keys{};     // from touched()
    std::vector<std::uint64_t> further{};  // the same, but a repetition may have others
    std::uint64_t shape = 0;               // its kind and function, without keys and values
    std::string label{};                   // for messages, such as "write of 'stock'"
    bool is_local = false;                 // its id names it at this node only
    bool id_lasts = false;                 // its id is remembered for as long as its effect
    Keep keep{};                           // null: the response is kept as it is
    bool is_probe = false;                 // its condition is never true

    // As in a Receipt.
    ReceiptKind kind{};
    std::uint64_t changes = 0;
    std::uint64_t versions = 0;
    std::uint64_t expires_ms = 0;
    std::vector<WriteGuard> guards{};
    // The value that an overwrite leaves in one of its keys. Only recall() itself calls it.
    std::function<Value(std::uint64_t key)> leaves{};
};

struct ReceiptVerdict {
    std::optional<Error> refusal{};
    bool is_done = false;  // it must not be served; respond with `response`, if there is one
    Bytes response{};
    std::string id{};       // that of its receipt, which replaces its own unless it is empty
    bool was_made = false;  // an earlier execution has made it under that id
    bool is_held = false;   // it must not be served yet; pass it to ReceiptBook::on_release

    template <class Answer>
    [[nodiscard]] Answer answer(Answer otherwise = {}) const {
        Decoder decoder;
        if (response.empty()) return otherwise;
        return answer_from<Answer>(decoder, response).value_or(std::move(otherwise));
    }
};

class ReceiptBook {
public:
    // Without an error, the call is to be served from the start. It gets a turn without a context.
    using Release = std::function<void(const std::optional<Error>& error, const Turn& turn)>;

    // Unless the call is refused, held or done, its response becomes a receipt.
    [[nodiscard]] virtual ReceiptVerdict recall(CallId call, const StepContext& step, OnceCall once,
                                                const Turn& turn) = 0;

    // `then` runs once, also if the client leaves. REQUIRES: recall() has just held the call.
    virtual void on_release(CallId call, Release then) = 0;

    // Ends a hold without running its function. Returns false if the call is no longer held.
    [[nodiscard]] virtual bool drop_hold(CallId call) = 0;

    virtual void on_answers(const Effects& out, Decoder& decoder) = 0;

protected:
    ~ReceiptBook() = default;
};

}  // namespace starling::node
