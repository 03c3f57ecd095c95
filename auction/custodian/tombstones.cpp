#include "auction/custodian/tombstones.hpp"

#include "base/mutant.hpp"
#include "base/rng.hpp"
#include "base/stored.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::size_t tombstones_per_task = 16;  // in the reply about one task

}  // namespace

Tombstones::Tombstones(const Members& members, const Timing& timing, std::uint64_t seed)
    : members_(members), timing_(timing), round_{draw(seed, 5, 0) >> 1U} {}

void Tombstones::load(const RecordSource& records, BootTime now) {
    Decoder decoder;
    records.scan(Table::tombstones, [&](ByteView key, ByteView) {
        all_.insert(loaded_record<Tombstone>(decoder, Table::tombstones, key, key));
    });
    note_deleted_task(now);  // the previous process may have
}

void Tombstones::add(const Tombstone& tombstone, Effects& out) {
    if (!all_.insert(tombstone).second) return;
    out.persist(Table::tombstones, encoded(tombstone), tombstone);
}

void Tombstones::erase(const Tombstone& tombstone, Effects& out) {
    if (all_.erase(tombstone) > 0) out.erase(Table::tombstones, encoded(tombstone));
}

void Tombstones::erase_all(Effects& out) {
    for (const Tombstone& each : all_) out.erase(Table::tombstones, encoded(each));
    all_.clear();
    round_.ended.clear();
}

bool Tombstones::covers(const Tombstone& other) const {
    const auto found = all_.lower_bound(other);
    return found != all_.end() && found->covers(other);
}

std::optional<std::uint32_t> Tombstones::last_life_of(const TaskId& task) const {
    std::optional<std::uint32_t> last;
    for (auto each = all_.lower_bound({task}); each != all_.end() && each->task == task; ++each) {
        last = std::max(last.value_or(0), each->life);
    }
    return last;
}

void Tombstones::add_to(TasksGiven& given) const {
    const TaskId& first = given.wanted.task;
    auto each = all_.lower_bound({first});
    for (; each != all_.end() && each->task == first; ++each) {
        const bool fits = given.ended.size() < tombstones_per_task;
        if (fits && !given.wanted.is_page) given.ended.push_back(*each);
    }
    if (!given.wanted.is_page) return;
    for (; each != all_.end() && (!given.through || each->task <= *given.through); ++each) {
        const bool is_new_task = !given.ended.empty() && given.ended.back().task != each->task;
        const std::size_t most = is_new_task ? tasks_per_page / 2 : tasks_per_page;
        if (given.ended.size() >= most) {
            given.through = given.ended.back().task;
            return;
        }
        given.ended.push_back(*each);
    }
}

void Tombstones::confirm(const NodeId& to, const TasksEnded& message, BootTime now,
                         Effects& out) const {
    if (!members_.counts(to, message.electorate) || !members_.votes()) return;
    if (now >= confirms_from_) out.send(to, EndsConfirmed{message.request, message.electorate});
}

// I1
Verdict Tombstones::on_confirmed(const NodeId& from, const EndsConfirmed& message, BootTime now,
                                 Effects& out) {
    const bool is_open = message.request == round_.request && now < round_ends_ &&
                         message.electorate == round_.electorate;
    if (!is_open || !members_.counts(from, message.electorate)) return Verdict::too_late;
    confirmed_.insert(from);
    if (confirmed_.size() < members_.seats().seated.size()) return Verdict::done;
    for (const Tombstone& each : round_.ended) erase(each, out);
    round_.ended.clear();
    if (all_.size() >= tasks_per_page) round_ends_ = now;
    return Verdict::done;
}

void Tombstones::on_tick(BootTime now, Effects& out) {
    const auto due = next_deadline();
    if (!due || now < *due) return;
    round_ = {round_.request + 1, members_.seats().number};
    for (auto each = all_.begin(); each != all_.end(); ++each) {
        if (round_.ended.size() == tasks_per_page) break;
        round_.ended.push_back(*each);
    }
    confirmed_.clear();
    round_ends_ = now + std::min(2 * timing_.answer_within, timing_.duty / 2);  // I2
    out.send_all(members_.seats().seated, round_);
}

std::optional<BootTime> Tombstones::next_deadline() const {
    if (all_.empty() || !members_.votes()) return std::nullopt;
    const auto is_alive = [&](const NodeId& node) { return members_.is_alive(node); };
    if (!std::ranges::all_of(members_.seats().seated, is_alive)) return std::nullopt;  // I3
    return round_ends_;
}

}  // namespace starling::auction
