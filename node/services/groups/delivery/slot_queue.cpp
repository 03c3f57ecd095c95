#include "node/services/groups/delivery/slot_queue.hpp"

#include "base/mutant.hpp"

#include <algorithm>
#include <iterator>

namespace starling::node {
namespace {

constexpr std::size_t parked_max = 256;      // subjects
constexpr std::size_t parked_room_min = 64;  // events of one of them
// If the subjects with fewer events fill half of the room, they are more than can be parked.
constexpr std::size_t worth_parking = SlotQueue::room / parked_max / 2;

}  // namespace

// ---------------------------------------------------------------------------------------- intake

void SlotQueue::look(QueuedEvent event, bool is_done) {
    const auto parked = parked_.find(event.subject);
    bool gets_in = admits(event, !is_done && parked == parked_.end());
    if (parked != parked_.end()) gets_in = admits(parked->second, event, is_done);
    if (!gets_in || is_done) return;
    const QueueKey key = event.key;
    const std::uint64_t number = event.number;
    const std::size_t before = events_.size();
    QueuedEvent& queued = events_.try_emplace(events_.end(), key, std::move(event))->second;
    queued.number = number;  // a known one has moved to the end of the log
    if (events_.size() == before) return;
    places_.insert(places_.end(), key);
    list(queued);
}

bool SlotQueue::admits(const QueuedEvent& event, bool needs_room) {
    if (event.number < intake_.next) return false;
    if (!intake_.full_at && needs_room && events_.size() - parked_waiting_ >= room) {
        const auto last = std::find_if(events_.rbegin(), events_.rend(), [&](const auto& each) {
            return !parked_.contains(each.second.subject);
        });
        intake_ = {event.number, last == events_.rend() ? QueueKey() : last->first};
    }
    if (intake_.full_at && STARLING_MUTANT(230, event.key > *intake_.full_at, true)) return false;
    if (!intake_.full_at) intake_.next = event.number + 1;
    const Floor& place = event.key.place;
    Floor& seen = seen_.try_emplace({place.node, place.boot}, place).first->second;
    seen = std::max(seen, place);
    return true;
}

bool SlotQueue::admits(Parked& parked, const QueuedEvent& event, bool is_done) {
    if (event.number < parked.next) return false;
    const bool is_new = !is_done && !events_.contains(event.key);
    if (!parked.full_at && is_new && waiting_of(event.subject) >= parked_room()) {
        parked.full_at = *lanes_.at(event.subject).waiting.rbegin();
        parked.next = event.number;
    }
    if (parked.full_at) {
        if (!is_new || event.key < *parked.full_at) return true;
        parked.leave_out(event);
        return false;
    }
    parked.next = event.number + 1;
    const Floor& place = event.key.place;
    const auto unread = parked.unread.find({place.node, place.boot});
    if (unread != parked.unread.end()) unread->second = std::max(unread->second, place.counter + 1);
    return true;
}

void SlotQueue::Parked::leave_out(const QueuedEvent& event) {
    const Floor& place = event.key.place;
    auto& first = unread.try_emplace({place.node, place.boot}, place.counter).first->second;
    first = std::min(first, place.counter);
    next = std::min(next, event.number);
    last_unread = std::max(last_unread, event.number);
}

void SlotQueue::looked_up_to(std::uint64_t end) {
    for (auto each = parked_.begin(); each != parked_.end();) {
        auto& [subject, parked] = *each;
        const bool has_all = !parked.full_at && end > parked.last_unread;
        if (has_all) parked.unread.clear();
        each = has_all && waiting_of(subject) == 0 ? parked_.erase(each) : std::next(each);
    }
}

void SlotQueue::look_again() {
    intake_ = {};
    for (auto& [subject, parked] : parked_) {
        parked.next = 0;
        parked.full_at.reset();
    }
}

void SlotQueue::change_log() {
    for (auto each = events_.begin(); each != events_.end();) {
        each->second.number = unknown_number;
        const auto event = each++;
        if (event->second.state == QueuedEvent::State::waits) remove(event);
    }
    parked_.clear();
    seen_.clear();
    intake_ = {};
}

std::optional<std::uint64_t> SlotQueue::left_out(bool is_read_anyway) {
    std::optional<std::uint64_t> first;
    const auto reopen = [&](Intake& intake) {
        intake.full_at.reset();
        first = std::min(first.value_or(intake.next), intake.next);
    };
    const std::size_t low = is_read_anyway ? room / 8 * 7 : room / 2;
    if (intake_.full_at && events_.size() - parked_waiting_ <= low) reopen(intake_);
    for (auto& [subject, parked] : parked_) {
        if (parked.full_at && waiting_of(subject) <= parked_room() / 2) reopen(parked);
    }
    return first;
}

bool SlotQueue::is_full_before(HybridTime time) const {
    return intake_.full_at && intake_.full_at->time < time;
}

bool SlotQueue::is_complete() const {
    return !intake_.full_at && std::ranges::all_of(parked_, [](const auto& each) {
        return !each.second.full_at && each.second.unread.empty();
    });
}

std::size_t SlotQueue::waiting_of(std::uint64_t subject) const {
    const auto lane = lanes_.find(subject);
    return lane == lanes_.end() ? 0 : lane->second.waiting.size();
}

std::size_t SlotQueue::parked_room() const {
    return std::max(parked_room_min, room / parked_.size());
}

// The queue is full, and none of its subjects can proceed.
void SlotQueue::park() {
    for (const auto& [subject, lane] : lanes_) {
        if (parked_.size() == parked_max) break;
        if (lane.waiting.size() < worth_parking || parked_.contains(subject)) continue;
        Parked& parked = parked_[subject];
        parked.next = intake_.next;
        parked.full_at = *lane.waiting.rbegin();
        parked_waiting_ += lane.waiting.size();
    }
    for (auto& [subject, parked] : parked_) {
        while (waiting_of(subject) > parked_room()) {
            const std::set<QueueKey>& waiting = lanes_.at(subject).waiting;
            const auto last = events_.find(*waiting.rbegin());
            parked.leave_out(last->second);
            remove(last);
            parked.full_at = *waiting.rbegin();
        }
    }
}

// ----------------------------------------------------------------------------------------- lanes

void SlotQueue::relink(Lane& lane) {
    std::optional<Head> head;
    if (!lane.waiting.empty()) {
        const QueueKey& first = *lane.waiting.begin();
        const bool is_free = STARLING_MUTANT(250, lane.busy.empty(),
                                             lane.busy.empty() || first < *lane.busy.begin());
        if (STARLING_MUTANT(173, is_free, true)) head = Head{events_.at(first).not_before, first};
    }
    if (head == lane.head) return;
    if (lane.head) heads_.erase(*lane.head);
    if (head) heads_.insert(*head);
    lane.head = head;
}

SlotQueue::Standing SlotQueue::standing_of(const QueuedEvent& event) const {
    const bool waits = event.state == QueuedEvent::State::waits;
    const bool is_in_hand = event.state == QueuedEvent::State::in_hand;
    return {waits, is_in_hand, waits && parked_.contains(event.subject),
            waits || is_in_hand || event.holds_subject};
}

void SlotQueue::list(const QueuedEvent& event) {
    const Standing standing = standing_of(event);
    if (!standing.waits) ++taken_;
    if (standing.is_in_hand) ++in_hand_;
    if (standing.is_parked) ++parked_waiting_;
    if (!standing.is_in_lane) return;
    Lane& lane = lanes_[event.subject];
    std::set<QueueKey>& keys = standing.waits ? lane.waiting : lane.busy;
    keys.insert(keys.end(), event.key);
    relink(lane);
}

void SlotQueue::unlist(const QueuedEvent& event) {
    const Standing standing = standing_of(event);
    if (!standing.waits) --taken_;
    if (standing.is_in_hand) --in_hand_;
    if (standing.is_parked) --parked_waiting_;
    const auto found = standing.is_in_lane ? lanes_.find(event.subject) : lanes_.end();
    if (found == lanes_.end()) return;
    Lane& lane = found->second;
    if ((standing.waits ? lane.waiting : lane.busy).erase(event.key) == 0) return;
    relink(lane);
    if (lane.waiting.empty() && lane.busy.empty()) lanes_.erase(found);
}

void SlotQueue::remove(std::map<QueueKey, QueuedEvent>::iterator event) {
    unlist(event->second);
    places_.erase(places_.find(event->first));
    events_.erase(event);
}

void SlotQueue::drop(QueueKey key) {
    const auto found = events_.find(key);
    if (found == events_.end()) return;
    remove(found);
    has_lost_any_ = true;
    tries_.erase(key.place);
}

void SlotQueue::mark(const QueueKey& key, QueuedEvent::State state) {
    const auto found = events_.find(key);
    has_lost_any_ = has_lost_any_ || found == events_.end();
    if (found == events_.end()) return;
    unlist(found->second);
    found->second.state = state;
    list(found->second);
    if (state == QueuedEvent::State::finished) tries_.erase(key.place);
}

void SlotQueue::hold_subject(const QueueKey& key) {
    const auto found = events_.find(key);
    if (found == events_.end()) return;
    unlist(found->second);
    found->second.holds_subject = true;
    list(found->second);
}

void SlotQueue::set_apart(const QueueKey& key) {
    const auto found = events_.find(key);
    if (found != events_.end()) found->second.is_apart = true;
}

void SlotQueue::set_failure(const QueueKey& key, std::string reason) {
    const auto found = events_.find(key);
    if (found != events_.end()) found->second.failure = std::move(reason);
}

void SlotQueue::put_back(const QueueKey& key, BootTime not_before) {
    const auto found = events_.find(key);
    if (found == events_.end()) return;
    unlist(found->second);
    found->second.state = QueuedEvent::State::waits;
    found->second.not_before = not_before;
    found->second.holds_subject = false;
    list(found->second);
}

// ------------------------------------------------------------------------------------ deliveries

std::vector<QueueKey> SlotQueue::take(std::size_t most, const Checkpoint& checkpoint, BootTime now,
                                      const Subjects& excluded) {
    while (true) {  // heads that have become due sort by their keys alone
        const auto resting = heads_.lower_bound({BootTime{} + Duration{1}, {}});
        if (resting == heads_.end() || resting->first > now) break;
        put_back(QueueKey(resting->second), {});
    }
    std::vector<QueueKey> taken;
    const std::size_t used = checkpoint.done.size() + taken_;
    if (used < window) {
        taken = next_batch(std::min(most, window - used), now, excluded);
        if (taken.empty() && intake_.full_at) park();
    } else if (checkpoint.done.size() >= window / 2) {
        taken = next_at_floor(checkpoint, excluded);
    }
    for (const QueueKey& key : taken) mark(key, QueuedEvent::State::in_hand);
    return taken;
}

std::uint32_t SlotQueue::batch_of(const QueueKey& key) const {
    const auto found = tries_.find(key.place);
    return found == tries_.end() ? 0 : found->second.batch;
}

// The parts of a batch that was split are not mixed with other events.
std::vector<QueueKey> SlotQueue::next_batch(std::size_t most, BootTime now,
                                            const Subjects& excluded) const {
    std::vector<QueueKey> taken;
    std::set<QueueKey> followers;  // the next event of each subject in the batch
    const auto fits = [&](const QueueKey& key) {
        if (taken.empty()) return true;
        const QueuedEvent& first = events_.at(taken.front());
        const QueuedEvent& event = events_.at(key);
        const bool may_mix = first.subject == event.subject || !(first.is_apart || event.is_apart);
        return may_mix && batch_of(key) == batch_of(first.key);
    };
    auto head = heads_.begin();
    const auto is_due = [&] { return head != heads_.end() && head->first == BootTime{}; };
    while (taken.size() < most) {
        while (is_due() &&
               (!fits(head->second) || excluded.contains(events_.at(head->second).subject))) {
            ++head;
        }
        if (is_due() && (followers.empty() || head->second < *followers.begin())) {
            taken.push_back((head++)->second);
        } else if (!followers.empty()) {
            taken.push_back(followers.extract(followers.begin()).value());
        } else {
            break;
        }
        const std::size_t limit = batch_of(taken.front());
        if (limit > 0) most = std::min(most, limit);
        if (taken.size() == most) break;
        const std::set<QueueKey>& lane = lanes_.at(events_.at(taken.back()).subject).waiting;
        const auto next = lane.upper_bound(taken.back());
        if (next != lane.end() && events_.at(*next).not_before <= now && fits(*next)) {
            followers.insert(*next);
        }
    }
    return taken;
}

// I3. The checkpoint is full, so only an event that does not make it longer may go: one below a
// floor, or the one at which a floor has stopped.
std::vector<QueueKey> SlotQueue::next_at_floor(const Checkpoint& checkpoint,
                                               const Subjects& excluded) const {
    std::set<Origin> stopped;
    for (const auto& [key, event] : events_) {
        const Floor& place = key.place;
        const bool fits =
            checkpoint.is_below_floor(place) || stopped.insert({place.node, place.boot}).second;
        if (fits && heads_.contains({BootTime{}, key}) && !excluded.contains(event.subject)) {
            return {key};
        }
    }
    return {};
}

EventTries& SlotQueue::tries_of(const QueueKey& key) {
    return tries_.try_emplace(key.place, EventTries{key.place}).first->second;
}

std::optional<BootTime> SlotQueue::next_due(BootTime after) const {
    const auto next = heads_.lower_bound({after + Duration{1}, {}});
    return next == heads_.end() ? std::nullopt : std::optional(next->first);
}

const QueuedEvent* SlotQueue::find(const QueueKey& key) const {
    const auto found = events_.find(key);
    return found == events_.end() ? nullptr : &found->second;
}

std::optional<HybridTime> SlotQueue::oldest() const {
    if (empty()) return std::nullopt;
    const auto published = [](const auto& each) { return each.second.published; };
    return published(*std::ranges::min_element(events_, {}, published));
}

std::set<Floor> SlotQueue::places() const {
    std::set<Floor> all;
    for (const QueueKey& key : places_) all.insert(all.end(), key.place);
    return all;
}

// ---------------------------------------------------------------------------------------- checks

void SlotQueue::check(Invariants& found) const {
    std::size_t in_hand = 0;
    std::size_t taken = 0;
    std::size_t parked_waiting = 0;
    std::size_t in_lanes = 0;
    for (const auto& [key, event] : events_) {
        found.require(event.key == key && places_.contains(key),
                      "SlotQueue: an event is filed under its key");
        const Standing standing = standing_of(event);
        taken += standing.waits ? 0U : 1U;
        in_hand += standing.is_in_hand ? 1U : 0U;
        parked_waiting += standing.is_parked ? 1U : 0U;
        if (!standing.is_in_lane) continue;
        ++in_lanes;
        const auto lane = lanes_.find(event.subject);
        found.require(lane != lanes_.end() &&
                          (standing.waits ? lane->second.waiting : lane->second.busy).contains(key),
                      "SlotQueue: an event that waits or blocks its subject is in its lane");
    }
    found.require(in_hand_ == in_hand && taken_ == taken && parked_waiting_ == parked_waiting,
                  "SlotQueue: it counts the events in each state");
    found.require(places_.size() == events_.size(), "SlotQueue: only its events have a place");
    std::size_t listed = 0;
    std::size_t heads = 0;
    for (const auto& [subject, lane] : lanes_) {
        found.require(!lane.waiting.empty() || !lane.busy.empty(), "SlotQueue: no lane is empty");
        listed += lane.waiting.size() + lane.busy.size();
        const bool is_free = lane.busy.empty() && !lane.waiting.empty();
        const QueuedEvent* first = is_free ? find(*lane.waiting.begin()) : nullptr;
        found.require(
            first == nullptr ? !lane.head : lane.head == Head{first->not_before, first->key},
            "SlotQueue: only the first event of a subject that is not busy can go (I4)");
        if (!lane.head) continue;
        ++heads;
        found.require(heads_.contains(*lane.head), "SlotQueue: the head of each lane is indexed");
    }
    found.require(listed == in_lanes && heads_.size() == heads,
                  "SlotQueue: the lanes and their index have no other events");
}

}  // namespace starling::node
