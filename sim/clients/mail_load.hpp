// Agents that write to each other: programs that send messages, and programs that wait for those of
// one agent, on two hosts each.
//
//      send m7 to a1 ──> mailbox of a1 ──one program, a little later──> read, or answered with m7
//
// Invariants:
//   mail_is_kept            in the end every node has each message that was acknowledged, once
//   mail_is_read_once       no message has two receipts of its end, at any node
//   mail_is_read_in_order   an agent reads what one host sent in the order of sending
//   mail_is_read            each stored message was read, if there was time for it after the last
//                           fault, unless a reader rejected it or it failed its last attempt,
//                           which a reader that disconnects or crashes also uses
//   mail_is_answered        a receipt says `answered` exactly when there is one reply
//
// Not thread safe.
#pragma once

#include "node/calls/events.hpp"
#include "node/calls/mail.hpp"
#include "sim/clients/paced_load.hpp"
#include <starling/mail.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class MailLoad final : public PacedLoad {
public:
    MailLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Sent {
        Duration at{};
        std::string stream;          // the sending host and the recipient
        std::string version;         // empty: nobody knows whether it is there
        std::uint32_t failures = 0;  // that readers reported; a rejection counts as all attempts
    };

    // An acknowledgement that is due.
    struct Handled {
        std::uint32_t host = 0;
        Bytes request;
    };

    // What a node shows in the end.
    struct Replica {
        bool whole = false;
        std::map<std::string, int> messages;                          // by id
        std::map<std::string, int> replies;                           // by the id that they answer
        std::vector<std::pair<std::string, std::string>> receipts{};  // id and state, as they came
        std::set<std::string> listed{};                               // ids of messages and replies
    };

    using Member = std::pair<std::uint32_t, std::uint32_t>;  // agent and host

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void join(const Member& member, Clients& clients);
    void look_for_members(Clients& clients);
    void lose_reader(const Member& member);
    void send(std::uint64_t number, Duration now, Clients& clients);
    void read(std::uint32_t host, const std::string& after);
    void on_message(const Member& member, const MailDelivery& delivery, Duration now);
    void on_page(std::uint32_t host, const EventPage& page);
    void check_messages(std::uint32_t host, const Replica& replica, Duration now);
    void check_receipts(std::uint32_t host, const Replica& replica, Duration now);
    void check_read(std::uint32_t host, const Replica& replica, const std::set<std::string>& read,
                    Duration now);

    std::map<std::string, Sent> sent_;        // by id
    std::map<CallKey, std::string> waiting_;  // for the answer to this message
    std::map<Member, std::optional<CallId>> members_;
    std::set<Member> leaving_;
    std::map<Member, std::string> holding_;  // the last message that each one has received
    // Attempts that readers may have used on deliveries that they never saw.
    std::uint64_t unseen_failures_ = 0;
    std::optional<Duration> looks_;  // for members that are missing
    std::multimap<Duration, Handled> handled_;
    std::uint64_t works_ = 0;
    std::set<CallKey> reading_;
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
