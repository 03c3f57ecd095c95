#include "auction/results/pickups.hpp"

#include "base/fetch_tags.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::uint64_t read_tags = first_tag(Fetcher::pickups);

// Where the result of a task stands that ended; null: there is none.
Bytes* result_in(Finished& news) {
    return &news.outcome.result;
}

Bytes* result_in(CancelAnswer& news) {
    return news.outcome ? &news.outcome->result : nullptr;
}

Bytes* result_in(Shown& news) {
    return news.view ? &news.view->result : nullptr;
}

std::string& reason_in(Finished& news) {
    return news.outcome.reason;
}

std::string& reason_in(CancelAnswer& news) {
    return news.outcome->reason;
}

std::string& reason_in(Shown& news) {
    return news.view->text;
}

std::vector<NodeId> sources_of(const Finished& news) {
    std::vector<NodeId> nodes = news.custodians;
    nodes.push_back(news.outcome.executor);
    return nodes;
}

std::vector<NodeId> sources_of(const CancelAnswer& news) {
    std::vector<NodeId> nodes = news.custodians;
    nodes.push_back(news.outcome->executor);
    return nodes;
}

std::vector<NodeId> sources_of(const Shown& news) {
    std::vector<NodeId> nodes = news.view->custodians;
    nodes.push_back(news.view->winner);
    return nodes;
}

}  // namespace

void Pickups::add(News news, BootTime now, Effects& out) {
    const Bytes* result = std::visit([](auto& each) { return result_in(each); }, news);
    const auto list = result == nullptr ? std::nullopt : PieceList::from(*result);
    if (!list) return give(std::move(news));
    const TaskId task = std::visit([](const auto& each) { return each.task; }, news);
    const ContentsKey key = ContentsKey::of(task, *result);
    const auto [pickup, fresh] =
        pickups_.try_emplace(key, Pickup{.list = *list, .result = {}, .news = {}});
    const LongResults::Wish wish{
        task, *result, Need::program,
        std::visit([](const auto& each) { return sources_of(each); }, news)};
    const bool lacks = fresh && long_results_.lacks(task, *result);
    const bool waits = lacks && long_results_.collect(wish, std::nullopt, now, out);
    pickup->second.news.push_back(std::move(news));
    if (lacks && !waits) return end(key, {}, out);
    if (fresh && !lacks) on_collected(key, true, out);
}

void Pickups::give(News news) {
    std::visit([&]<class Sort>(
                   Sort& each) { std::get<std::vector<Sort>>(ready_).push_back(std::move(each)); },
               news);
}

void Pickups::on_collected(const ContentsKey& key, bool whole, Effects& out) {
    const auto pickup = pickups_.find(key);
    if (pickup == pickups_.end() || pickup->second.is_read) return;
    if (!whole) return end(key, {}, out);
    pickup->second.is_read = true;
    long_results_.need(key, Need::program);
    in_turn_.push_back(key);
    begin_next(out);
}

void Pickups::begin_next(Effects& out) {
    while (!in_turn_.empty() && under_way_.size() < read_at_once_) {  // I3
        const ContentsKey key = in_turn_.front();
        in_turn_.pop_front();
        read_on(key, out);
    }
}

// As many pieces as the disk gives at once.
void Pickups::read_on(const ContentsKey& key, Effects& out) {
    const Pickup& pickup = pickups_.at(key);
    const std::uint64_t tag = read_tags | ++last_tag_;
    under_way_.emplace(tag, key);
    out.fetch(tag, Table::result_pieces, LongResults::key_of(key, pickup.pieces),
              LongResults::key_of(key, pickup.list.pieces.size() - 1));
}

void Pickups::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out) {
    const auto read = under_way_.extract(tag);
    if (!read) return;
    const ContentsKey& key = read.mapped();
    Pickup& pickup = pickups_.at(key);
    bool is_right = !stored.empty();
    if (pickup.pieces == 0) pickup.result.reserve(pickup.list.bytes);
    for (const ByteView piece : stored) {
        is_right = is_right && pickup.pieces < pickup.list.pieces.size() &&
                   hash_of_piece(piece) == pickup.list.pieces[pickup.pieces];  // I2
        if (!is_right) break;
        pickup.result.insert(pickup.result.end(), piece.begin(), piece.end());
        ++pickup.pieces;
    }
    if (is_right && pickup.pieces < pickup.list.pieces.size()) return read_on(key, out);
    end(key, is_right ? std::move(pickup.result) : Bytes(), out);
    begin_next(out);
}

void Pickups::end(const ContentsKey& key, Bytes result, Effects& out) {
    auto pickup = pickups_.extract(key);
    const bool is_lost = result.empty();
    std::size_t left = pickup.mapped().news.size();
    for (News& news : pickup.mapped().news) {
        Bytes& place = *std::visit([](auto& each) { return result_in(each); }, news);
        place = --left > 0 ? result : std::move(result);
        if (is_lost) {
            std::visit([](auto& each) -> std::string& { return reason_in(each); }, news) =
                "nobody who has its result can be reached";
        }
        give(std::move(news));
    }
    long_results_.release(key.task, Need::program, out);
}

void Pickups::forget(CallId call) {
    for (auto& [key, pickup] : pickups_) {
        std::erase_if(pickup.news, [&](const News& news) {
            return std::visit([&](const auto& each) { return each.call == call; }, news);
        });
    }
}

}  // namespace starling::auction
