// Messages with what became of them, read from the node's log of events.
//
//   mailbox(agent) ──messages by time, then receipts by time──> take(mail), the oldest first
//   message(id)    ──the whole log──> take(mail): one, or none
//
// Not thread safe: as Node::poll().
#pragma once

#include "node/calls/groups.hpp"
#include <starling/error.hpp>
#include <starling/mail.hpp>
#include <starling/node.hpp>

#include <functional>
#include <string>
#include <vector>

namespace starling::cli {

using TakeMail = std::function<void(Result<std::vector<Mail>>)>;

// All messages to an agent that are kept.
void read_mailbox(Node& node, const std::string& agent, TakeMail take);

// The message with this id, to this agent; empty: to anybody.
void find_message(Node& node, const std::string& id, const std::string& agent, TakeMail take);

}  // namespace starling::cli
