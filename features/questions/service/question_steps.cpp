// Question service: the steps that need no client. Any node may take each of them.
#include "auction/auctions.hpp"
#include "base/mutant.hpp"
#include "features/questions/service/question_service.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>

namespace starling::node {
namespace {

// The asker's node has this long to announce a question before the others step in.
constexpr Duration announcement_awaited = std::chrono::seconds{1};

}  // namespace

void QuestionService::on_record(const StrictRecord& stored, bool is_live, const Turn& turn) {
    const std::string& id = stored.name;
    const BootTime now = turn.now.boot_time;
    const auto* bytes = stored.value.as<Value::Bytes>();
    auto record = unpacked_record<QuestionRecord>(stored.value);
    const bool is_open = record && record->is_open();
    if (!is_open) expiries_.clear(id);
    if (!is_open || record->is_announced) announcements_.clear(id);
    removals_.clear(id);
    if (!record || bytes == nullptr) {
        if (index_.forget(id)) end_waits(id, tl::unexpected(question_missing(id)), turn);
        return;
    }
    lookups_.clear(id);
    index_.note(*record, bytes->size(), is_live, turn.now);
    if (!is_open) {
        if (!sweep_at_) sweep_at_ = now + QuestionIndex::least_retention;
        drafts_.remove_own(id, turn);
        alarms_.notify(auction::topic_of_question(id), now);  // a task may be suspended on it
        const auto wait = waits_.lower_bound({id, CallId{}});
        if (wait == waits_.end() || wait->first != id) return;
        return end_waits(id, shown(std::move(*record), turn), turn);
    }
    plan_expiry(*record, turn.now);
    if (record->is_announced) return;
    const bool is_own = record->node == store_.origin().node;
    announcements_.set(id, is_own ? now : now + announcement_awaited,
                       is_own ? StepRank::first : StepRank::fallback);
}

void QuestionService::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    records_.on_tick(turn);
    if (clock_steps_.take(turn.now)) {
        for (const auto& each : index_.open_ones()) {
            const auto record = replica(each.second, turn);
            if (record && record->is_open()) plan_expiry(*record, turn.now);
        }
    }
    if (sweep_at_ && now >= *sweep_at_) {
        for (const std::string& id : index_.past_retention(turn.now)) removals_.set(id, now);
        sweep_at_.reset();
        if (index_.has_ended()) sweep_at_ = now + QuestionIndex::least_retention;
    }
    for (const std::string& id : announcements_.take_due(now)) announce(id, turn);
    for (const std::string& id : expiries_.take_due(now)) expire(id, turn);
    for (const std::string& id : lookups_.take_due(now)) look_up(id, turn);
    for (const std::string& id : removals_.take_due(now)) remove(id, turn);
}

std::optional<BootTime> QuestionService::next_deadline() const {
    std::optional<BootTime> next = earlier(records_.next_deadline(), sweep_at_);
    for (const StepTimers* timers : {&announcements_, &expiries_, &lookups_, &removals_}) {
        next = earlier(next, timers->next_deadline());
    }
    return next;
}

// ---- expiry (I2)

bool QuestionService::may_note_overdue(const QuestionRecord& record) const {
    const auto& noted = record.overdue_at;
    return quorum_.registers().acceptor() != nullptr &&
           std::ranges::find(noted, store_.origin().node) == noted.end();
}

void QuestionService::plan_expiry(const QuestionRecord& record, Moment now) {
    const QuestionIndex::Item* item = index_.find(record.request.id);
    if (item == nullptr) return;
    BootTime due = item->elapsed;
    if (may_note_overdue(record)) {
        const std::uint64_t until_ms = item->overdue_ms;
        const std::uint64_t left_ms = until_ms - std::min(until_ms, wall_ms(now.wall));
        const auto most_ms = static_cast<std::uint64_t>(count_ms(question_within_max));
        const std::chrono::milliseconds left(static_cast<std::int64_t>(std::min(left_ms, most_ms)));
        due = std::min(due, now.boot_time + left);
    }
    const bool is_own = record.node == store_.origin().node;
    expiries_.set(record.request.id, due, is_own ? StepRank::first : StepRank::fallback);
}

void QuestionService::expire_if_due(QuestionRecord& record, Moment now) const {
    const QuestionIndex::Item* item = index_.find(record.request.id);
    if (item == nullptr || item->asked_ms != record.asked_ms) return;
    if (now.boot_time >= item->elapsed) {
        return expire_question(record, ExpiryProof::elapsed_time, now.wall);
    }
    if (!record.is_open() || wall_ms(now.wall) < item->overdue_ms) return;
    if (may_note_overdue(record)) record.overdue_at.push_back(store_.origin().node);
    if (record.overdue_at.empty() || record.overdue_at.size() < quorum_.registers().needed())
        return;
    expire_question(record, ExpiryProof::quorum_of_clocks, now.wall);
}

void QuestionService::expire(const std::string& id, const Turn& turn) {
    if (STARLING_MUTANT(304, records_.is_changing(id), true)) return;  // the timer fires again
    const auto change = [this](QuestionRecord& record, const Turn& at) -> std::optional<Error> {
        expire_if_due(record, at.now);
        return std::nullopt;
    };
    // The wall clock may have been set back since the timer was set.
    const auto replan = [this](const Result<Value>& value, const Turn& at) {
        const auto changed = value ? unpacked_record<QuestionRecord>(*value) : std::nullopt;
        if (!changed) return;
        if (changed->state == QuestionState::expired) record_end(value, {}, at.now);
        const auto record = replica(changed->request.id, at);
        if (record && record->is_open()) plan_expiry(*record, at.now);
    };
    edit(id, change, replan, turn);
}

// ---- the event (I3)

// The quorum read keeps a partitioned node from publishing what the others have long announced.
void QuestionService::announce(const std::string& id, const Turn& turn) {
    if (!announcing_.insert(id).second) return;
    const auto on_read = [this, id](const Result<Value>& value, const Turn& /*turn*/) {
        const auto record = value ? unpacked_record<QuestionRecord>(*value) : std::nullopt;
        if (record && !record->is_announced) return publish(*record);
        announcing_.erase(id);
    };
    records_.latest(id, on_read, turn);
}

void QuestionService::publish(const QuestionRecord& record) {
    const Publication event = announcement_of(record);
    const auto on_published = [this, id = record.request.id](const Result<Written>& written,
                                                             const Turn& turn) {
        const bool is_refused = !written && (written.error().code == ErrorCode::invalid ||
                                             written.error().code == ErrorCode::conflict);
        if (!written && !is_refused) return static_cast<void>(announcing_.erase(id));
        const auto mark = [](QuestionRecord& stored, const Turn&) -> std::optional<Error> {
            if (stored.is_open()) stored.is_announced = true;
            return std::nullopt;
        };
        edit(
            id, mark, [this, id](const Result<Value>&, const Turn&) { announcing_.erase(id); },
            turn);
    };
    calls_.ask(WriteAsk{{WriteStep::publish(event)}, {.id = event.id}}, on_published);
}

// ---- waits for unknown questions, and retention

void QuestionService::look_up(const std::string& id, const Turn& turn) {
    const auto wait = waits_.lower_bound({id, CallId{}});
    if (wait == waits_.end() || wait->first != id) return lookups_.clear(id);
    if (records_.is_changing(id)) return;
    const auto on_read = [this, id](const Result<Value>& value, const Turn& at) {
        if (value && value->is_null()) end_waits(id, tl::unexpected(question_missing(id)), at);
    };
    records_.latest(id, on_read, turn);
}

void QuestionService::remove(const std::string& id, const Turn& turn) {
    const QuestionIndex::Item* item = index_.find(id);
    if (item == nullptr || records_.is_changing(id)) return;
    drafts_.remove(id, turn);
    const auto change = [asked_ms = item->asked_ms](const Value& current,
                                                    const Turn&) -> Result<Value> {
        const auto record = unpacked_record<QuestionRecord>(current);
        const bool is_same = record && !record->is_open() && record->asked_ms == asked_ms;
        return is_same ? Value() : current;
    };
    records_.change(id, change, {}, turn);
}

}  // namespace starling::node
