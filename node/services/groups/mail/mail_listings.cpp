#include "node/services/groups/mail/mail_listings.hpp"

#include "base/blob_ref.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t mail_batch_min = 4;
constexpr std::size_t mail_batch_max = 128;
constexpr std::size_t mail_cursor_bytes = NodeId::size + 3 * crdt::number_bytes;  // time and dot
constexpr std::size_t mail_fields_bytes = 512;  // of a message on a page, besides its contents
constexpr Duration mail_wait_max = std::chrono::minutes{1};

}  // namespace

void MailListings::begin(CallId call, const MailQuery& query, const Turn& turn) {
    const auto after = from_hex(query.after);
    if (!after || (!after->empty() && after->size() != mail_cursor_bytes)) {
        return turn.out.answer(call,
                               Failed{Error{ErrorCode::invalid, "invalid",
                                            "'" + query.after + "' is not a valid cursor",
                                            "pass `last` of the previous page", Changed::no}});
    }
    Listing& listing = listings_[call];
    listing.query = query;
    listing.query.max = std::clamp<std::uint32_t>(query.max, 1, limits::page_items);
    listing.until = turn.now.boot_time + std::clamp(query.wait, Duration{}, mail_wait_max);
    restart(call, turn);
}

void MailListings::on_call_ended(CallId call) {
    const auto listing = listings_.extract(call);
    if (listing && listing.mapped().wait) calls_.end(*listing.mapped().wait);
}

void MailListings::restart(CallId call, const Turn& turn) {
    Listing& listing = listings_.at(call);
    listing = {listing.query, listing.until, store_.events().first(), store_.events().end()};
    listing.page.last = listing.query.after;
    advance(call, turn);
}

void MailListings::advance(CallId call, const Turn& turn) {
    Listing& listing = listings_.at(call);
    const std::size_t room = listing.query.max - listing.page.messages.size();
    listing.page.more = !listing.rows.empty() || listing.has_more_rows;
    if (!listing.page.more || room == 0 || listing.bytes > limits::page_bytes) {
        return finish(call, turn);
    }
    if (listing.rows.empty()) {
        const Bytes after = from_hex(listing.page.last).value_or(Bytes());
        return index_.scan(mail_type(listing.query.agent), after, turn,
                           [this, call](const MailRows& page, const Turn& later) {
                               const auto found = listings_.find(call);
                               if (found == listings_.end()) return;
                               found->second.rows.assign(page.rows.begin(), page.rows.end());
                               found->second.has_more_rows = page.more;
                               advance(call, later);
                           });
    }
    listing.batch = std::clamp(2 * listing.batch, mail_batch_min, mail_batch_max);
    const std::size_t wanted = listing.query.unread ? listing.batch : std::min(listing.batch, room);
    listing.batch = std::min(wanted, listing.rows.size());
    std::vector<std::uint64_t> numbers;
    for (std::size_t i = 0; i < listing.batch; ++i) numbers.push_back(listing.rows[i].number);
    index_.load(numbers, turn, [this, call](MailIndex::Messages messages, const Turn& later) {
        index_.add_states(std::move(messages), later,
                          [this, call](const MailIndex::Messages& known, const Turn& last) {
                              if (listings_.contains(call)) take(call, known, last);
                          });
    });
}

void MailListings::take(CallId call, const MailIndex::Messages& messages, const Turn& turn) {
    Listing& listing = listings_.at(call);
    auto message = messages.begin();
    for (std::size_t i = 0; i < listing.batch; ++i) {
        MailPage& page = listing.page;
        if (page.messages.size() == listing.query.max || listing.bytes > limits::page_bytes) break;
        const MailRow row = std::move(listing.rows.front());
        listing.rows.pop_front();
        page.last = to_hex(row.cursor);
        if (message == messages.end() || message->number != row.number) continue;  // it is gone
        if (!listing.query.unread || is_unread(message->mail)) {
            page.messages.push_back(message->mail);
            listing.bytes += whole_size(message->event.contents) + mail_fields_bytes;
        }
        ++message;
    }
    advance(call, turn);
}

void MailListings::finish(CallId call, const Turn& turn) {
    Listing& listing = listings_.at(call);
    // Unread messages move to the end of the log when their segment is dropped.
    if (store_.events().first() != listing.log_first) return restart(call, turn);
    if (!listing.page.messages.empty() || turn.now.boot_time >= listing.until) {
        turn.out.answer(call, Ok{std::move(listing.page)});
        listings_.erase(call);
        return;
    }
    const EventQuery next{.type = mail_type(listing.query.agent),
                          .after = std::to_string(listing.log_end),  // I2
                          .max = 1,
                          .wait = listing.until - turn.now.boot_time};
    listing.wait =
        calls_.ask(EventsAsk{next}, [this, call](const Result<EventPage>& page, const Turn& later) {
            if (page) return restart(call, later);
            later.out.answer(call, Failed{page.error()});
            listings_.erase(call);
        });
}

}  // namespace starling::node
