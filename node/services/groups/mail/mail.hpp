// Messages as the cores see them: events of reserved types, and what a mailbox gives out.
//
//   event starling/mail/bob, subject ann ──group mail:bob──> reported ──> starling/receipt/bob
//                                                                └─ reply ──> starling/mail/ann
//
// Invariants:
//   I1  A receipt that ends a message, the reply and the checkpoint are committed together.
//   I2  Nobody sends in a name that is not the writer's own.
//   I3  A handler's reply counts the replies that led to it, so an endless chain can be ended.
//
// Pure functions, thread safe.
#pragma once

#include "base/moment.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/groups/records/group_outputs.hpp"
#include "node/services/groups/records/group_records.hpp"
#include <starling/error.hpp>
#include <starling/event.hpp>
#include <starling/group.hpp>
#include <starling/mail.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

[[nodiscard]] inline bool is_mail(std::string_view type) {
    return type.starts_with(mail_types);
}

// The group that is the mailbox of the agent whose messages have this type.
[[nodiscard]] std::string mail_group(std::string_view type);

// Tells a group which events it missed.
[[nodiscard]] std::string gap_type(std::string_view group);

// Whether an event is one of a group that handles events of a type, or of several.
[[nodiscard]] bool is_for_group(std::string_view group, std::string_view handled,
                                std::string_view type);

// Whether an agent may publish an event of one of the mesh's own types.  event_malformed.
[[nodiscard]] Result<void> check_own_type(std::string_view type, const Value& contents,
                                          std::string_view agent);

// Whether a group is no mailbox, or that of its agent.
[[nodiscard]] bool fits_mailbox(const GroupOptions& options);

// The events that end a message: its receipt, and the reply if there is one. The report is an
// acknowledgement or a rejection.
[[nodiscard]] std::vector<GroupOutput> mail_outputs(const MailReport& report,
                                                    const HandledEvents& handled,
                                                    const GroupOptions& options, WallTime now);

// The event that is this message.
[[nodiscard]] WriteStep sending_of(const Letter& letter, const std::string& sender);

// Says that a program of the agent has the message.
[[nodiscard]] WriteStep delivery_of(const CloudEvent& message, std::string_view agent);

// The reason with which an expired message is rejected. `last_failure` may be empty.
[[nodiscard]] std::string expiry_reason(const std::string& last_failure);

// Why a message is not delivered although it has not expired; empty: it is delivered.
[[nodiscard]] std::string endless_chain_reason(const CloudEvent& message);

// Lets the reply to this message begin a new chain, because no handler makes it.
void end_chain(CloudEvent& message);

// Whether nobody read the message in time.
[[nodiscard]] bool is_undeliverable(const Value& contents, std::uint64_t sent_ms, WallTime now);

}  // namespace starling::node
