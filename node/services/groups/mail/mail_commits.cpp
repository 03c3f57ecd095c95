#include "node/services/groups/mail/mail_commits.hpp"

#include "base/mutant.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/delivery/slot_queue.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr int mail_conflicts_max = 100;
constexpr Duration mail_conflict_pause = std::chrono::milliseconds{20};
constexpr Duration mail_failure_pause = std::chrono::milliseconds{200};
constexpr std::size_t mail_outputs_bytes = 32 * 1024;
constexpr std::size_t mail_outputs_max = 32;
constexpr std::size_t mail_fold_period = 64;  // single messages in a checkpoint
constexpr std::size_t mail_fold_batch = 128;  // messages that are read at a time

std::string partition_key(const crdt::StoredEvent& message) {
    return slot_key(mail_group(message.type), slot_of(detail::unpacked(message.contents)));
}

std::size_t bytes_of_outputs(const std::vector<GroupOutput>& outputs) {
    std::size_t bytes = 0;
    for (const GroupOutput& each : outputs) bytes += encoded(each).size();
    return bytes;
}

template <class Record>
WriteStep replacement(const std::string& key, const Record& record, const std::string& version) {
    WriteStep step = WriteStep::set(key, value_of_record(record));
    step.if_version = version;
    return step;
}

// The place of a message, and those of its twins.
std::set<Floor> copies_of_message(const Floor& place, const MailTwins& twins) {
    const auto own = std::ranges::find(twins, place, &MailTwin::place);
    const Floor first = own == twins.end() ? place : own->first;
    std::set<Floor> copies{first};
    for (const MailTwin& twin : twins) {
        if (twin.first == first) copies.insert(twin.place);
    }
    return copies;
}

// The checkpoint of a mailbox holds no subjects.
bool has_any_copy(const Checkpoint& checkpoint, const Floor& place, const MailTwins& twins) {
    return std::ranges::any_of(copies_of_message(place, twins), [&](const Floor& copy) {
        return checkpoint.has(copy, UINT64_MAX, 0);
    });
}

Error too_far_ahead(const Mail& mail) {
    return {ErrorCode::overloaded, "overloaded",
            "512 messages to " + mail.to + " were acknowledged ahead of an older, unread one",
            "acknowledge the oldest first: starling mail ls --unread --as " + mail.to, Changed::no};
}

}  // namespace

struct MailCommits::Fold {
    std::string key;
    std::string version;
    std::string type;
    Checkpoint checkpoint;
    std::set<Floor> unseen;                       // of the single messages in the checkpoint
    std::pair<std::uint64_t, std::uint64_t> log;  // first() and mixed_end() at the start
    const DepartedFloors* departed = nullptr;
    std::uint64_t pages = 0;  // of departed floors, whose events were in the log at the start
    Bytes cursor{};
    SlotQueue queue{};
    std::uint64_t looked = 0;
    std::map<std::pair<std::uint64_t, Boot>, std::uint64_t>
        unread{};                              // the lowest counter of each origin
    std::map<std::uint64_t, Floor> highest{};  // of each node, among those looked at

    [[nodiscard]] bool follows_unread(const Floor& place) const {
        const auto first = unread.find({place.node, place.boot});
        return first != unread.end() && first->second < place.counter;
    }

    // Whether the state of this message can decide how far a floor rises.
    [[nodiscard]] bool needs(const Floor& place) {
        if (checkpoint.is_below_floor(place) || follows_unread(place)) return false;
        return !unseen.empty() || place < highest[place.node] || departed->covers(place, pages);
    }

    void look(const Floor& place, bool is_done) {
        if (!is_done && follows_unread(place)) return;
        if (!is_done) unread[{place.node, place.boot}] = place.counter;
        QueuedEvent event;
        event.key.place = place;
        event.number = looked++;
        queue.look(event, is_done);
    }

    // The scan does not show twins. A floor that passed an unread one would settle its message.
    void look_at_twins(const MailTwins& twins, WallTime now) {
        for (const MailTwin& twin : twins) {
            if (wall_ms(now) > twin.expires_ms || !needs(twin.place)) continue;
            look(twin.place, has_any_copy(checkpoint, twin.place, twins));
        }
    }
};

void MailCommits::add(Commit commit) {
    const std::string key = partition_key(commit.message.event);
    partitions_[key].commits.push_back(std::move(commit));
}

bool MailCommits::is_committed(const crdt::StoredEvent& message, Effects& out,
                               const MailTwins& twins) const {
    const auto group = agreed_record<GroupRecord>(store_, group_key(mail_group(message.type)), out);
    const auto record = departed_.slot(partition_key(message), out).first;
    return group.first && record && record->reset == group.first->reset &&
           has_any_copy(record->checkpoint, floor_at(message.dot), twins);
}

void MailCommits::on_call_ended(CallId call) {
    for (auto& [key, partition] : partitions_) {
        for (Commit& each : partition.commits) {
            if (each.call == call) each.waits_for_quorum = false;
        }
    }
}

void MailCommits::on_tick(const Turn& turn) {
    for (auto each = partitions_.begin(); each != partitions_.end();) {
        const Partition& partition = each->second;
        while (!partition.is_busy && !partition.commits.empty() &&
               turn.now.boot_time >= partition.due) {
            step(each->first, turn);
        }
        each = partition.commits.empty() ? partitions_.erase(each) : std::next(each);
    }
}

std::optional<BootTime> MailCommits::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [key, partition] : partitions_) {
        if (!partition.is_busy) next = earlier(next, partition.due);
    }
    return next;
}

// Starts a read, a write or a fold, or finishes the first commit.
void MailCommits::step(const std::string& key, const Turn& turn) {
    Partition& partition = partitions_.at(key);
    const Commit& first = partition.commits.front();
    const crdt::StoredEvent& event = first.message.event;
    if (partition.twins_at != store_.events().mixed_end()) return read_twins(key, turn);
    if (STARLING_MUTANT(256, is_committed(event, turn.out, partition.twins), false)) {  // I1
        return finish(key, first.may_be_committed, turn);
    }
    const std::string mailbox_key = group_key(mail_group(event.type));
    const auto [group, group_version] = agreed_record<GroupRecord>(store_, mailbox_key, turn.out);
    if (!group) {
        GroupRecord created;
        created.type = event.type;
        return write(key, replacement(mailbox_key, created, group_version), false, 0);
    }
    const auto [stored, version] = departed_.slot(key, turn.out);
    SlotRecord record = stored.value_or(SlotRecord());
    if (record.reset != group->reset) record.begin_again(group->reset);
    const std::vector<SubjectPlace>& done = record.checkpoint.done;
    if (partition.folded && partition.folded->first == version) {
        record.checkpoint = partition.folded->second;
    } else if (!done.empty() && (done.size() % mail_fold_period == 0 || done.size() > ahead_max)) {
        partition.is_busy = true;
        const crdt::EventLog& log = store_.events();
        std::set<Floor> unseen;
        for (const SubjectPlace& each : done) unseen.insert(each.place);
        const Fold start{key,
                         version,
                         event.type,
                         record.checkpoint,
                         std::move(unseen),
                         {log.first(), log.mixed_end()},
                         &departed_,
                         departed_.pages_received()};
        return fold(std::make_shared<Fold>(start), turn);
    }
    commit(key, std::move(record), version, turn);
}

void MailCommits::read_twins(const std::string& key, const Turn& turn) {
    Partition& partition = partitions_.at(key);
    partition.is_busy = true;
    partition.twins_at = store_.events().mixed_end();
    const StoredMail& message = partition.commits.front().message;
    const std::uint32_t slot = slot_of(detail::unpacked(message.event.contents));
    index_.twins(message.mail.to, turn, [&partition, slot](MailTwins twins, const Turn& /*later*/) {
        std::erase_if(twins, [&](const MailTwin& twin) { return twin.slot != slot; });
        partition.twins = std::move(twins);
        partition.is_busy = false;
    });
}

void MailCommits::commit(const std::string& key, SlotRecord record, const std::string& version,
                         const Turn& turn) {
    const Partition& partition = partitions_.at(key);
    const Commit& first = partition.commits.front();
    const StoredMail& message = first.message;
    const GroupOptions box = mailbox(message.mail.to);
    std::vector<std::optional<CloudEvent>> events{
        event_of(message.event, message.number, turn.now.mesh_time())};
    if (first.is_by_id) end_chain(*events.front());
    const auto outputs =
        mail_outputs(first.report, {box.group, record.reset, events}, box, turn.now.mesh_time());
    if (bytes_of_outputs(outputs) > mail_outputs_bytes) {
        return finish(key,
                      failure(ErrorCode::invalid, "value_too_long", "a reply has at most 32 KiB",
                              "send a longer one as a message with reply_to"),
                      turn);
    }
    if (partition.replicated == record.next_output()) {  // I2
        record.first_output = record.next_output();
        record.outputs.clear();
    }
    if (record.outputs.size() >= mail_outputs_max ||
        bytes_of_outputs(record.outputs) + bytes_of_outputs(outputs) > mail_outputs_bytes) {
        return write(key, replacement(key, record, version), false, record.next_output());
    }
    const Floor place = floor_at(message.event.dot);
    std::erase(record.checkpoint.again, place);
    for (const Floor& copy : copies_of_message(place, partition.twins)) {  // I4
        if (record.checkpoint.is_below_floor(copy)) continue;
        record.checkpoint.finish(copy, subject_of(detail::unpacked(message.event.contents)));
    }
    // The oldest unread message is always accepted: the next fold then passes it.
    const bool is_oldest =
        record.checkpoint.is_below_floor({place.node, place.boot, place.counter - 1});
    if (record.checkpoint.done.size() > ahead_max && !is_oldest) {
        return finish(key, tl::unexpected(too_far_ahead(message.mail)), turn);
    }
    for (const GroupOutput& output : outputs) record.add_output(output);
    write(key, replacement(key, record, version), true, record.next_output());
}

void MailCommits::write(const std::string& key, WriteStep step, bool acknowledges,
                        std::uint64_t outputs_end) {
    partitions_.at(key).is_busy = true;
    WriteAsk ask{{std::move(step)}};
    if (gossip_.present_count() > 1) ask.options.copies = 2;
    calls_.ask(std::move(ask), [this, key, acknowledges, outputs_end](
                                   const Result<Written>& written, const Turn& turn) {
        Partition& partition = partitions_.at(key);
        partition.is_busy = false;
        if (written) partition.replicated = outputs_end;
        const Changed changed = written ? Changed::yes : written.error().changed;
        if (acknowledges && changed == Changed::yes) return finish(key, true, turn);
        if (written) return;
        Commit& first = partition.commits.front();
        first.may_be_committed = first.may_be_committed || (acknowledges && changed != Changed::no);
        const bool is_conflict = written.error().name == "conflict";
        partition.due =
            turn.now.boot_time + (is_conflict ? mail_conflict_pause : mail_failure_pause);
        const bool is_final = written.error().code == ErrorCode::invalid ||
                              written.error().name == "record_undecodable";
        if (first.waits_for_quorum && !is_final) return;
        if (is_conflict && ++first.conflicts < mail_conflicts_max) return;
        Error error = written.error();
        error.changed = first.may_be_committed ? Changed::unknown : Changed::no;
        finish(key, tl::unexpected(std::move(error)), turn);
    });
}

void MailCommits::finish(const std::string& key, Result<bool> result, const Turn& turn) {
    std::deque<Commit>& commits = partitions_.at(key).commits;
    const auto then = std::move(commits.front().then);
    commits.pop_front();
    then(std::move(result), turn);
}

void MailCommits::fold(const std::shared_ptr<Fold>& fold, const Turn& turn) {
    index_.scan(
        fold->type, fold->cursor, turn,
        [this, fold](const MailRows& page, const Turn& later) { fold_rows(fold, page, later); });
}

// The rows are in the order of their times. An unread message from a clock that was ahead follows
// its writer's later ones, so the scan must reach the end.
void MailCommits::fold_rows(const std::shared_ptr<Fold>& state, const MailRows& page,
                            const Turn& turn) {
    std::vector<std::uint64_t> unknown;
    bool more = page.more;
    for (const MailRow& row : page.rows) {
        more = page.more || unknown.size() == mail_fold_batch;
        if (unknown.size() == mail_fold_batch) break;
        state->cursor = row.cursor;
        const Floor place = floor_at(row.dot);
        const bool is_listed = state->unseen.erase(place) > 0;
        if (!is_listed && !state->needs(place)) continue;
        state->highest[place.node] = std::max(state->highest[place.node], place);
        if (is_listed) {
            state->look(place, true);
        } else {
            unknown.push_back(row.number);
        }
    }
    const auto then = [this, state, more](const MailIndex::Messages& messages, const Turn& later) {
        Partition& partition = partitions_.at(state->key);
        for (const StoredMail& each : messages) {
            if (partition_key(each.event) != state->key) continue;
            const Floor place = floor_at(each.event.dot);
            const bool is_over = each.mail.state == MailState::undeliverable ||
                                 has_any_copy(state->checkpoint, place, partition.twins);
            state->look(place, STARLING_MUTANT(259, is_over, true));
        }
        if (more) return fold(state, later);
        state->look_at_twins(partition.twins, later.now.mesh_time());
        const crdt::EventLog& log = store_.events();
        const bool saw_all = store_.has_caught_up() && store_.event_gaps().empty() &&
                             state->log == std::pair(log.first(), log.mixed_end());
        partition.folded = {state->version, state->queue.after(state->checkpoint, saw_all, false)};
        if (saw_all) state->queue.pass_departed(partition.folded->second, departed_, state->pages);
        partition.is_busy = false;
    };
    index_.load(unknown, turn, then);
}

}  // namespace starling::node
