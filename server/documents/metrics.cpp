// Metrics of a node as Prometheus reads them: the text format, version 0.0.4.
//
//   Metric {"turn_ns", 31} ──> starling_turn_seconds 0.000000031
//
// Each has a line below that says what it is.
#include "server/documents/metrics.hpp"

#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include <starling/version.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

namespace starling::cli {
namespace {

constexpr auto meanings = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"agent_decision",
     "Time from an agent's strict write, act, vote or ask to its response, or from the storage of "
     "its task to the award. Waiting for a person does not count."},
    {"api_certificate_expiry_seconds", "Unix time at which the certificate of --api expires."},
    {"api_connections", "Open connections to the port of --api."},
    {"api_handshakes_failed", "TLS handshakes that failed, timed out or found no room."},
    {"api_sessions_expired", "Sessions of remote clients that were silent for their term."},
    {"auction", "The part of a task's assignment that is not a wait for a worker, permit or bid."},
    {"award", "Time from the submission of a task to its assignment."},
    {"calls_open", "Client requests that are waiting for a response."},
    {"clock_seconds", "The time of day on this node, in seconds since 1970."},
    {"conflicts_ended",
     "Conflicts by how they ended: the rung that resolved them, manual, superseded or unresolved. "
     "One node counts each."},
    {"conflicts_escalated", "Conflicts of the mesh that are open at a rung of the ladder."},
    {"decision", "Latency of changes to registers, leases and decisions."},
    {"disk_free_bytes", "Free space on the disk of the data directory."},
    {"driver_last_turn_ns", "Duration of the last event loop iteration."},
    {"driver_longest_turn_ns", "Duration of the longest recent event loop iteration."},
    {"driver_turns", "Event loop iterations."},
    {"feature_computations", "Computations of features that began on this node."},
    {"feature_failures", "Computations of features that failed on this node."},
    {"feature_requests", "Requests for the value of a feature."},
    {"frames_dropped", "Frames dropped because a link's queue was full."},
    {"frames_ignored", "Frames ignored because the sender is not a member."},
    {"frames_received", "Frames received from other nodes."},
    {"frames_from_removed", "Frames dropped because their sender was removed from the mesh."},
    {"frames_refused", "Frames rejected as malformed or not permitted."},
    {"frames_sent", "Frames sent to other nodes."},
    {"group_ack",
     "Time from the publication of an event until a consumer on this node has handled it."},
    {"heartbeat_deviation_ns", "Variation in heartbeat round-trip time."},
    {"heartbeat_round_trip_ns", "Typical heartbeat round-trip time."},
    {"journal_batches", "Batches submitted to the journal."},
    {"journal_batches_waiting", "Batches that are not durable yet."},
    {"journal_busy_ns", "Time that the journal spent writing."},
    {"journal_bytes", "Size of the journal file and its files of large values."},
    {"journal_commits", "Journal commits."},
    {"journal_oldest_batch_ns", "Age of the oldest batch that is not durable yet."},
    {"keys_denied", "Connections denied because their key belongs to no member."},
    {"links_open", "Open connections to other nodes."},
    {"links_queued_bytes", "Bytes queued for sending to other nodes."},
    {"links_up", "Members that this node is connected to."},
    {"links_routed", "Of those, the members that it reaches through other members."},
    {"log_lines_lost", "Log lines dropped because the log buffer was full."},
    {"mesh_level", "The protocol level of the mesh, as this node knows it."},
    {"members_absent", "Members that have not been seen since they were admitted."},
    {"members_alive", "Live members, including this node."},
    {"members_dead", "Members that a majority of their observers considers dead."},
    {"members_left", "Members that left voluntarily."},
    {"members_removed", "Nodes that were removed or have left for ever."},
    {"members_suspect", "Members that some observers cannot reach."},
    {"ready", "1 once the node has joined its mesh and has the state."},
    {"needs_recovery", "1 while so many voters have lost their votes that no quorum can return."},
    {"register_bytes", "Size of the registers, leases and decisions stored on this voter."},
    {"register_names", "Registers, leases and decisions stored on this voter."},
    {"reservation_conflicts", "Reservation ids that another node granted with another amount."},
    {"reservations_granted", "Reservations that this node granted."},
    {"reservations_refused", "Reservations refused with limit_reached or share_used."},
    {"reservations_stored", "Reservations whose ids this node remembers."},
    {"results_offered", "Task results that are waiting to be accepted."},
    {"results_refused_stale", "Task results rejected because the task had been reassigned."},
    {"rollbacks",
     "Work that was begun and not completed: task attempts whose worker was lost, events that may "
     "be handled again, and acts that stopped without an end."},
    {"shared_writes", "Writes of plain shared keys that were made on this node."},
    {"shared_writes_conflicted",
     "Writes made on this node that met a later concurrent write of the same key or field."},
    {"staleness", "Time from a write on another node until it is visible on this node."},
    {"salvaged_records", "Agreed records that this node stores for a backup or a recovery."},
    {"state_batches_waiting", "State changes that are waiting for their causal dependencies."},
    {"state_conflicts", "Values that a concurrent write displaced."},
    {"state_changes", "Key changes, local or replicated."},
    {"searches", "Similarity searches that this node completed."},
    {"search_vectors", "Vectors in the indexes of this node."},
    {"search_vectors_unlinked", "Vectors that are waiting to enter an approximate index."},
    {"state_conflicts_listed", "Changes that left concurrent values to be resolved manually."},
    {"state_conflicts_settled",
     "Changes that left concurrent values which a policy rule resolves."},
    {"events_kept_bytes", "Size of the events retained on disk."},
    {"events_lost", "Events that this node deleted before a group handled them, for each group."},
    {"messages_lost", "Unread messages that this node deleted for lack of room."},
    {"pool_evicted", "Records that a pool deleted before their time, for lack of room."},
    {"pool_refusing", "1 while a pool is full and refuses new data."},
    {"pool_size",
     "The limit of a pool, in bytes, or in tasks for tasks, finished tasks and dead letters."},
    {"pool_used", "What a pool holds, in the unit of its size."},
    {"large_values_bytes", "Size of the large values stored on disk."},
    {"large_values_missing", "Large values that the node has yet to fetch from other nodes."},
    {"state_log_bytes", "Size of the stored state change log."},
    {"state_values", "Values in the replicated state."},
    {"state_values_staged", "Snapshot values that were received but are not installed yet."},
    {"task_messages", "Task protocol messages."},
    {"tasks_adopted", "Tasks taken over from a task coordinator that is gone."},
    {"tasks_cancelled", "Cancelled tasks."},
    {"tasks_completed", "Tasks completed with a result."},
    {"tasks_completed_twice", "Tasks with two accepted results: always 0."},
    {"tasks_dead_lettered", "Dead-lettered tasks."},
    {"tasks_executed", "Task executions started on this node."},
    {"tasks_finished_kept", "Finished tasks stored on this replica."},
    {"tasks_in_custody", "Unfinished tasks stored on this replica."},
    {"tasks_offered", "Tasks submitted by clients of this node."},
    {"tasks_open", "Tasks for which this node is seeking a worker."},
    {"tasks_reassigned", "Tasks reassigned to another worker."},
    {"tasks_retried", "Task attempts that followed a failure."},
    {"tasks_running", "Tasks running on this node."},
    {"tasks_diverged", "Tasks that wait for their build, or for starling task accept."},
    {"tasks_suspended", "Suspended tasks that this replica keeps only on its disk."},
    {"tasks_waiting", "Tasks that no worker can currently accept."},
    {"task_tombstones", "Expired tasks with a key whose end not all voters have confirmed."},
    {"unreached", "1 while this node connects to others, but none of them can connect to it."},
    {"token_refusals", "Access tokens and their calls that this node's core refused."},
    {"tokens_active", "Access tokens of the mesh that are valid."},
    {"tokens_expiring", "Valid access tokens that expire within 7 days."},
    {"voters", "Voters of the mesh, including those whose seat is vacant."},
    {"voters_needed", "The size of a quorum of voters."},
    {"voters_reachable", "Voters that this node can reach and that can vote."},
    {"voters_removed", "Seats that removed nodes still have. Passing them on needs a quorum."},
    {"worker_wait", "The part of a task's assignment spent waiting for a worker, permit or bid."},
});

// A metric called FAMILY/VALUE has a label, and one called FAMILY/VALUE/VALUE may have two. The
// last value may contain slashes. The metrics of one family follow each other.
struct FamilyLabels {
    std::string_view family;
    std::string_view first;
    std::string_view second{};
};

constexpr auto labels = std::to_array<FamilyLabels>({
    {"agent_decision", "kind", "agent"},
    {"conflicts_ended", "rung"},
    {"group_ack", "group"},
    {"pool_evicted", "pool"},
    {"pool_refusing", "pool"},
    {"pool_size", "pool"},
    {"pool_used", "pool"},
    {"rollbacks", "kind"},
});

constexpr std::string_view nanoseconds_end = "_ns";

// Its words, when nobody has written a line for it yet.
std::string meaning_of(std::string_view name) {
    const auto* found =
        std::ranges::find(meanings, name, &std::pair<std::string_view, std::string_view>::first);
    if (found != meanings.end()) return std::string(found->second);
    std::string words(name);
    std::ranges::replace(words, '_', ' ');
    return words;
}

void begin_family(std::string& out, std::string_view name, std::string_view help,
                  std::string_view type) {
    out += fmt::format("# HELP starling_{0} {1}\n# TYPE starling_{0} {2}\n", name, help, type);
}

// Seconds without floating point: 1234567890 ns is "1.234567890".
std::string seconds_text(std::uint64_t nanoseconds) {
    constexpr std::uint64_t second = 1'000'000'000;
    return fmt::format("{}.{:09}", nanoseconds / second, nanoseconds % second);
}

std::string seconds_text(std::chrono::nanoseconds duration) {
    return seconds_text(static_cast<std::uint64_t>(std::max<std::int64_t>(0, duration.count())));
}

void add_metric(std::string& out, const Metric& metric, std::string_view type,
                std::string_view end) {
    std::string name = metric.name;
    const bool lasts = name.ends_with(nanoseconds_end);
    if (lasts) name = name.substr(0, name.size() - nanoseconds_end.size()) + "_seconds";
    name += end;
    begin_family(out, name, meaning_of(metric.name), type);
    out += fmt::format("starling_{} {}\n", name,
                       lasts ? seconds_text(metric.value) : std::to_string(metric.value));
}

std::string label_text(std::string_view name, std::string_view value) {
    std::string label = std::string(name) + "=\"";
    for (const char each : printable(value)) {
        if (each == '"' || each == '\\') label += '\\';
        label += each;
    }
    return label + '"';
}

std::string family_of(const std::string& name) {
    return name.substr(0, name.find('/'));
}

// Empty if the metric has no labels.
std::string labels_of(const std::string& name) {
    const std::string family = family_of(name);
    const auto* row = std::ranges::find(labels, family, &FamilyLabels::family);
    if (row == labels.end() || family == name) return {};
    const std::string values = name.substr(family.size() + 1);
    if (row->second.empty()) return label_text(row->first, values);
    return label_text(row->first, family_of(values)) + ',' +
           label_text(row->second, values.substr(values.find('/') + 1));
}

void add_histograms(std::string& out, const std::vector<Histogram>& histograms) {
    std::string last;
    for (const Histogram& histogram : histograms) {
        const std::string name = family_of(histogram.name);
        const std::string label = labels_of(histogram.name);
        if (std::exchange(last, name) != name)
            begin_family(out, name + "_seconds", meaning_of(name), "histogram");
        std::uint64_t total = 0;
        for (std::size_t i = 0; i < histogram.counts.size(); ++i) {
            total += histogram.counts[i];
            const bool bounded = i < histogram.bounds.size();
            out += fmt::format("starling_{}_seconds_bucket{{{}le=\"{}\"}} {}\n", name,
                               label.empty() ? "" : label + ',',
                               bounded ? seconds_text(histogram.bounds[i]) : "+Inf", total);
        }
        out += fmt::format("starling_{0}_seconds_sum{1} {2}\nstarling_{0}_seconds_count{1} {3}\n",
                           name, label.empty() ? "" : '{' + label + '}',
                           seconds_text(histogram.sum), total);
    }
}

// Trace events are named folder.verb; a metric's name has no dots.
bool is_event(const Metric& counter) {
    return family_of(counter.name).find('.') != std::string::npos;
}

void add_metrics(std::string& out, const std::vector<Metric>& metrics, std::string_view type) {
    const std::string end = type == "counter" ? "_total" : "";
    std::string last;
    for (const Metric& metric : metrics) {
        // The second is the free space of a disk that does not know its size.
        if (is_event(metric) || (type == "gauge" && metric.value == UINT64_MAX)) continue;
        const std::string label = labels_of(metric.name);
        if (label.empty()) {
            add_metric(out, metric, type, end);
            continue;
        }
        const std::string name = family_of(metric.name);
        if (std::exchange(last, name) != name)
            begin_family(out, name + end, meaning_of(name), type);
        out += fmt::format("starling_{}{}{{{}}} {}\n", name, end, label, metric.value);
    }
}

}  // namespace

std::string metrics_text(const Metrics& metrics) {
    std::string out;
    begin_family(out, "build_info", "Always 1; the labels name the version.", "gauge");
    out += fmt::format("starling_build_info{{version=\"{}\",protocol=\"{}\"}} 1\n", version(),
                       wire_version_number());
    begin_family(out, "events_total", "Internal events, by their name in the log.", "counter");
    for (const Metric& event : metrics.counters) {
        if (!is_event(event)) continue;
        out += fmt::format("starling_events_total{{event=\"{}\"}} {}\n", event.name, event.value);
    }
    add_metrics(out, metrics.counters, "counter");
    add_metrics(out, metrics.gauges, "gauge");
    add_histograms(out, metrics.histograms);
    return out;
}

std::string metrics_text(const GroupList& list) {
    std::string out;
    const auto add = [&](std::string_view name, std::string_view help, const auto& value) {
        if (list.groups.empty()) return;
        begin_family(out, name, help, name.ends_with("_total") ? "counter" : "gauge");
        for (const GroupInfo& each : list.groups) {
            out += fmt::format("starling_{}{{{}}} {}\n", name, label_text("group", each.group),
                               std::invoke(value, each));
        }
    };
    add("group_lag", "Events that the group has not acknowledged.", &GroupInfo::lag);
    add("group_lag_seconds", "Age of the group's oldest unacknowledged event.",
        [](const GroupInfo& group) {
            return seconds_text(group.oldest.value_or(std::chrono::nanoseconds{}));
        });
    add("group_alarm", "1 while an event waits for longer than max_lag of the policy.",
        [](const GroupInfo& group) { return group.alarm ? 1 : 0; });
    add("group_members", "Consumers in the group.", &GroupInfo::members);
    add("group_dead", "Events that the group rejected.",
        [](const GroupInfo& group) { return group.dead + group.dropped; });
    add("group_lost_total", "Events that were deleted before the group handled them.",
        &GroupInfo::lost);
    add("group_repeated_total", "Events that may have been handled twice.", &GroupInfo::repeated);
    return out;
}

}  // namespace starling::cli
