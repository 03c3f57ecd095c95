#include "node/services/limits/local_share.hpp"

#include "base/mutant.hpp"

#include <chrono>

namespace starling::node {
namespace {

constexpr std::int64_t spare_for_ms = 10'000;
constexpr std::int64_t demand_measured_ms_min = 10;
constexpr std::int64_t spare_requests_min = 16;
constexpr std::int64_t spare_part_of_available = 4;

constexpr int grants_of_busy_share = 64;  // within a second
constexpr std::int64_t slice_requests = 4096;
constexpr std::int64_t slice_part_of_limit = 1000;

Millionths amount_times(Millionths amount, std::int64_t factor) {
    return amount > amount_sum_max / factor ? amount_sum_max : amount * factor;
}

}  // namespace

LocalShare::LocalShare(const NodeId& node, Boot boot, const StoredShare& stored)
    : node_(node), boot_(boot), stored_(stored) {
    stored_.used = amount_sum(stored.used, STARLING_MUTANT(320, stored.slice, 0));  // I2
    stored_.slice = 0;
}

bool LocalShare::belongs_to(const LimitRecord& record) const {
    if (record.generation != stored_.generation) return false;
    const ShareStatement* listed = record.find(stored_.id);
    // A later boot has used the share if the disk was rolled back while the clock was wrong.
    return listed == nullptr ? !stored_.is_listed : listed->boot <= boot_;
}

void LocalShare::freeze(const NodeId& heir) {
    stored_.heir = heir;
    size_ = low_mark_ = 0;
    close_slice();
}

void LocalShare::begin_period(std::uint64_t period) {
    stored_.period = period;
    size_ = stored_.used = held_ = low_mark_ = 0;
    ends_ = {};
    close_slice();
}

void LocalShare::adopt(const LimitRecord& record) {
    const bool is_new_period = record.period != stored_.period;
    if (STARLING_MUTANT(322, is_new_period,
                        is_new_period || (record.period_ms != 0 && is_outdated_))) {
        begin_period(record.period);
    }
    if (record.period_ms == 0) ends_ = BootTime::max();
    is_outdated_ = false;
    observe(&record);
}

void LocalShare::observe(const LimitRecord* record) {
    if (record == nullptr || !is_current_in(*record)) {
        is_outdated_ = true;
        return;
    }
    limit_ = record->amount;
    overdraft_ = std::max<Millionths>(-record->pool(), 0);
}

Millionths LocalShare::available_in(const LimitRecord& record) const {
    const ShareStatement* listed = record.find(stored_.id);
    return record.pool() + (listed == nullptr ? 0 : listed->size) - used();
}

Millionths LocalShare::spare_for(Millionths request, Millionths available, BootTime now) const {
    const std::int64_t ms = std::max(count_ms(now - drawn_at_), demand_measured_ms_min);
    const Millionths wanted = std::max(amount_times(request, spare_requests_min),
                                       amount_times(taken_since_draw_ / ms, spare_for_ms));
    return std::min(wanted, std::max<Millionths>(available, 0) / spare_part_of_available);
}

ShareStatement LocalShare::statement(std::uint64_t number, Millionths size) const {
    return {node_, stored_.id, stored_.period, boot_, number, size, used(), held_};
}

// A draw never lowers the share, because the settlements that would allow it may not be durable.
ShareStatement LocalShare::draw(const LimitRecord& record, Millionths wanted) {
    const ShareStatement* listed = record.find(stored_.id);
    const Millionths least = std::max(size_, listed == nullptr ? 0 : listed->size);
    return statement(++statements_, std::max(least, amount_sum(used(), wanted)));
}

void LocalShare::confirm(const ShareStatement& statement, BootTime now) {
    if (statement.share != stored_.id || statement.period != stored_.period) return;
    stored_.is_listed = true;
    if (statement.number != statements_) return;  // I1
    size_ = statement.size;
    low_mark_ = unused() / 2;
    drawn_at_ = now;
    taken_since_draw_ = 0;
}

ShareStatement LocalShare::release() {
    if (is_frozen()) return report();
    size_ = STARLING_MUTANT(325, std::min(size_, used()), size_);  // I1
    low_mark_ = 0;
    close_slice();
    return statement(++statements_, used());
}

ShareStatement LocalShare::report() const {
    return statement(0, std::max(size_, used()));
}

bool LocalShare::can_take(Millionths amount, BootTime now) const {
    return !is_outdated_ && !is_frozen() && is_in_period(now) &&
           amount <= size_ - used() - overdraft_;
}

void LocalShare::take(Millionths amount) {
    adjust(amount, amount);
    taken_since_draw_ = amount_sum(taken_since_draw_, amount);
}

void LocalShare::adjust(Millionths used, Millionths held) {
    stored_.used = std::max<Millionths>(amount_sum(stored_.used, used), 0);
    held_ = std::clamp<Millionths>(held_ + held, 0, stored_.used);
}

bool LocalShare::take_low_mark() {
    if (unused() >= low_mark_) return false;
    low_mark_ = 0;
    return true;
}

bool LocalShare::take_from_slice(Millionths amount) {
    if (amount > stored_.slice - slice_unstored_) return false;
    stored_.slice -= amount;
    return true;
}

std::optional<std::uint64_t> LocalShare::extend_slice(Millionths amount, BootTime now) {
    if (now - counted_since_ > std::chrono::seconds{1}) {
        counted_since_ = now;
        recent_grants_ = 0;
    }
    const bool is_busy = ++recent_grants_ >= grants_of_busy_share || stored_.slice > 0;
    const Millionths wanted =
        std::min({amount_times(amount, slice_requests), limit_ / slice_part_of_limit, unused()});
    const bool is_useful = wanted / 2 >= amount && stored_.slice < wanted / 2;
    if (!is_busy || !is_useful || slice_unstored_ > 0) return std::nullopt;
    slice_unstored_ = wanted - stored_.slice;
    stored_.slice = wanted;
    return ++slices_;
}

void LocalShare::on_slice_stored(std::uint64_t number) {
    if (number == slices_) slice_unstored_ = 0;
}

void LocalShare::close_slice() {
    stored_.slice = slice_unstored_ = 0;
}

}  // namespace starling::node
