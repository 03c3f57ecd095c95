#include "auction/results/long_results.hpp"

#include "auction/messages/encoding.hpp"
#include "base/buggify.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::uint64_t given_tags = first_tag(Fetcher::long_results);

// On their way to this node: those of so many results, and of more where they are small.
constexpr std::size_t under_way_bytes =
    limits::results_collected * limits::pieces_asked * limits::result_piece_bytes;

std::uint64_t asked_bytes(const PieceList& list) {
    return limits::pieces_asked * list.bytes / list.pieces.size();
}

// All pieces of a result have one length, but the last, which may be shorter.
bool is_fitting(const PieceList& list, std::size_t piece_bytes) {
    return piece_bytes <= list.bytes && piece_bytes * (list.pieces.size() - 1) <= list.bytes;
}

std::uint8_t bit_of(Need need) {
    return static_cast<std::uint8_t>(need);
}

}  // namespace

LongResults::LongResults(const Members& members, const Timing& timing, Counters& counters)
    : members_(members), timing_(timing), counters_(counters) {}

// --------------------------------------------------------------------------------- what lies here

void LongResults::Kept::encode(Writer& out) const {
    out.list(2);
    out.uint(count);
    out.uint(have);
}

bool LongResults::Kept::decode(Reader& in, Kept& kept) {
    kept.count = in.uint(limits::result_pieces);
    kept.have = in.uint(kept.count);
    return in.ok();
}

void LongResults::load(const RecordSource& records) {
    Decoder decoder;
    records.scan(Table::long_results, [&](ByteView key, ByteView value) {
        const auto task = TaskId::from_bytes(key.first(std::min(key.size(), TaskId::size)));
        const auto kept = loaded_record<Kept>(decoder, Table::long_results, key, value);
        if (!task || key.size() != TaskId::size + 8)
            throw UndecodableRecord(Table::long_results, key);
        kept_[{*task, load_u64(key.last<8>())}] = kept;
        loaded_ = true;
    });
}

LongResults::PieceKey LongResults::key_of(const ContentsKey& key, std::uint64_t number) {
    PieceKey bytes{};
    std::ranges::copy(key.bytes(), bytes.begin());
    store_u64(std::span(bytes).last<8>(), number);
    return bytes;
}

Bytes LongResults::cut(const TaskId& task, Bytes result, Effects& out) {
    const bool is_short = result.size() <= limits::result_bytes &&
                          (result.empty() || !STARLING_BUGGIFY(result_in_pieces));
    if (is_short) return result;
    STARLING_PROBE(result_cut);
    const std::size_t most = std::min(limits::result_piece_bytes, result.size() / 3 + 1);
    const std::uint64_t count = (result.size() + most - 1) / most;
    Writing writing{std::move(result), most};
    PieceList list{writing.result.size(), {}};
    for (std::uint64_t i = 0; i < count; ++i)
        list.pieces.push_back(hash_of_piece(writing.piece(i)));
    Bytes told = list.encoded();
    const ContentsKey key = ContentsKey::of(task, told);
    kept_[key].count = count;
    kept_[key].needs |= bit_of(Need::report);
    writing_.insert_or_assign(key, std::move(writing));
    write_on(key, out);
    return told;
}

std::uint64_t LongResults::writing_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [key, writing] : writing_) bytes += writing.result.size();
    return bytes;
}

ByteView LongResults::Writing::piece(std::uint64_t number) const {
    const ByteView rest = ByteView(result).subspan(number * piece_bytes);
    return rest.first(std::min(piece_bytes, rest.size()));
}

// The next part follows when the disk has this one, which shows by an answer to a later question.
void LongResults::write_on(const ContentsKey& key, Effects& out) {
    const auto writing = writing_.find(key);
    if (writing == writing_.end()) return;
    Kept& kept = kept_.at(key);
    for (std::size_t i = 0; i < limits::pieces_written && kept.have < kept.count; ++i) {
        keep(key, kept, writing->second.piece(kept.have), out);
    }
    if (kept.have < kept.count) {
        const std::uint64_t tag = given_tags | ++last_tag_;
        written_.emplace(tag, key);
        return out.fetch(tag, Table::long_results, key.bytes(), key.bytes());
    }
    writing_.erase(writing);
    if (collections_.contains(key)) end(key, true, out);
}

void LongResults::keep(const ContentsKey& key, Kept& kept, ByteView piece, Effects& out) {
    out.persist(Table::result_pieces, key_of(key, kept.have++), piece);
    out.persist(Table::long_results, key.bytes(), kept);  // I2
}

bool LongResults::lacks(const TaskId& task, ByteView result) const {
    if (!is_piece_list(result)) return false;
    const auto kept = kept_.find(ContentsKey::of(task, result));
    return kept == kept_.end() || kept->second.have < kept->second.count;
}

bool LongResults::is_partial(const ContentsKey& key) const {
    const auto kept = kept_.find(key);
    return kept != kept_.end() && kept->second.have < kept->second.count;
}

void LongResults::need(const ContentsKey& key, Need need) {
    const auto kept = kept_.find(key);
    if (kept != kept_.end()) kept->second.needs |= bit_of(need);
}

void LongResults::need_all(const TaskId& task, Need need) {
    for (auto each = kept_.lower_bound({task, 0}); each != kept_.end(); ++each) {
        if (each->first.task != task) break;
        each->second.needs |= bit_of(need);
    }
}

void LongResults::release(const TaskId& task, Need need, Effects& out,
                          std::optional<std::uint64_t> but) {
    auto each = kept_.lower_bound({task, 0});
    while (each != kept_.end() && each->first.task == task) {
        Kept& kept = each->second;
        if (each->first.hash != but) kept.needs &= static_cast<std::uint8_t>(~bit_of(need));
        each = kept.needs == 0 ? drop(each, out) : std::next(each);  // I4
    }
}

// Who waits for them asks again.
LongResults::AllKept::iterator LongResults::drop(AllKept::iterator kept, Effects& out) {
    const ContentsKey key = kept->first;
    for (std::uint64_t number = 0; number < kept->second.have; ++number) {
        if (STARLING_MUTANT(162, true, false)) out.erase(Table::result_pieces, key_of(key, number));
    }
    out.erase(Table::long_results, key.bytes());
    writing_.erase(key);
    collections_.erase(key);
    under_way_.erase(key);
    timers_.clear(key);
    return kept_.erase(kept);
}

std::vector<ContentsKey> LongResults::partial() const {
    std::vector<ContentsKey> keys;
    for (const auto& [key, kept] : kept_) {
        if (kept.have < kept.count) keys.push_back(key);
    }
    return keys;
}

// -------------------------------------------------------------------------------------- collecting

bool LongResults::collect(const Wish& wish, std::optional<Waiting> asked, BootTime now,
                          Effects& out) {
    const ContentsKey key = ContentsKey::of(wish.task, wish.result);
    if (!collections_.contains(key)) {
        auto list = PieceList::from(wish.result);
        if (!list || collections_.size() >= limits::results_awaited) return false;
        kept_[key].count = list->pieces.size();
        if (kept_[key].have > 0) STARLING_PROBE(collection_resumed);
        collections_[key].list = std::move(*list);
        if (!writing_.contains(key)) in_turn_.push_back(key);
    }
    kept_.at(key).needs |= bit_of(wish.need);
    Collection& collection = collections_.at(key);
    for (const NodeId& source : wish.sources) {
        const bool known =
            std::ranges::find(collection.sources, source) != collection.sources.end();
        const bool is_other = !source.is_zero() && source != members_.self();
        if (!known && is_other) collection.sources.push_back(source);
    }
    if (asked) {
        std::erase_if(collection.waiting,
                      [&](const Waiting& each) { return is_repeated(each, *asked); });
        collection.waiting.push_back(std::move(*asked));
    }
    begin_next(now, out);
    return true;
}

void LongResults::begin_next(BootTime now, Effects& out) {
    std::uint64_t bytes = 0;
    for (const ContentsKey& key : under_way_) bytes += asked_bytes(collections_.at(key).list);
    while (!in_turn_.empty() && bytes < under_way_bytes) {  // I3
        const ContentsKey key = in_turn_.front();
        in_turn_.pop_front();
        const auto collection = collections_.find(key);
        if (collection == collections_.end() || !under_way_.insert(key).second) continue;
        bytes += asked_bytes(collection->second.list);
        if (!collection->second.since) collection->second.since = now;
        ask(key, now, out);
    }
}

// The pieces that come next, of a source that can be reached.
void LongResults::ask(const ContentsKey& key, BootTime now, Effects& out) {
    Collection& collection = collections_.at(key);
    if (pauses_) collection.since = now;
    const std::size_t most = pauses_ ? 0 : collection.sources.size();
    for (std::size_t i = 0; i < most; ++i, ++collection.asked) {
        const NodeId& source = collection.sources[collection.asked % collection.sources.size()];
        if (members_.is_away(source, now)) continue;
        const Kept& kept = kept_.at(key);
        const std::uint64_t end = std::min(kept.count, kept.have + limits::pieces_asked);
        for (std::uint64_t number = kept.have; number < end; ++number) {
            out.send(source, PieceWanted{key.task, key.hash, number});
        }
        timers_.set(key, now + timing_.piece_within);
        return;
    }
    rest(key, now);
}

void LongResults::ask_next(const ContentsKey& key, BootTime now, Effects& out) {
    STARLING_PROBE(piece_asked_elsewhere);
    Collection& collection = collections_.at(key);
    ++collection.asked;
    if (++collection.refused < collection.sources.size()) return ask(key, now, out);
    collection.refused = 0;
    rest(key, now);
    begin_next(now, out);
}

// Nobody has the next piece.
void LongResults::rest(const ContentsKey& key, BootTime now) {
    under_way_.erase(key);
    timers_.set(key, now + timing_.piece_within);
}

Verdict LongResults::on_piece(const NodeId& from, const Piece& message, BootTime now,
                              Effects& out) {
    const ContentsKey key{message.task, message.result};
    const auto known = collections_.find(key);
    if (known == collections_.end() || writing_.contains(key)) return Verdict::unknown_task;
    Collection& collection = known->second;
    Kept& kept = kept_.at(key);
    const auto& sources = collection.sources;
    if (std::ranges::find(sources, from) == sources.end()) return Verdict::not_invited;
    const NodeId asked = sources[collection.asked % sources.size()];
    const bool is_asked = from == asked;
    // A source refuses a piece at once, so the refusal overtakes a piece that it reads from disk.
    const bool is_refused_ahead =
        message.content.empty() && message.number > kept.have && under_way_.contains(key);
    if (message.number != kept.have && !is_refused_ahead) return Verdict::repeated;
    if (message.content.empty()) {
        if (is_asked) ask_next(key, now, out);
        return Verdict::refused;
    }
    const bool is_right = is_fitting(collection.list, message.content.size()) &&
                          hash_of_piece(message.content) == collection.list.pieces[kept.have];
    if (STARLING_MUTANT(160, !is_right, false)) {  // I1
        ++counters_.malformed;
        if (is_asked) ask_next(key, now, out);
        return Verdict::malformed;
    }
    keep(key, kept, message.content, out);
    collection.since = now;
    const NodeId giver = std::exchange(collection.refused, 0) > 0 ? asked : from;
    if (kept.have == kept.count) {
        end(key, true, out);
        begin_next(now, out);
        return Verdict::done;
    }
    const std::uint64_t next = kept.have + limits::pieces_asked - 1;
    if (next < kept.count && !pauses_) out.send(giver, PieceWanted{key.task, key.hash, next});
    timers_.set(key, now + timing_.piece_within);
    return Verdict::done;
}

void LongResults::end(const ContentsKey& key, bool whole, Effects& out) {
    auto collection = collections_.extract(key);
    const Kept& kept = kept_.at(key);
    under_way_.erase(key);
    timers_.clear(key);
    if (whole) {
        STARLING_PROBE(result_collected);
        out.trace(Event::result_collected, key.task.prefix(), kept.count,
                  collection.mapped().list.bytes);
    } else {
        out.trace(Event::result_missing, key.task.prefix(), kept.count, kept.have);
    }
    collected_.push_back({key, whole, std::move(collection.mapped().waiting)});
}

void LongResults::on_backlog(const NodeId& from, BootTime now) {
    for (const ContentsKey& key : under_way_) {
        const Collection& collection = collections_.at(key);
        const std::vector<NodeId>& sources = collection.sources;
        if (sources[collection.asked % sources.size()] != from) continue;
        if (now < collection.since.value_or(now) + limits::backlog_awaited)
            timers_.set(key, now + timing_.piece_within);
    }
}

void LongResults::on_tick(BootTime now, Effects& out) {
    if (std::exchange(loaded_, false)) {
        for (auto each = kept_.begin(); each != kept_.end();) {
            each = each->second.needs == 0 ? drop(each, out) : std::next(each);
        }
    }
    while (const auto key = timers_.take_due(now)) {
        Collection& collection = collections_.at(*key);
        if (now >= *collection.since + timing_.pieces_within) {  // I5
            end(*key, false, out);
        } else if (under_way_.contains(*key)) {
            ++collection.asked;
            ask(*key, now, out);
        } else {
            in_turn_.push_back(*key);
        }
    }
    begin_next(now, out);
}

std::optional<BootTime> LongResults::next_deadline() const {
    if (loaded_) return BootTime{};
    return timers_.next();
}

// ------------------------------------------------------------------------------------------ giving

Verdict LongResults::on_wanted(const NodeId& from, const PieceWanted& message, Effects& out) {
    const ContentsKey key{message.task, message.result};
    const auto kept = kept_.find(key);
    const auto writing = writing_.find(key);
    if (writing != writing_.end() && message.number < kept->second.count) {
        const Bytes content = copy_of(writing->second.piece(message.number));
        out.send(from, Piece{message.task, message.result, message.number, content});
        return Verdict::done;
    }
    if (kept == kept_.end() || message.number >= kept->second.have) {
        out.send(from, Piece{message.task, message.result, message.number, {}});
        return Verdict::unknown_task;
    }
    if (given_.size() >= limits::pieces_given) return Verdict::crowded;
    const std::uint64_t tag = given_tags | ++last_tag_;
    given_.emplace(tag, Given{from, message});
    const PieceKey at = key_of(key, message.number);
    out.fetch(tag, Table::result_pieces, at, at);
    return Verdict::later;
}

void LongResults::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out) {
    if (const auto written = written_.extract(tag)) return write_on(written.mapped(), out);
    const auto given = given_.extract(tag);
    if (!given) return;
    const auto& [to, piece] = given.mapped();
    const Bytes content = stored.empty() ? Bytes() : copy_of(stored.front());
    out.send(to, Piece{piece.task, piece.result, piece.number, content});
}

}  // namespace starling::auction
