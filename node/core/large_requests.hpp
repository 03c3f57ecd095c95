// Replaces the large values in a client's request by references (node/blobs).
//
// A large value is checked against its contract here, because no later step can look into it.
//
// Errors: value_too_long names where a value must stay within 64 KiB; invalid for a value with the
// marker of references; those of contracts and of Blobs::put().
//
// Included in node/core only. Not thread safe.
#pragma once

#include "features/asking/calls.hpp"
#include "features/marks/calls.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/state.hpp"
#include "node/calls/steps.hpp"
#include "node/calls/transfer.hpp"
#include "node/calls/work.hpp"
#include "node/core/parts.hpp"

#include <chrono>
#include <concepts>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class LargeRequest {
public:
    LargeRequest(NodeCore::Parts& parts, const Turn& turn) : parts_(parts), turn_(turn) {}

    // `bytes` is the encoded request.
    template <class Ask>
    [[nodiscard]] std::optional<Error> take(Ask& ask, ByteView bytes) {
        if constexpr (Ask::call.values == Values::large) {
            // The node adds attributes to a message, so a shorter call may need a blob too.
            if (bytes.size() > limits::value_bytes / 2) {
                if (auto fault = cut(ask)) return fault;
                if (!blobs_.empty()) return fault_in_markers(request_bytes(ask));
            }
        }
        // A result of this size is stored in pieces, which nobody searches for references.
        const bool is_long_result =
            std::same_as<Ask, TaskFinishAsk> && bytes.size() > limits::frame_bytes;
        return is_long_result ? std::nullopt : fault_in_markers(bytes);
    }

    // Those that take() has stored.
    [[nodiscard]] const std::vector<BlobRef>& blobs() const { return blobs_; }

private:
    std::optional<Error> cut(WriteAsk& ask);
    std::optional<Error> cut(MailSendAsk& ask);
    std::optional<Error> cut(ImportAsk& ask);
    std::optional<Error> cut(TaskOfferAsk& ask);
    std::optional<Error> cut(CallsBeginAsk& ask);
    std::optional<Error> cut(WaitOpenAsk& ask);
    std::optional<Error> cut(TaskSuspendAsk& ask);
    std::optional<Error> cut(BidsAsk& ask);
    std::optional<Error> cut(OneAnswerAsk& ask);
    std::optional<Error> cut(AllAnswersAsk& ask);

    std::optional<Error> cut_step(WriteStep& step);
    std::optional<Error> cut_event(WriteStep& step);
    std::optional<Error> cut_value_of_key(const std::string& key, Value& value);
    std::optional<Error> cut_offer(TaskOffer& offer);
    std::optional<Error> cut_payload(const std::string& skill, Value& payload,
                                     std::size_t inline_max = limits::value_bytes);
    // The reference for the data of an event, or nothing if the event fits without one.
    Result<std::optional<Value>> cut_data(const std::string& type, const Value& data,
                                          const Value& rest);
    Result<Value> store(Governed what, const std::string& name, Bytes bytes);
    [[nodiscard]] std::optional<Error> fault_in_markers(ByteView request) const;

    NodeCore::Parts& parts_;
    const Turn& turn_;
    std::vector<BlobRef> blobs_;
};

// What BlobWrites needs to know of a write.
struct WriteOutline {
    std::vector<std::string> keys;  // and types of events
    std::uint32_t copies = 0;       // that the client has asked for; 0: the default
    bool has_event = false;
    std::vector<BlobRef> blobs{};
    BlobWrites::Prepare prepare{};
    bool awaits_time = false;
};

[[nodiscard]] WriteOutline outline_of(const WriteAsk& ask);
[[nodiscard]] WriteOutline outline_of(const MailSendAsk& ask);
[[nodiscard]] WriteOutline outline_of(const ImportAsk& ask);
[[nodiscard]] WriteOutline outline_of(const MarkAddAsk& ask);

// Whether the write gets a deadline, and so needs the mesh time.
[[nodiscard]] bool may_expire(NodeCore::Parts& parts, const WriteAsk& ask, const Turn& turn);
[[nodiscard]] bool may_expire(NodeCore::Parts& parts, const ImportAsk& ask, const Turn& turn);

template <class Ask>
[[nodiscard]] bool awaits_mesh_time(NodeCore::Parts& parts, const Ask& ask, const Turn& turn) {
    if (!parts.clock.is_unsure(turn.now.boot_time)) return false;
    if constexpr (requires { may_expire(parts, ask, turn); }) return may_expire(parts, ask, turn);
    return true;  // a message or a mark
}

// Whether a write of one of these keys waits.
[[nodiscard]] bool must_wait(const NodeCore::Parts& parts, const WriteOutline& outline);

// A write whose blobs lack copies fails with copies_missing, so another wait would only delay that.
template <class Ask>
void skip_wait_for_replicas([[maybe_unused]] Ask& ask) {
    if constexpr (requires { ask.options.within; })
        ask.options.within = std::chrono::milliseconds{1};
}

// Calls `run` when the blobs are copied, in a turn with the context and rights of this one.
void hold_write(NodeCore::Parts& parts, CallId call, WriteOutline outline, const Turn& turn,
                std::function<void(bool has_copies, const Turn& later)> run);

}  // namespace starling::node
