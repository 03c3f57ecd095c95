#include "node/links/rollback_marks.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"
#include "quorum/acceptor.hpp"

#include <algorithm>
#include <array>

namespace starling::node {
namespace {

constexpr std::string_view mark_key = "mark";  // this node's; those of others have an id behind it
constexpr std::string_view marking_boots_key = "marking-boots";
constexpr std::size_t marking_boots_max = 64;

Bytes key_of(const NodeId& peer) {
    Bytes key = copy_of(view_of(mark_key));
    append(key, peer.view());
    return key;
}

bool is_memory(const Stored& stored, const Effects& out) {
    return stored.table == Table::registers || stored.table == Table::tasks ||
           stored.table == Table::limit_shares ||
           (stored.table == Table::meta &&
            (equal(out.view(stored.key), view_of(quorum::promise_ceiling_key)) ||
             equal(out.view(stored.key), view_of(quorum::electorate_key))));
}

}  // namespace

bool asks_for_memory(Kind kind) {
    constexpr std::array kinds = {Kind::prepare, Kind::accept,       Kind::read,
                                  Kind::seats,   Kind::names_asked,  Kind::record,
                                  Kind::grant,   Kind::store_result, Kind::inform,
                                  Kind::compare, Kind::tasks_wanted, Kind::tasks_ended};
    return std::ranges::find(kinds, kind) != kinds.end();
}

Marks::Marks(const JournalId& journal, Boot boot, const RecordSource& records, Moment now)
    : journal_(journal), boot_(boot), began_(now.boot_time) {
    records.scan(Table::meta, [this](ByteView key, ByteView value) { load(key, value); });
    number_ = start_;
}

void Marks::load(ByteView key, ByteView value) {
    const ByteView prefix = view_of(mark_key);
    if (equal(key, prefix)) {
        if (value.size() != 8) throw UndecodableRecord(Table::meta, key);
        start_ = load_u64(value);
        return;
    }
    if (equal(key, view_of(marking_boots_key))) {
        if (value.size() % 8 != 0) throw UndecodableRecord(Table::meta, key);
        for (; !value.empty(); value = value.subspan(8)) {
            boots_.push_back(Boot{load_u64(value.first(8))});
        }
        return;
    }
    if (key.size() != prefix.size() + NodeId::size || !equal(key.first(prefix.size()), prefix)) {
        return;
    }
    const auto peer = NodeId::from_bytes(key.subspan(prefix.size()));
    kept_[*peer] = {loaded_record<Mark>(decoder_, Table::meta, key, value), std::nullopt};
}

bool Marks::on_recalled(const NodeId& peer, const Recalled& recalled, const NodeId& self,
                        const Verifier& verifier) {
    told_.insert(peer);
    if (!recalled.mark) return false;
    const Mark& mark = *recalled.mark;
    const std::uint64_t known = mark.boot < boot_ ? start_ : number_;  // I2
    const bool is_unknown = mark.number > known || is_of_a_copy(mark);
    return mark.journal == journal_ && STARLING_MUTANT(63, is_unknown, false) &&
           verifier.verify(self, Mark::domain, mark.signed_bytes(), mark.signature);
}

bool Marks::is_of_a_copy(const Mark& mark) const {
    return !boots_.empty() && boots_.front() < mark.boot && mark.boot < boot_ &&
           !std::ranges::binary_search(boots_, mark.boot);
}

void Marks::list_boot(Effects& out) {
    if (!boots_.empty() && boots_.back() >= boot_) return;
    if (boots_.size() >= marking_boots_max) boots_.erase(boots_.begin());
    boots_.push_back(boot_);
    Bytes record;
    for (const Boot boot : boots_) {
        std::array<std::uint8_t, 8> bytes{};
        store_u64(bytes, boot.value);
        append(record, ByteView(bytes));
    }
    out.persist(Table::meta, view_of(marking_boots_key), ByteView(record));
}

void Marks::on_mark(const NodeId& peer, const Mark& mark, Moment now, Effects& out) {
    Kept& kept = kept_[peer];
    const bool other = kept.mark.journal != mark.journal;
    if (other ? mark.boot < kept.mark.boot : mark.number <= kept.mark.number) return;
    kept.mark = mark;
    if (!other && kept.stored && now.boot_time - *kept.stored < limits::mark_stored_after) return;
    kept.stored = now.boot_time;
    out.persist(Table::meta, key_of(peer), mark);
}

Recalled Marks::recalled(const NodeId& peer) const {
    const auto found = kept_.find(peer);
    if (found == kept_.end()) return {};
    return {found->second.mark};
}

void Marks::look(bool all_told, Moment now) {
    const bool late = now.boot_time - began_ >= limits::recalled_within;
    if (late) STARLING_PROBE(vouched_for_late);
    vouched_for_ = late || all_told;
}

JournalId Marks::replace_journal(Effects& out) {
    const Hash256 hash =
        Hasher("starling/v1/journal").add(journal_.view()).add(boot_.value).finish();
    copy_into(journal_.bytes, hash.view().first(JournalId::size));
    out.persist(Table::meta, view_of(journal_id_key), journal_.view());
    vouched_for_ = true;
    due_ = false;
    return journal_;
}

void Marks::on_tick(const SigningKey& key, std::span<const NodeId> linked, Moment now,
                    Effects& out) {
    due_ = due_ || std::ranges::any_of(
                       out.stored(), [&](const Stored& stored) { return is_memory(stored, out); });
    if (due_ && (!marked_ || now.boot_time - *marked_ >= limits::mark_period)) {
        make_mark(key, linked, now.boot_time, out);
    }
    if (delayed_until_) send_delayed(linked, now.boot_time, out);
}

void Marks::make_mark(const SigningKey& key, std::span<const NodeId> linked, BootTime now,
                      Effects& out) {
    due_ = false;
    marked_ = now;
    std::array<std::uint8_t, 8> bytes{};
    store_u64(bytes, ++number_);
    out.persist(Table::meta, view_of(mark_key), ByteView(bytes));  // I1
    list_boot(out);
    newest_ = {journal_, boot_, number_, {}};
    newest_.signature = key.sign(Mark::domain, newest_.signed_bytes());
    for (const NodeId& peer : linked) {
        const bool waits = is_awaited_ && !is_awaited_(peer);
        if (!waits) {
            out.send(peer, newest_);
            delayed_.erase(peer);
        } else if (delayed_.try_emplace(peer, now + mark_wait_max).second) {
            delayed_until_ = earlier(delayed_until_, now + mark_wait_max);
        }
    }
}

// I5. A mark waits for the disk, so only a frame that does the same can share its message.
void Marks::send_delayed(std::span<const NodeId> linked, BootTime now, Effects& out) {
    const std::size_t frames = out.outgoing().size();
    for (std::size_t i = 0; i < frames; ++i) {
        const Outgoing frame = out.outgoing()[i];
        if (frame.gate == Gate::durable && delayed_.erase(frame.to) > 0)
            out.send(frame.to, newest_);
    }
    if (out.outgoing().size() == frames && now < *delayed_until_) return;
    delayed_until_.reset();
    std::erase_if(delayed_, [&](const auto& each) {
        const auto& [peer, until] = each;
        if (now < until) {
            delayed_until_ = earlier(delayed_until_, until);
            return false;
        }
        if (std::ranges::binary_search(linked, peer)) out.send(peer, newest_);
        return true;
    });
}

std::optional<BootTime> Marks::next_deadline() const {
    std::optional<BootTime> next = delayed_until_;
    if (!vouched_for_) next = earlier(next, began_ + limits::recalled_within);
    if (due_ && marked_) next = earlier(next, *marked_ + limits::mark_period);
    return next;
}

}  // namespace starling::node
