// The tickets with which an MCP session resumes its acts and claims after a restart of the node.
//
// Not thread safe: one loop owns it.
#pragma once

#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/routes/deciding/held_acts.hpp"
#include <starling/value.hpp>

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

namespace starling::cli {

[[nodiscard]] inline bool is_unlocking_tool(std::string_view tool) {
    return tool == "act_end" || tool == "claim_release";
}

class LockTickets {
public:
    // `response` is the node's response to a call of `tool` with the argument `handle`.
    void on_response(std::string_view tool, const std::string& handle, const Value& response) {
        if (const std::string ticket = text_at(response, "lock"); !ticket.empty()) {
            tickets_.push_front(ticket);
            if (tickets_.size() > HeldActs::acts_max) tickets_.pop_back();
        }
        if (!is_unlocking_tool(tool)) return;
        const std::string error =
            text_at(json_value(text_at(response, "text")).value_or(Value()), "error");
        if (!error.empty() && error != "lease_lost" && error != "conflict") return;
        std::erase_if(tickets_, [&](const auto& each) { return each.starts_with(handle + '.'); });
    }

    [[nodiscard]] bool empty() const { return tickets_.empty(); }

    // The newest that fit, separated by commas.
    [[nodiscard]] std::string joined(std::size_t bytes = std::string::npos) const {
        std::string text;
        for (const std::string& ticket : tickets_) {
            if (text.size() + ticket.size() >= bytes) break;
            text.append(text.empty() ? "" : ",").append(ticket);
        }
        return text;
    }

private:
    std::deque<std::string> tickets_;
};

}  // namespace starling::cli
