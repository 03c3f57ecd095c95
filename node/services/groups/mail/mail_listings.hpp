// Lists a mailbox page by page, and waits for its first message if the caller asks for that.
//
// Invariants:
//   I1  A listing reads only the messages of its own mailbox, and their receipts.
//   I2  A message that arrives while the mailbox is read ends the wait that follows.
//
// Not thread safe.
#pragma once

#include "node/calls/mail.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/mail/mail_index.hpp"

#include <deque>
#include <map>
#include <optional>

namespace starling::node {

class MailListings {
public:
    MailListings(const Cores& cores, MailIndex& index)
        : store_(cores.store), calls_(cores.calls), index_(index) {}

    void begin(CallId call, const MailQuery& query, const Turn& turn);
    void on_call_ended(CallId call);

private:
    struct Listing {
        MailQuery query;
        BootTime until{};
        std::uint64_t log_first = 0;  // when the page was begun
        std::uint64_t log_end = 0;
        MailPage page{};
        std::size_t bytes = 0;
        std::size_t batch = 0;       // grows, so that few large messages are read in vain
        std::deque<MailRow> rows{};  // that are not read yet
        bool has_more_rows = true;
        std::optional<CallId> wait{};
    };

    void restart(CallId call, const Turn& turn);
    void advance(CallId call, const Turn& turn);
    void take(CallId call, const MailIndex::Messages& messages, const Turn& turn);
    void finish(CallId call, const Turn& turn);

    const crdt::Store& store_;
    ServiceCalls& calls_;
    MailIndex& index_;
    std::map<CallId, Listing> listings_;
};

}  // namespace starling::node
