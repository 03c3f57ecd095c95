#include "node/services/recovery/recovery_service.hpp"

#include "auction/auctions.hpp"
#include "base/fetch_tags.hpp"
#include "base/stored.hpp"
#include "crdt/store.hpp"
#include "node/calls/agreement.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/recovery/rehearsal_mark.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <string>

namespace starling::node {
namespace {

constexpr std::uint64_t salvage_tag = first_tag(Fetcher::recovery);
constexpr std::size_t salvage_pages_read = 16;  // at a time; other nodes ask again
constexpr Duration quorum_look_pause = std::chrono::seconds{5};
constexpr Duration loss_report_pause = std::chrono::seconds{1};
constexpr Duration backup_patience = std::chrono::seconds{10};  // with a voter that seems alive

bool is_salvageable(Table table) {
    return table == Table::salvage || std::ranges::find(voter_tables, table) != voter_tables.end();
}

}  // namespace

RecoveryService::RecoveryService(const Cores& cores)
    : setup_(cores.setup),
      gossip_(cores.gossip),
      store_(cores.store),
      quorum_(cores.quorum),
      auctions_(cores.auctions),
      calls_(cores.calls),
      level_(cores.level),
      salvage_(cores),
      requests_(cores.setup.boot.value << 20U),
      is_pending_(cores.records.read(Table::meta, view_of(recovery_pending_key)).has_value()),
      backup_values_(cores) {}

// ---- a start on a backup

bool RecoveryService::start(const RecordSource& records, const Turn& turn) {
    const auto stored = records.read(Table::meta, view_of(backup_mark_key));
    if (!stored) return false;
    Decoder decoder;
    const auto mark =
        loaded_record<BackupMark>(decoder, Table::meta, view_of(backup_mark_key), *stored);
    Effects& out = turn.out;
    is_restoring_ = true;
    if (mark.recovers) end_restore(out);
    out.trace(Event::backup_restored, mark.taken_ms);
    store_.skip_events(quorum::floor_above(store_.events().end(), turn.now.wall, gossip_.id()),
                       out);
    end_pending(out);  // of the node that was backed up
    const bool is_alone = gossip_.known_count() == 1 && quorum_.registers().voters() == 1;
    if (is_alone && can_vote() && !mark.recovers) {
        // The electorate stays, because the mesh may have grown since the backup.
        RecoveryReport report;
        quorum_.load_values(records, out);
        commit(false, 0, report, turn);
        return false;
    }
    Salvage::Pass pass{.is_own = true};
    for (const Table table : voter_tables) {
        records.scan(table, [&](ByteView key, ByteView value) {
            salvage_.add(pass, table, key, value, out);
        });
    }
    if (records.read(Table::meta, view_of(rehearsal_mark_key))) {
        // No other voter can exist, so the node neither waits for one nor discards its tasks.
        RecoveryReport report;
        out.erase(Table::meta, view_of(rehearsal_mark_key));
        quorum_.load_values(records, out);
        commit(true, 0, report, turn);
        // Otherwise their tasks would wait for them to turn up.
        for (const auto& [node, removal] : gossip_.revocations().removals()) {
            auctions_.on_member_gone(node, auction::Leaving::left, turn.now, out);
        }
        return false;
    }
    is_pending_ = mark.recovers;
    if (is_pending_) out.persist(Table::meta, view_of(recovery_pending_key), ByteView());
    return true;
}

bool RecoveryService::awaits_peer(const Turn& turn) const {
    if (!is_restoring_ || gossip_.known_count() == 1) return false;
    return turn.links.empty() || gossip_.is_alone() || gossip_.superseded() ||
           !gossip_.joined(turn.now.boot_time);
}

void RecoveryService::end_restore(Effects& out) {
    if (std::exchange(is_restoring_, false)) out.erase(Table::meta, view_of(backup_mark_key));
}

void RecoveryService::salvage_own_votes(Effects& out) {
    Effects votes;
    if (const quorum::Acceptor* acceptor = quorum_.registers().acceptor()) {
        acceptor->store_all(votes);
    }
    auctions_.custodian().store_keyed(ticked_, votes);
    Salvage::Pass pass{.is_own = true};
    for (const Stored& each : votes.stored()) {
        salvage_.add(pass, each.table, votes.view(each.key), votes.view(each.value), out);
    }
}

// ---- calls

void RecoveryService::on(CallId call, const RecoverAsk& ask, const Turn& /*turn*/) {
    recoverers_[call] = ask.force;
}

void RecoveryService::on(CallId call, const BackupPrepareAsk& /*ask*/, const Turn& /*turn*/) {
    backups_waiting_.insert(call);
}

void RecoveryService::on(CallId call, const BackupFetchAsk& ask, const Turn& turn) {
    backup_values_.fetch(call, ask, turn.now.boot_time);
}

void RecoveryService::on_call_ended(CallId call) {
    backup_values_.on_call_ended(call);
    recoverers_.erase(call);
    backups_waiting_.erase(call);
    backups_gathering_.erase(call);
    backups_copying_.erase(call);
}

// ---- giving

bool RecoveryService::can_vote() const {
    const quorum::Acceptor* acceptor = quorum_.registers().acceptor();
    return acceptor != nullptr && !acceptor->is_damaged() && auctions_.members().votes();
}

bool RecoveryService::is_forced() const {
    return is_pending_ ||
           std::ranges::any_of(recoverers_, [](const auto& each) { return each.second; });
}

VoterState RecoveryService::own_state() const {
    const quorum::Registers& registers = quorum_.registers();
    const quorum::Acceptor* acceptor = registers.acceptor();
    VoterState state{encoded(registers.electorate()), acceptor != nullptr, can_vote(),
                     !salvage_.is_empty(), is_forced()};
    for (const NodeId& voter : registers.electorate().seated()) {
        if (gossip_.hears(voter)) state.reached.push_back(voter);
    }
    if (acceptor == nullptr) return state;
    state.round = std::max(acceptor->handover().round, acceptor->floor().all);
    return state;
}

void RecoveryService::on(const NodeId& from, const SalvageWanted& wanted, const Turn& turn) {
    const Table table{wanted.table};
    if (!is_salvageable(table))
        return turn.out.send(from, SalvageGiven{wanted.request, own_state()});
    if (giving_.size() >= salvage_pages_read) return;
    const std::uint64_t tag = salvage_tag | ++last_tag_;
    giving_[tag] = {from, wanted.request};
    turn.out.fetch(tag, table, wanted.from, Bytes(2 * limits::key_bytes, 0xff));
}

bool RecoveryService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                                 const Turn& turn) {
    const auto giving = giving_.extract(tag);
    if (!giving) return false;
    SalvageGiven given{giving.mapped().second, own_state()};
    for (const FetchedRecord& each : records.first(std::min(records.size(), limits::page_items))) {
        given.records.push_back({each.key, each.value});
    }
    turn.out.send(giving.mapped().first, given);
    return true;
}

// ---- gathering

void RecoveryService::on(const NodeId& from, const SalvageGiven& given, const Turn& turn) {
    if (!backup_ && !recovery_) return;
    Decoder decoder;
    const auto electorate = decoded<quorum::Electorate>(decoder, given.state.electorate);
    if (!electorate || given.state.round > limits::round_max) return;
    quorum_.on_electorate(from, {*electorate}, turn.now, turn.out);
    if (backup_) backup_->on_given(from, given, turn);
    if (recovery_) recovery_->on_given(from, given, turn);
}

Gathering& RecoveryService::gather_from_voters(std::optional<Gathering>& gathering,
                                               const Turn& turn) {
    const quorum::Electorate& electorate = quorum_.registers().electorate();
    if (gathering && gathering->electorate() == electorate) return *gathering;
    Gathering& begun = gathering.emplace(salvage_, requests_, electorate, turn.now.boot_time);
    for (const NodeId& voter : electorate.nodes()) {
        if (voter != gossip_.id()) begun.add(voter);
    }
    return begun;
}

void RecoveryService::prepare_backups(const Turn& turn) {
    if (backups_gathering_.empty()) {
        backup_.reset();
        backup_values_.stop();
        std::swap(backups_gathering_, backups_waiting_);
    }
    if (backups_gathering_.empty()) return;
    if (!backup_values_.is_running()) return gather_for_backups(turn);
    const auto is_complete = backup_values_.advance(turn);
    if (!is_complete) return;
    for (const CallId call : std::exchange(backups_gathering_, {})) {
        turn.out.stream(call, Ok{BackupPrepared{*is_complete}});
        backups_copying_.insert(call);
    }
}

void RecoveryService::gather_for_backups(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    Gathering& gathering = gather_from_voters(backup_, turn);
    gathering.begin_pages(false);
    std::size_t copied = can_vote() ? 1 : 0;
    bool awaits = false;
    for (const auto& [node, source] : gathering.sources()) {
        if (source.is_done && gathering.is_voting(node, now)) ++copied;
        const Duration silence = source.heard ? now - *source.heard : gathering.age(now);
        awaits =
            awaits || (!source.is_done && gossip_.may_answer(node) && silence < backup_patience);
    }
    const bool is_complete = copied >= gathering.electorate().majority();
    if (!is_complete && awaits) return gathering.on_tick(turn);
    backup_values_.begin(salvage_.piece_lists(), is_complete && !salvage_.has_overflowed(), now);
    backup_.reset();
}

// ---- time

bool RecoveryService::may_drop_salvage() const {
    const bool is_used =
        recovery_ || is_pending_ || !backups_gathering_.empty() || !backups_copying_.empty();
    return !salvage_.is_empty() && !is_used && !quorum_.registers().needs_recovery();
}

// I4
void RecoveryService::look_for_quorum(const Turn& turn) {
    if (is_looking_ || !may_drop_salvage() || turn.now.boot_time < look_at_) return;
    const quorum::Registers& registers = quorum_.registers();
    look_at_ = turn.now.boot_time + quorum_look_pause;
    if (registers.able() < registers.needed()) return;
    is_looking_ = true;
    calls_.ask(RegisterGetAsk{"starling/recovery", quorum_look_pause},
               [this](const Result<RegisterState>& read, const Turn& later) {
                   is_looking_ = false;
                   if (!read || !may_drop_salvage()) return;
                   salvage_.take(later.out);
                   salvage_.release_pieces(later.out);
                   look_at_ = {};
               });
}

// Otherwise the other nodes would learn of it only from a request that fails.
bool RecoveryService::must_report_loss() const {
    return quorum_.registers().needs_recovery() && quorum_.registers().has_lost_memory();
}

void RecoveryService::on_tick(const Turn& turn) {
    ticked_ = turn.now.boot_time;
    if (!awaits_peer(turn)) end_restore(turn.out);
    prepare_backups(turn);
    backup_values_.advance_fetches(turn);
    recover(turn);
    look_for_quorum(turn);
    if (ticked_ >= report_at_ && must_report_loss()) {
        report_at_ = ticked_ + loss_report_pause;
        turn.out.send_all(turn.links, quorum_.registers().report());
        far_report_.begin(gossip_, turn);
    }
    if (far_report_.is_due(ticked_)) far_report_.send_wave(quorum_.registers().report(), turn);
}

std::optional<BootTime> RecoveryService::next_deadline() const {
    std::optional<BootTime> next = backup_values_.next_deadline(ticked_);
    if (backup_) next = earlier(next, backup_->next_deadline());
    if (backups_gathering_.empty() && !backups_waiting_.empty()) next = ticked_;
    if (recovery_) next = earlier(next, recovery_->next_deadline());
    if (recovery_ || is_pending_) next = earlier(next, ticked_ + Gathering::repeat_after);
    if (!is_looking_ && may_drop_salvage()) next = earlier(next, look_at_);
    if (must_report_loss()) next = earlier(next, report_at_);
    return earlier(next, far_report_.next_deadline());
}

void RecoveryService::measure(Metrics& metrics) const {
    metrics.gauges.push_back({"needs_recovery", quorum_.registers().needs_recovery() ? 1U : 0U});
    metrics.gauges.push_back({"salvaged_records", salvage_.size()});
}

STARLING_REGISTER_SERVICE(RecoveryService)

}  // namespace starling::node
