#include "node/services/groups/mail/mail_index.hpp"

#include "base/fetch_tags.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t mail_tag = first_tag(Fetcher::mail_index);
constexpr unsigned mail_range_bits = 20;    // ranges of one read
constexpr std::size_t mail_rows_max = 500;  // fewer than one fetch returns
constexpr std::size_t mail_matches_max = 16;
constexpr std::uint8_t receipt_ranks = 4;  // a key has this minus the state

// An id can be used again after an hour. A receipt that is stored before a message, and is this
// much older, belongs to an earlier message with the same id.
constexpr std::uint64_t reused_id_ms = 30ULL * 60 * 1000;

void append_name(Bytes& key, std::string_view name) {
    append(key, crdt::key_of(Hasher("starling/v1/mail-index").add(name).finish64()));
}

Bytes receipts_prefix(const std::string& to, const std::string& sender, const std::string& id) {
    Bytes key{'r'};
    append(key,
           crdt::key_of(Hasher("starling/v1/mail-index").add(to).add(sender).add(id).finish64()));
    return key;
}

constexpr std::size_t mail_key_bytes = 1 + 4 * crdt::number_bytes;

// The beginning of the key that the message with this key has as a twin.
Bytes twin_prefix_of(Bytes key) {
    key.front() = 't';
    const auto id = key.begin() + 1;
    std::rotate(id, id + crdt::number_bytes, id + 3 * crdt::number_bytes);
    return key;
}

Bytes twin_index_key(const crdt::Twin& twin) {
    const Mail mail = mail_of(event_of(twin.event, 0, {}));
    Bytes key = twin_prefix_of(MailIndex::key_of(mail));
    append(key, encoded(MailTwin{slot_of(detail::unpacked(twin.event.contents)),
                                 floor_at(twin.first), floor_at(twin.event.dot),
                                 mail.sent_ms + static_cast<std::uint64_t>(count_ms(mail.keep))}));
    return key;
}

Bytes mail_index_key(const crdt::StoredEvent& event) {
    if (const auto twin = crdt::twin_in(event)) {
        return is_mail(twin->event.type) ? twin_index_key(*twin) : Bytes();
    }
    if (is_mail(event.type)) return MailIndex::key_of(mail_of(event_of(event, 0, {})));
    if (!event.type.starts_with(receipt_types)) return {};
    const auto receipt = receipt_of(event_of(event, 0, {}));
    if (!receipt) return {};
    Bytes key = receipts_prefix(receipt->to, receipt->sender, receipt->id);
    key.push_back(static_cast<std::uint8_t>(receipt_ranks - static_cast<int>(receipt->state)));
    append(key, crdt::key_of(event.time.ms()));
    return key;
}

std::uint64_t last_number_in(ByteView key) {
    return load_u64(key.last(crdt::number_bytes));
}

void apply_receipt(StoredMail& message, const FetchedRecord& row) {
    const bool is_earlier = crdt::event_number(row.value) < message.number &&
                            last_number_in(row.key) + reused_id_ms < message.mail.sent_ms;
    if (STARLING_MUTANT(258, is_earlier, false)) return;
    const auto state =
        static_cast<MailState>(receipt_ranks - row.key[row.key.size() - crdt::number_bytes - 1]);
    MailState& known = message.mail.state;
    if (state == MailState::undeliverable) message.rejection = crdt::event_number(row.value);
    if (known != MailState::undeliverable) {
        known = std::max(known, state);
    } else if (state != MailState::delivered) {
        known = state;
    }
}

// Empty if the receipt is no longer retained.
std::string failure_in(const std::vector<FetchedRecord>& found) {
    if (found.empty()) return {};
    Decoder decoder;
    const auto event = decoded<crdt::StoredEvent>(decoder, found.front().value);
    const auto receipt = event ? receipt_of(event_of(*event, 0, {})) : std::nullopt;
    return receipt ? receipt->failure : std::string();
}

// The newest messages among these rows, oldest first.
std::vector<std::uint64_t> newest_in(const std::vector<std::vector<FetchedRecord>>& segments) {
    std::vector<std::pair<std::uint64_t, std::uint64_t>> matches;  // time and number
    for (const auto& rows : segments) {
        for (const FetchedRecord& row : rows) {
            const auto number = crdt::event_number(row.value);
            if (number) matches.emplace_back(last_number_in(row.key), *number);
        }
    }
    std::ranges::sort(matches);
    std::vector<std::uint64_t> numbers;
    for (const auto& match : std::span(matches).last(std::min(matches.size(), mail_matches_max))) {
        numbers.push_back(match.second);
    }
    return numbers;
}

}  // namespace

MailIndex::MailIndex(crdt::Store& store) : store_(store) {
    store_.index_events_by(mail_index_key);
}

Bytes MailIndex::key_of(const Mail& mail) {
    Bytes key{'m'};
    for (const std::string* name : {&mail.id, &mail.to, &mail.sender}) append_name(key, *name);
    append(key, crdt::key_of(mail.sent_ms));
    return key;
}

Bytes MailIndex::prefix_of(const MailName& name) {
    Bytes key{'m'};
    append_name(key, name.id);
    if (!name.to.empty()) append_name(key, name.to);
    if (!name.sender.empty()) append_name(key, name.sender);
    return key;
}

MailIndex::Range MailIndex::range_of(std::uint64_t segment, ByteView prefix) {
    Range range{Table::event_times, crdt::event_index_key(segment, prefix), {}};
    range.last = range.first;
    range.last.resize(range.last.size() + 4 * crdt::number_bytes, 0xff);
    return range;
}

void MailIndex::read(const std::vector<Range>& ranges, const Turn& turn, Then<Records> then) {
    if (ranges.empty()) return then({}, turn);
    constexpr std::uint64_t read_numbers = 1ULL << (56U - mail_range_bits);
    last_read_ = (last_read_ + 1) % read_numbers;
    reads_[last_read_] = {Records(ranges.size()), ranges.size(), std::move(then)};
    std::uint64_t tag = mail_tag | last_read_ << mail_range_bits;
    for (const Range& range : ranges) turn.out.fetch(tag++, range.table, range.first, range.last);
}

bool MailIndex::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                           const Turn& turn) {
    if (fetcher_of(tag) != Fetcher::mail_index) return false;
    const auto found = reads_.find((tag - mail_tag) >> mail_range_bits);
    if (found == reads_.end()) return true;
    found->second.records[tag % (1ULL << mail_range_bits)].assign(records.begin(), records.end());
    if (--found->second.missing > 0) return true;
    Read whole = std::move(reads_.extract(found).mapped());
    whole.then(std::move(whole.records), turn);
    return true;
}

bool MailIndex::is_complete() const {
    return store_.events().indexed_from() <= store_.events().first();
}

void MailIndex::complete(std::function<void(const Turn&)> then, const Turn& turn) {
    waiting_.push_back(std::move(then));
    if (waiting_.size() == 1) index_old(store_.events().first(), turn);
}

void MailIndex::index_old(std::uint64_t from, const Turn& turn) {
    const std::uint64_t end = store_.events().indexed_from();
    if (from >= end) {
        store_.mark_events_indexed(turn.out);
        for (const auto& retry : std::exchange(waiting_, {})) retry(turn);
        return;
    }
    read({{Table::events, crdt::key_of(from), crdt::key_of(end - 1)}}, turn,
         [this, end](const Records& records, const Turn& later) {
             Decoder decoder;
             std::uint64_t next = end;
             for (const FetchedRecord& record : records.front()) {
                 const std::uint64_t number = last_number_in(record.key);
                 const auto event = fetched_event(decoder, record, later.out);
                 if (event) store_.events().index(number, *event, later.out);
                 next = number + 1;
             }
             index_old(next, later);
         });
}

void MailIndex::find(const Bytes& prefix, const Turn& turn,
                     const Then<std::optional<StoredMail>>& then) {
    const auto retry = [this, prefix, then](const Turn& later) { find(prefix, later, then); };
    if (!is_complete()) return complete(retry, turn);
    const auto choose = [this, retry, then, first = store_.events().first()](Messages messages,
                                                                             const Turn& later) {
        // Unread messages move to the end of the log when their segment is dropped.
        if (messages.empty() && store_.events().first() != first) return retry(later);
        if (messages.empty()) return then(std::nullopt, later);
        const auto unread = std::ranges::find_if(messages, is_unread, &StoredMail::mail);
        then(std::move(unread == messages.end() ? messages.back() : *unread), later);
    };
    const auto loaded = [this, choose](Messages messages, const Turn& later) {
        add_states(std::move(messages), later, choose);
    };
    std::vector<Range> ranges;
    const auto [oldest, newest] = store_.events().volumes();
    for (std::uint64_t each = oldest; each <= newest; ++each) {
        ranges.push_back(range_of(each, prefix));
        if (prefix.size() == mail_key_bytes)
            ranges.push_back(range_of(each, twin_prefix_of(prefix)));
    }
    read(ranges, turn, [this, loaded](const Records& records, const Turn& later) {
        load(newest_in(records), later, loaded);
    });
}

void MailIndex::scan(const std::string& type, ByteView after, const Turn& turn,
                     Then<MailRows> then) {
    std::vector<Range> ranges;
    const auto [oldest, newest] = store_.events().volumes();
    for (std::uint64_t each = oldest; each <= newest; ++each) {
        ranges.push_back({Table::event_times, crdt::event_times_begin(each, type, after),
                          crdt::event_times_end(each, type)});
    }
    read(ranges, turn, [then = std::move(then)](const Records& segments, const Turn& later) {
        std::map<Bytes, std::uint64_t> numbers;
        for (const auto& rows : segments) {
            for (const auto& row :
                 std::span(rows).first(std::min(rows.size(), mail_rows_max + 1))) {
                const auto number = crdt::event_number(row.value);
                if (number) numbers[copy_of(crdt::event_time_tail(row.key))] = *number;
            }
        }
        MailRows page{{}, numbers.size() > mail_rows_max};
        for (const auto& [cursor, number] : numbers) {
            if (page.rows.size() == mail_rows_max) break;
            const auto dot = crdt::dot_of(ByteView(cursor).subspan(crdt::number_bytes));
            if (dot) page.rows.push_back({cursor, number, *dot});
        }
        then(std::move(page), later);
    });
}

void MailIndex::twins(const std::string& to, const Turn& turn, Then<MailTwins> then) {
    Bytes prefix{'t'};
    append_name(prefix, to);
    std::vector<Range> ranges;
    const auto [oldest, newest] = store_.events().volumes();
    for (std::uint64_t each = oldest; each <= newest; ++each) {
        ranges.push_back(range_of(each, prefix));
    }
    read_twins(std::move(ranges), {}, turn, std::move(then));
}

// A fetch may return only the beginning of its range.
void MailIndex::read_twins(std::vector<Range> ranges, MailTwins found, const Turn& turn,
                           Then<MailTwins> then) {
    if (ranges.empty()) return then(std::move(found), turn);
    read(
        ranges, turn,
        [this, ranges, found = std::move(found), then = std::move(then)](
            const Records& records, const Turn& later) mutable {
            const std::size_t head = crdt::event_index_key(0, {}).size() + mail_key_bytes;
            Decoder decoder;
            std::vector<Range> rest;
            for (std::size_t range = 0; range < records.size(); ++range) {
                if (records[range].empty()) continue;
                for (const FetchedRecord& row : records[range]) {
                    const auto twin = decoded<MailTwin>(decoder, ByteView(row.key).subspan(head));
                    if (twin) found.push_back(*twin);
                }
                rest.push_back({Table::event_times, records[range].back().key, ranges[range].last});
                rest.back().first.push_back(0);
            }
            read_twins(std::move(rest), std::move(found), later, std::move(then));
        });
}

void MailIndex::load(std::span<const std::uint64_t> numbers, const Turn& turn,
                     Then<Messages> then) {
    std::vector<Range> ranges;
    for (const std::uint64_t number : numbers) {
        ranges.push_back({Table::events, crdt::key_of(number), crdt::key_of(number)});
    }
    read(ranges, turn, [then = std::move(then)](const Records& records, const Turn& later) {
        Decoder decoder;
        Messages messages;
        for (const auto& found : records) {
            if (found.empty()) continue;
            auto event = fetched_event(decoder, found.front(), later.out);
            if (!event) continue;
            if (auto twin = crdt::twin_in(*event)) event = std::move(twin->event);
            const std::uint64_t number = last_number_in(found.front().key);
            Mail mail = mail_of(event_of(*event, number, later.now.mesh_time()));
            messages.push_back({number, std::move(*event), std::move(mail)});
        }
        then(std::move(messages), later);
    });
}

// Most messages are read soon, so their own segment is searched first.
void MailIndex::add_states(Messages messages, const Turn& turn, Then<Messages> then) {
    if (!is_complete()) {
        return complete(
            [this, messages, then](const Turn& later) { add_states(messages, later, then); }, turn);
    }
    read_receipts(std::move(messages), true, turn,
                  [this, then = std::move(then)](Messages known, const Turn& later) {
                      read_receipts(std::move(known), false, later,
                                    [this, then](Messages all, const Turn& last) {
                                        read_failures(std::move(all), last, then);
                                    });
                  });
}

void MailIndex::read_receipts(Messages messages, bool own_segment, const Turn& turn,
                              Then<Messages> then) {
    const crdt::EventLog& log = store_.events();
    const auto [oldest, newest] = log.volumes();
    std::vector<Range> ranges;
    std::vector<std::size_t> owners;  // the message of each range
    for (std::size_t index = 0; index < messages.size(); ++index) {
        const Mail& mail = messages[index].mail;
        if (mail.state == MailState::read || mail.state == MailState::answered) continue;
        if (messages[index].rejection) continue;
        const Bytes prefix = receipts_prefix(mail.to, mail.sender, mail.id);
        const std::uint64_t own = log.volume_number(std::max(messages[index].number, log.first()));
        const std::uint64_t last = own_segment ? own : newest;
        for (std::uint64_t each = own_segment ? own : oldest; each <= last; ++each) {
            if (!own_segment && each == own) continue;
            ranges.push_back(range_of(each, prefix));
            owners.push_back(index);
        }
    }
    read(ranges, turn,
         [messages = std::move(messages), owners, then = std::move(then)](
             const Records& records, const Turn& later) mutable {
             for (std::size_t range = 0; range < records.size(); ++range) {
                 for (const auto& row : records[range]) apply_receipt(messages[owners[range]], row);
             }
             then(std::move(messages), later);
         });
}

void MailIndex::read_failures(Messages messages, const Turn& turn, Then<Messages> then) {
    std::vector<Range> ranges;
    std::vector<std::size_t> owners;
    for (std::size_t index = 0; index < messages.size(); ++index) {
        const StoredMail& message = messages[index];
        if (!message.rejection || message.mail.state != MailState::undeliverable) continue;
        const Bytes key = crdt::key_of(*message.rejection);
        ranges.push_back({Table::events, key, key});
        owners.push_back(index);
    }
    read(ranges, turn,
         [messages = std::move(messages), owners, then = std::move(then)](
             const Records& records, const Turn& later) mutable {
             for (std::size_t range = 0; range < records.size(); ++range) {
                 messages[owners[range]].mail.failure = failure_in(records[range]);
             }
             then(std::move(messages), later);
         });
}

}  // namespace starling::node
