// Sends, lists, delivers and acknowledges messages.
//
// A mailbox is a consumer group (mail.hpp). This service stands between the group and each reader,
// and gives a delivery a `work` value that also names the message. So an acknowledgement needs no
// redelivery: if the group has forgotten the delivery, MailCommits commits it.
//
// Invariants:
//   I1  A reader has at most one unacknowledged delivery. The group's next one is held back, and is
//       dropped if its message has been acknowledged in the meantime.
//   I2  An acknowledgement waits for a quorum, but never for another reader.
//   I3  Ids come from the node, its boot, its clock and a counter, so simulated runs repeat.
//   I4  The group counts failures, and the crashes of readers with a name, and backs off.
//       A failure becomes a rejection here when it is the
//       reader's last attempt, and any failure or retry does when the message has expired.
//
// Errors: mail_malformed, message_missing, and those of a write. Not thread safe.
#pragma once

#include "node/calls/mail.hpp"
#include "node/kit/service.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/mail/mail_commits.hpp"
#include "node/services/groups/mail/mail_index.hpp"
#include "node/services/groups/mail/mail_listings.hpp"
#include "node/services/groups/mail/mailbox_expiry.hpp"

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>

namespace starling::node {

class MailService final : public Service {
public:
    using Asks = std::tuple<MailSendAsk, MailFindAsk, MailListAsk, MailReceiveAsk, MailReportAsk,
                            MailReadAsk>;

    explicit MailService(const Cores& cores)
        : calls_(cores.calls),
          rules_(cores.rules),
          hooks_(cores.hooks),
          self_(cores.gossip.id()),
          boot_(cores.setup.boot),
          index_(cores.store),
          listings_(cores, index_),
          commits_(cores, index_),
          expiry_(cores, index_) {}

    void on(CallId call, const MailSendAsk& ask, const Turn& turn);
    void on(CallId call, const MailFindAsk& ask, const Turn& turn);
    void on(CallId call, const MailListAsk& ask, const Turn& turn);
    void on(CallId call, const MailReceiveAsk& ask, const Turn& turn);
    void on(CallId call, const MailReportAsk& ask, const Turn& turn);
    void on(CallId call, const MailReadAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Whether MailDelivery::work names a message to another agent.
    [[nodiscard]] static bool is_foreign_delivery(const std::string& work,
                                                  const std::string& agent);

    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override {
        return index_.on_fetched(tag, records, turn);
    }

    void on_tick(const Turn& turn) override {
        commits_.on_tick(turn);
        expiry_.on_tick(turn);
    }

    [[nodiscard]] std::optional<BootTime> next_deadline() const override {
        return commits_.next_deadline();
    }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    struct Reader {
        std::string agent;
        std::uint32_t max_attempts = 0;
        CallId group;                        // its call of the mailbox's group
        std::string name{};                  // MailOptions::reader
        std::string consumer{};              // its id in the group
        std::string work{};                  // of the delivery in flight; empty if there is none
        std::optional<MailDelivery> held{};  // I1
        std::uint32_t failures = 0;          // of the message in flight
        std::uint64_t expires_ms = 0;

        void begin(const MailDelivery& delivery);
        [[nodiscard]] MailReport decided(MailReport report, WallTime now) const;  // I4
    };

    [[nodiscard]] std::string new_id(WallTime now);
    [[nodiscard]] std::optional<Error> fault_in_reply(const std::optional<Value>& reply,
                                                      const std::string& agent) const;
    // Returns false unless the report announces the clean stop of a reader.
    bool stop_reader(CallId call, const MailReportAsk& ask, const Turn& turn);
    void on_work(CallId reader, const Result<GroupWork>& work, const Turn& turn);
    // Commits an acknowledgement or a rejection that the group did not accept.
    void commit_report(CallId call, const MailReportAsk& ask, const Turn& turn);
    void commit_read(CallId call, const StoredMail& message, const std::optional<Value>& reply);
    void end_report(CallId call, const std::string& work, const Result<bool>& counts,
                    const Turn& turn);
    // Ends the deliveries of a message that was acknowledged without the group.
    void withdraw(const Mail& mail, const Turn& turn);
    void deliver_held(CallId call, const Turn& turn);

    ServiceCalls& calls_;
    const StandingRules& rules_;
    const WriteHooks& hooks_;
    NodeId self_;
    Boot boot_;
    MailIndex index_;
    MailListings listings_;
    MailCommits commits_;
    MailboxExpiry expiry_;
    std::uint64_t ids_ = 0;
    std::map<CallId, CallId> sends_;  // the write, by the client's call
    std::map<CallId, Reader> readers_;
    std::set<CallId> reports_;  // whose clients are waiting
};

}  // namespace starling::node
