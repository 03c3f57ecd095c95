#include "crdt/event_log.hpp"

#include "base/assert.hpp"
#include "base/blob_ref.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"

#include <algorithm>
#include <array>
#include <chrono>

namespace starling::crdt {
namespace {

constexpr std::uint64_t end_record = ~0ULL;      // no volume has this number
constexpr std::size_t number_record_bytes = 10;  // at most, in Table::event_times
constexpr std::size_t event_tail_bytes = 8 + NodeId::size + 2 * 8;  // time, dot
constexpr std::size_t volume_types_max = 64;
constexpr std::string_view event_skips_key = "event_skips";

struct Numbers {
    std::uint64_t event = 0;
    std::uint64_t bytes = 0;
    std::uint64_t ms = 0;
    std::uint64_t freed = 0;
    std::optional<std::uint64_t> mixed_end{};  // of the end; without it all of the log may be mixed
    std::optional<std::uint64_t> indexed_from{};  // of the end; without it no event has a key
    TypeNumbers types{};                          // of a volume; it follows the two fields above
    TypeNumbers mail{};

    void encode(Writer& out) const {
        const bool has_types = !types.empty() || !mail.empty();
        out.list(has_types      ? (mail.empty() ? 7 : 8)
                 : indexed_from ? 6
                 : mixed_end    ? 5
                 : freed == 0   ? 3
                                : 4);
        out.uint(event);
        out.uint(bytes);
        out.uint(ms);
        if (mixed_end || freed != 0) out.uint(freed);
        if (mixed_end) out.uint(*mixed_end);
        if (indexed_from) out.uint(*indexed_from);
        if (has_types) write_type_numbers(out, types);
        if (!mail.empty()) write_type_numbers(out, mail);
    }

    static bool decode(Reader& in, Numbers& out) {
        out.event = in.uint();
        out.bytes = in.uint();
        out.ms = in.uint();
        if (in.remaining() > 0) out.freed = in.uint();
        if (in.remaining() > 0) out.mixed_end = in.uint();
        if (in.remaining() > 0) out.indexed_from = in.uint();
        if (in.remaining() > 0) out.types = read_type_numbers(in);
        if (in.remaining() > 0) out.mail = read_type_numbers(in);
        return in.ok();
    }
};

struct EventNumber {
    std::uint64_t number = 0;

    void encode(Writer& out) const {
        out.list(1);
        out.uint(number);
    }

    static bool decode(Reader& in, EventNumber& out) {
        out.number = in.uint();
        return in.ok();
    }
};

// No type has a zero in it, so that none lies between the records of another.
Bytes times_of(std::uint64_t volume, std::string_view type) {
    Bytes bytes = key_of(volume);
    append(bytes, view_of(type));
    bytes.push_back(0);
    return bytes;
}

Bytes time_key(std::uint64_t volume, const StoredEvent& event) {
    Bytes key = times_of(volume, event.type);
    append(key, event_time_tail(event.time));
    append(key, key_of(event.dot));
    return key;
}

std::uint64_t room_of(const Bytes& record, const Bytes& time) {
    return record.size() + referenced_bytes(record) / limits::event_blob_part + time.size() +
           number_bytes + number_record_bytes;
}

bool is_past(std::uint64_t since_ms, Duration age, WallTime now) {
    const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(age).count();
    return age > Duration{} && wall_ms(now) > since_ms + static_cast<std::uint64_t>(ms);
}

}  // namespace

std::deque<EventLog::Volume> EventLog::volumes_in(const RecordSource& records) {
    std::deque<Volume> volumes;
    Decoder decoder;
    records.scan(Table::event_volumes, [&](ByteView key, ByteView value) {
        const std::uint64_t number = load_u64(key.first(number_bytes));
        if (number == end_record) return;
        const auto numbers = loaded_record<Numbers>(decoder, Table::event_volumes, key, value);
        volumes.push_back({number, numbers.event, numbers.bytes, numbers.ms, numbers.freed});
        for (const auto& [type, bytes] : numbers.types) volumes.back().types.add(type, bytes);
        for (const auto& [type, bytes] : numbers.mail) volumes.back().mail.add(type, bytes);
    });
    if (volumes.empty()) volumes.emplace_back();
    return volumes;
}

// A volume names only its largest mailboxes.
void EventLog::store(Volume& volume, Effects& out) {
    std::vector<std::pair<std::uint64_t, std::string>> mailboxes;
    for (const auto& [type, bytes] : volume.mail.all()) mailboxes.emplace_back(bytes, type);
    std::ranges::sort(mailboxes, std::greater<>());
    for (; mailboxes.size() > volume_types_max; mailboxes.pop_back()) {
        const auto& [bytes, type] = mailboxes.back();
        subtract_mail(volume, type, bytes);
        volume.mail.add(mail_event_types, bytes);
        mail_.add(mail_event_types, bytes);
    }
    Numbers numbers{volume.first, volume.bytes, volume.began_ms, volume.freed};
    numbers.types = volume.types.all();
    numbers.mail = volume.mail.all();
    if (!numbers.types.empty() || !numbers.mail.empty())
        numbers.mixed_end = numbers.indexed_from = 0;
    out.persist(Table::event_volumes, key_of(volume.number), numbers);
}

void EventLog::subtract_mail(Volume& volume, std::string_view type, std::uint64_t bytes) {
    for (const std::string_view name : {type, mail_event_types}) {
        bytes -= mail_.subtract(name, volume.mail.subtract(name, bytes));
    }
}

EventLog::EventLog(const RecordSource& records, const Budget& budget)
    : budget_(budget), volumes_(volumes_in(records)), deleted_(records, first()) {
    for (const Volume& volume : volumes_) {
        freed_ += volume.freed;
        for (const auto& [type, bytes] : volume.types.all()) types_.add(type, bytes);
        for (const auto& [type, bytes] : volume.mail.all()) mail_.add(type, bytes);
    }
    const Bytes key = key_of(end_record);
    if (const auto record = records.read(Table::event_volumes, key)) {
        Decoder decoder;
        const auto numbers = loaded_record<Numbers>(decoder, Table::event_volumes, key, *record);
        end_ = numbers.event;
        bytes_ = numbers.bytes;
        mixed_end_ = numbers.mixed_end.value_or(end_);
        indexed_from_ = numbers.indexed_from.value_or(end_);
    }
    skips_ = records.read(Table::meta, view_of(event_skips_key)).value_or(Bytes());
}

void EventLog::skip_to(std::uint64_t number, Effects& out) {
    STARLING_ASSERT(number > end_);
    if (end_ == 0) out.persist(Table::event_volumes, key_of(std::uint64_t{0}), Numbers{});
    append(skips_, key_of(end_));
    append(skips_, key_of(number));
    out.persist(Table::meta, view_of(event_skips_key), ByteView(skips_));
    end_ = number;
    has_moved_ = true;
    keep_end(out);
}

std::optional<std::uint64_t> EventLog::restored_before(std::uint64_t cursor) const {
    for (ByteView rest = skips_; rest.size() >= 2 * number_bytes;
         rest = rest.subspan(2 * number_bytes)) {
        const std::uint64_t from = load_u64(rest.first(number_bytes));
        const std::uint64_t to = load_u64(rest.subspan(number_bytes, number_bytes));
        if (from < cursor && cursor < to) return from;
    }
    return std::nullopt;
}

void EventLog::add(const StoredEvent& event, Effects& out) {
    if (end_ == 0) out.persist(Table::event_volumes, key_of(std::uint64_t{0}), Numbers{});
    const Bytes record = encoded(event);
    out.persist(Table::events, key_of(end_), ByteView(record));
    const Bytes time = time_key(volumes_.back().number, event);
    out.persist(Table::event_times, time, EventNumber{end_});
    const std::uint64_t room = room_of(record, time);
    const std::uint64_t all_room = room + add_key(end_, event, out);
    bytes_ += all_room;
    if (takes_mail_room(event.type)) {
        const bool is_message = event.type.starts_with(mail_event_types);
        const std::string_view name = is_message ? std::string_view(event.type) : mail_event_types;
        volumes_.back().mail.add(name, all_room);
        mail_.add(name, all_room);
    }
    TypeBytes& types = volumes_.back().types;
    const bool has_entry =
        types.all().size() < volume_types_max || types.all().contains(event.type);
    if (has_entry && !event.type.starts_with(own_event_types)) {
        has_new_types_ = has_new_types_ || !types.all().contains(event.type);
        types.add(event.type, room);
        types_.add(event.type, room);
    }
    ++end_;
    has_moved_ = true;
}

std::uint64_t EventLog::add_key(std::uint64_t number, const StoredEvent& event,
                                Effects& out) const {
    const Bytes own = indexer_ == nullptr ? Bytes() : indexer_(event);
    if (own.empty()) return 0;
    const Bytes key = event_index_key(volume_number(number), own);
    out.persist(Table::event_times, key, EventNumber{number});
    return key.size() + number_record_bytes;
}

// These keys are not charged to the budget, because the sizes of closed volumes are fixed.
void EventLog::index(std::uint64_t number, const StoredEvent& event, Effects& out) const {
    if (number >= first()) add_key(number, event, out);
}

void EventLog::mark_indexed(Effects& out) {
    indexed_from_ = 0;
    has_moved_ = true;
    keep_end(out);
}

std::size_t EventLog::place_of(std::uint64_t number) const {
    STARLING_ASSERT(number >= first());
    const auto later = std::ranges::upper_bound(volumes_, number, {}, &Volume::first);
    return static_cast<std::size_t>(later - volumes_.begin()) - 1;
}

EventLog::Stretch EventLog::volume_of(std::uint64_t number) const {
    const std::size_t place = place_of(number);
    const std::uint64_t end = place + 1 == volumes_.size() ? end_ : volumes_[place + 1].first;
    return {volumes_[place].first, end, volumes_[place].began_ms};
}

void EventLog::drop(std::span<const NumberedEvent> events, Effects& out) {
    if (events.empty()) return;
    ++drops_;
    std::set<std::size_t> places;
    for (const auto& [number, event] : events) {
        Volume& volume = volumes_[*places.insert(place_of(number)).first];
        const Bytes time = time_key(volume.number, event);
        std::uint64_t room = room_of(encoded(event), time);
        if (const Bytes own = indexer_ == nullptr ? Bytes() : indexer_(event); !own.empty()) {
            const Bytes key = event_index_key(volume.number, own);
            out.erase(Table::event_times, key);
            room += key.size() + number_record_bytes;
        }
        if (takes_mail_room(event.type)) subtract_mail(volume, event.type, room);
        volume.freed += room;
        freed_ += room;
        types_.subtract(event.type, volume.types.subtract(event.type, room));
        deleted_.note(event.type, number);
        out.erase(Table::events, key_of(number));
        out.erase(Table::event_times, time);
    }
    for (const std::size_t place : places) store(volumes_[place], out);
    deleted_.store(first(), out);
}

bool EventLog::has_untyped(std::size_t place) const {
    const Volume& volume = volumes_[place];
    return volumes_[place + 1].bytes - volume.bytes >
           volume.freed + volume.types.sum() + volume.mail.sum();
}

std::optional<EventLog::Stretch> EventLog::oldest_with(const Types& types) const {
    const auto is_named = [&](const auto& each) { return types.contains(each.first); };
    for (std::size_t place = 0; place + 1 < volumes_.size(); ++place) {
        const Volume& volume = volumes_[place];
        if (std::ranges::any_of(volume.types.all(), is_named))
            return Stretch{volume.first, volumes_[place + 1].first, volume.began_ms};
    }
    return std::nullopt;
}

std::optional<EventLog::Contents> EventLog::closed_volume(std::uint64_t number) const {
    const std::size_t place = place_of(number);
    if (place + 1 == volumes_.size()) return std::nullopt;
    return Contents{volume_of(number), &volumes_[place].types, has_untyped(place),
                    place + 2 == volumes_.size()};
}

std::optional<EventLog::Stretch> EventLog::oldest_with_mail(std::uint64_t from) const {
    for (std::size_t place = 0; place + 1 < volumes_.size(); ++place) {
        const Volume& volume = volumes_[place];
        if (volume.first >= from && volume.mail.sum() > 0)
            return Stretch{volume.first, volumes_[place + 1].first, volume.began_ms};
    }
    return std::nullopt;
}

bool EventLog::oldest_has_only(const Types& types) const {
    const auto is_named = [&](const auto& each) { return types.contains(each.first); };
    return volumes_.size() > 1 && !has_untyped(0) && volumes_.front().mail.sum() == 0 &&
           std::ranges::all_of(volumes_.front().types.all(), is_named);
}

void EventLog::forget_types(std::uint64_t number, const Types& types) {
    Volume& volume = volumes_[place_of(number)];
    for (const std::string& type : types) {
        types_.subtract(type, volume.types.subtract(type, UINT64_MAX));
    }
}

void EventLog::keep_end(Effects& out) {
    if (!std::exchange(has_moved_, false)) return;
    // After a restart, the current volume names all its types, and knows most of their bytes.
    if (std::exchange(has_new_types_, false) || bytes_ > stored_bytes_ + volume_bytes() / 32) {
        store(volumes_.back(), out);
        stored_bytes_ = bytes_;
    }
    out.persist(Table::event_volumes, key_of(end_record),
                Numbers{end_, bytes_, 0, 0, mixed_end_, indexed_from_});
}

void EventLog::keep_to_budget(WallTime now, Effects& out) {
    Volume& current = volumes_.back();
    const bool is_used = current.first != end_;
    const bool is_full = bytes_ - current.bytes - current.freed > volume_bytes();
    const bool is_old = is_past(current.began_ms, budget_.age / limits::event_volumes, now);
    if (is_used && (is_full || is_old)) {
        store(current, out);
        volumes_.push_back({current.number + 1, end_, bytes_, wall_ms(now)});
        store(volumes_.back(), out);
    }
    while (!asks_first_ && is_due(now)) drop_oldest({{"", oldest_end() - 1}}, out);
}

std::uint64_t EventLog::volume_bytes() const {
    return std::min(budget_.bytes / limits::event_volumes, limits::event_volume_bytes);
}

bool EventLog::is_full() const {
    return volumes_.size() > 1 && STARLING_MUTANT(170, event_bytes() > budget_.bytes, false);
}

bool EventLog::is_expired(WallTime now) const {
    const Duration age = budget_.age == Duration{} ? Duration{} : std::max(budget_.age, longest_);
    return volumes_.size() > 1 && is_past(volumes_[1].began_ms, age, now);
}

bool EventLog::has_too_many_volumes() const {
    return volumes_.size() >
           std::max<std::uint64_t>(limits::event_volumes_max,
                                   8 * (budget_.bytes / limits::event_volume_bytes));
}

bool EventLog::is_oldest_empty() const {
    return volumes_.size() > 1 && volumes_[1].bytes - volumes_[0].bytes <= volumes_[0].freed;
}

bool EventLog::is_due(WallTime now) const {
    return is_full() || is_expired(now) || has_too_many_volumes();
}

void EventLog::drop_oldest(const TypeNumbers& last, Effects& out) {
    STARLING_ASSERT(volumes_.size() > 1);  // I4
    STARLING_PROBE(events_dropped);
    const Volume oldest = volumes_.front();
    out.trace(Event::events_dropped, oldest.number, bytes());
    volumes_.pop_front();
    freed_ -= oldest.freed;
    for (const auto& [type, bytes] : oldest.types.all()) types_.subtract(type, bytes);
    for (const auto& [type, bytes] : oldest.mail.all()) mail_.subtract(type, bytes);
    for (const auto& [type, number] : last) deleted_.note(type, number);
    deleted_.store(first(), out);
    if (oldest.first < first()) out.trim(Table::events, key_of(oldest.first), key_of(first() - 1));
    out.trim(Table::event_times, key_of(oldest.number), end_of(oldest.number));
    out.erase(Table::event_volumes, key_of(oldest.number));
}

std::uint64_t EventLog::number_at(std::uint64_t ms) const {
    const auto later =
        std::ranges::find_if(volumes_, [&](const Volume& volume) { return volume.began_ms > ms; });
    return later == volumes_.begin() ? first() : std::prev(later)->first;
}

Bytes event_times_begin(std::uint64_t volume, std::string_view type, ByteView after) {
    Bytes bytes = times_of(volume, type);
    append(bytes, after);
    if (after.size() == event_tail_bytes) bytes.push_back(0);
    return bytes;
}

Bytes event_times_end(std::uint64_t volume, std::string_view type) {
    Bytes bytes = times_of(volume, type);
    bytes.resize(bytes.size() + event_tail_bytes, 0xff);
    return bytes;
}

Bytes event_index_key(std::uint64_t volume, ByteView key) {
    Bytes bytes = key_of(volume);
    bytes.push_back(0xff);  // not a byte of UTF-8
    append(bytes, key);
    return bytes;
}

ByteView event_time_tail(ByteView record_key) {
    return record_key.last(std::min(record_key.size(), event_tail_bytes));
}

Bytes event_time_tail(HybridTime since) {
    return key_of(since.packed);
}

std::optional<std::uint64_t> event_number(ByteView record) {
    Decoder decoder;
    const auto read = decoded<EventNumber>(decoder, record);
    return read ? std::optional(read->number) : std::nullopt;
}

}  // namespace starling::crdt
