// The consumers of one group on this node, and their deliveries, from the queue to the report.
//
//   isolating ──> announcing ──> reading ──> running ──report──> settled, or back in the queue
//                                              ├─timeout──> stopping ──grace──> stuck
//                                              └─slot lost──> abandoned ──grace──┘
//
// After a crash, an event may have to wait until its consumer is idle (isolating), and its delivery
// is committed before it starts (announcing), so that the next owner knows what was in flight.
//
// Invariants:
//   I1  A report is accepted only while its delivery is running.
//   I2  No consumer gets an event that violates its contract, and no such output is emitted.
//   I3  A consumer with a grace period gets no event of a subject, and has one slot less, until it
//       has reported the stopped delivery of that subject.
//   I4  Retries, clean stops and deliveries that never started cost no attempt.
//   I5  No delivery of a message starts after the message has expired.
//   I6  A handler's timeout does not run while its delivery waits for this node's disk, except for
//       an eighth of it, and 100 ms at most.
//   I7  A delivery does not overtake a notice. Otherwise a first attempt does not wait for this
//       node's disk, because its event is durable and a quorum has agreed on its owner.
//   I8  A prefetched delivery is a first attempt without a timeout. A crash of its consumer is
//       blamed only on the deliveries that were in the consumer's slots.
//
// Not thread safe.
#pragma once

#include "base/fetch_tags.hpp"
#include "node/calls/groups.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/delivery/group_context.hpp"
#include "node/services/groups/delivery/group_partition.hpp"
#include "node/services/groups/delivery/group_prefetch.hpp"
#include "node/services/groups/delivery/group_source.hpp"
#include "node/services/groups/records/held_ids.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

// For what a delivery reads from the log: its events, in order.
[[nodiscard]] constexpr std::uint64_t work_tag(std::uint64_t work, std::size_t place) {
    return first_tag(Fetcher::group_deliveries) | work << 8U | place;
}

struct GroupConsumer {
    GroupOptions options;
    GroupMember member;
    bool is_told = false;  // that it has joined
    bool is_draining = false;
    bool has_ended = false;
    std::size_t works = 0;     // stopped ones included
    std::size_t suspects = 0;  // works that are to run alone
    std::size_t works_at_end = 0;
    SlotQueue::Subjects stopping{};  // I3
    BootTime notified{};             // I7
    GroupPrefetch prefetch{};

    void notify(GroupWork notice, const Turn& turn) {
        notified = turn.now.boot_time;
        turn.out.stream(CallId{member.call}, Ok{std::move(notice)});
    }
};

class GroupDeliveries {
public:
    // `context`, `partitions` and `source` outlive it.
    GroupDeliveries(GroupContext& context, std::string group, GroupPartitions& partitions,
                    GroupSource& source)
        : context_(context), group_(std::move(group)), partitions_(partitions), source_(source) {}

    // A consumer may be erased once it has ended and has no works.
    [[nodiscard]] std::map<CallId, GroupConsumer>& consumers() { return consumers_; }

    [[nodiscard]] const std::map<CallId, GroupConsumer>& consumers() const { return consumers_; }

    // Advances the deliveries, and updates which slots each consumer avoids.
    void on_tick(const Turn& turn);

    // Starts deliveries of a slot that the consumer owns, as far as it has room.
    void give(std::uint32_t slot, GroupConsumer& consumer, const Turn& turn);

    // The consumer no longer owns the slot, or the group was reset.
    void abandon(std::uint32_t slot, const Turn& turn);

    // I8. The consumer's stream has ended.
    void spare_prefetched(CallId consumer);

    // The source has changed, so the events that are being read go back into their queues.
    void end_reads();

    // A commit of the slot was made, or has ended.
    void on_commit(std::uint32_t slot);
    void on_committed(std::uint32_t slot, bool is_agreed);

    // An event that a delivery has read; nothing: it is no longer retained.
    void on_event(std::uint64_t id, std::size_t place, std::optional<CloudEvent> event,
                  const Turn& turn);

    // Answers the call, or has the commit answer it. REQUIRES: has(id).
    void report(std::uint64_t id, const GroupReportAsk& ask, CallId call, const Turn& turn);

    [[nodiscard]] bool has(std::uint64_t id) const { return works_.contains(id); }

    // REQUIRES: has(id).
    [[nodiscard]] CallId consumer_of(std::uint64_t id) const { return works_.at(id).consumer; }

    // Adds the deliveries that are handled in this step, or in this trace if its step is 0.
    void find_handled(const Cause& cause, std::vector<IdHolder>& found) const;

    [[nodiscard]] bool empty() const { return works_.empty(); }

    [[nodiscard]] bool is_busy() const;
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // From the publication of an event to its report (node/kit/latency.hpp); none of messages.
    [[nodiscard]] const std::vector<std::uint64_t>& ack_counts() const { return acks_; }

    // Notes which handler set each key of the commit that the slot has just begun. If one handler
    // set them all, it returns the trace with which the values store their cause.
    [[nodiscard]] std::string trace_of_sets(std::uint32_t slot, const SlotSets& sets);

private:
    enum class Stage : std::uint8_t {
        isolating,
        unannounced,  // waits for the next commit
        announcing,   // is in the commit that is being written
        announced,
        reading,
        running,
        stopping,   // has timed out, and still holds its events
        abandoned,  // its events have gone back
        stuck,      // the same, and its grace period is over
    };

    struct Work {
        CallId consumer;
        std::uint32_t slot = 0;
        std::vector<QueueKey> keys;
        std::vector<std::uint64_t> subjects{};  // of `keys` as they were taken
        std::vector<std::optional<CloudEvent>> events{};
        std::size_t missing = 0;  // still to be read
        std::uint32_t attempt = 1;
        std::uint32_t failures = 0;
        Stage stage{};
        bool is_suspect = false;
        bool is_announced = false;
        BootTime until = BootTime::max();  // when the stage ends
        Cause step{};                      // of the handling, once it runs
        std::optional<BootTime> sent{};    // until it is known to have left this node (I6)
        bool was_held = false;
        GroupPrefetch::Sent delivered{};
        bool is_spared = false;  // I8
    };

    using Works = std::map<std::uint64_t, Work>;

    [[nodiscard]] bool is_stopping(const GroupConsumer& consumer) const;
    [[nodiscard]] bool may_prefetch(const Work& work) const;
    void begin(std::uint64_t id, Work& work, const Turn& turn);
    void read(std::uint64_t id, Work& work, const Turn& turn);
    [[nodiscard]] bool take_kept(Work& work, const Turn& turn);
    void on_read(Works::iterator found, const Turn& turn);
    void deliver(Works::iterator work, const Turn& turn);
    void give_up_message(Works::iterator found, bool has_expired, const Turn& turn);
    void skip_deleted(Work& work);
    void reject_broken(Work& work, const Turn& turn);
    // group_large_events.cpp. Returns false if the delivery must wait for the data of an event.
    [[nodiscard]] bool admit_large_events(Work& work, const Turn& turn);
    void reject_without_data(Work& work, const Turn& turn);

    // group_timeouts.cpp
    [[nodiscard]] static BootTime time_after(Duration delay, const Turn& turn);
    [[nodiscard]] bool advance(std::uint64_t id, Work& work, const Turn& turn);
    void await_release(Work& work, const Turn& turn);
    void start_timeout(Work& work, const Turn& turn);
    [[nodiscard]] bool time_out(std::uint64_t id, Work& work, const Turn& turn);
    void end_with_consumer(Work& work, const Turn& turn);
    void detach(Work& work, Stage stage, BootTime until);
    Works::iterator erase(Works::iterator work);

    void unannounce(Work& work);
    void put_back(Work& work, BootTime not_before);
    void take_back_unstarted(Work& work);
    void fail(Work& work, const std::string& reason, bool is_final, const Turn& turn);
    void dead_letter(std::uint32_t slot, std::vector<QueueKey> keys, const std::string& reason,
                     const Turn& turn);

    void count_acks(const Work& work, WallTime now);
    [[nodiscard]] bool acknowledge(Work& work, const WorkReport& report, CallId call,
                                   const Turn& turn);

    // group_steps.cpp
    void record_handling(Work& work, GroupWork& given, const Turn& turn);
    void record_failure(const Work& work, std::string_view reason, const Turn& turn);
    void record_results(const Work& work, const Settled& settled, const Turn& turn);
    [[nodiscard]] Settled settled_by(const Work& work, const WorkReport& report,
                                     WallTime now) const;

    GroupContext& context_;
    std::string group_;
    GroupPartitions& partitions_;
    GroupSource& source_;
    std::map<CallId, GroupConsumer> consumers_;
    Works works_;
    std::vector<std::uint64_t> acks_;
};

}  // namespace starling::node
