#include "server/http/paged_stream.hpp"

#include <algorithm>
#include <utility>

namespace starling::cli {

PagedStream::PagedStream(const Exchange& exchange, std::string event, std::string caught_up,
                         Fetch fetch)
    : exchange_(exchange),
      event_(std::move(event)),
      caught_up_text_(std::move(caught_up)),
      fetch_(std::move(fetch)) {}

void PagedStream::begin() {
    ++round_;
    waiting_.clear();
    fetched_.clear();
    has_last_page_ = is_in_transaction_ = awaits_transaction_ = caught_up_ = false;
    ask();
}

void PagedStream::ask() {
    fetch_(fetched_, [self = shared_from_this(), round = round_](Result<Page> page) {
        if (round == self->round_) self->take(std::move(page));
    });
}

void PagedStream::take(Result<Page> page) {
    if (!page) {
        exchange_.end_stream(page.error());
        return;
    }
    more_ = page->more;
    has_last_page_ = !more_;
    for (Piece& piece : page->pieces) waiting_.push_back(std::move(piece));
    fetched_ = std::move(page->last);
    pump();
}

void PagedStream::pump() {
    while (!waiting_.empty() || more_) {
        if (!exchange_.has_room()) {
            exchange_.when_drained([self = shared_from_this(), round = round_] {
                if (round == self->round_) self->pump();
            });
            return;
        }
        if (waiting_.empty()) {
            more_ = false;  // the next page says
            return ask();
        }
        exchange_.push(event_, waiting_.front().text);
        waiting_.pop_front();
    }
    awaits_transaction_ = is_in_transaction_;
    if (awaits_transaction_) return;  // I3
    caught_up_ = true;
    exchange_.push(event_, caught_up_text_);
}

void PagedStream::change(const Piece& piece, bool is_partial) {
    is_in_transaction_ = is_partial;
    const bool fetched = has_last_page_ || (!fetched_.empty() && piece.key <= fetched_);
    if (!fetched) return;  // I1: its page will show it
    const auto old = std::ranges::find(waiting_, piece.name, &Piece::name);
    if (old != waiting_.end()) {
        if (piece.is_delta) exchange_.push(event_, old->text);
        waiting_.erase(old);
    }
    exchange_.push(event_, piece.text);
    if (awaits_transaction_) pump();
}

void PagedStream::lag(const std::string& text) {
    exchange_.push(event_, text);
    begin();
}

}  // namespace starling::cli
