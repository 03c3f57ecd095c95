#include "node/services/members/upgrade_service.hpp"

#include "base/mutant.hpp"
#include "node/kit/service_type.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view level_record_prefix = "starling/level/";
constexpr const char* level_record_name = "mesh";
constexpr Duration level_check_pause = std::chrono::milliseconds{500};
constexpr std::size_t excluded_id_digits_min = 8;

tl::unexpected<Error> upgrade_blocked(const std::string& cause, std::string hint) {
    return failure(ErrorCode::conflict, "upgrade_blocked", "cannot raise the level: " + cause,
                   std::move(hint));
}

std::uint8_t max_level_of(const gossip::MemberView& member) {
    return member.claim == nullptr ? std::uint8_t{0} : member.claim->protocol_max;
}

bool is_called_by(const gossip::MemberView& member, const std::string& word) {
    if (!word.empty() && member.claim != nullptr && member.claim->name == word) return true;
    return word.size() >= excluded_id_digits_min && member.id.hex().starts_with(word);
}

}  // namespace

UpgradeService::UpgradeService(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      level_(cores.level),
      records_(cores, level_record_prefix, is_record<LevelRecord>,
               [this](const StrictRecord& record, bool /*is_live*/, const Turn& turn) {
                   learn(record.value, turn);
               }) {}

bool UpgradeService::is_voter(const NodeId& node) const {
    const auto seated = quorum_.registers().electorate().seated();
    return std::ranges::find(seated, node) != seated.end();
}

UpgradeStatus UpgradeService::status() const {
    MemberViews members = gossip_.members();
    std::ranges::stable_sort(members, {}, max_level_of);
    UpgradeStatus status;
    status.level = level_.current();
    status.next = level_.record().next;
    status.available = status.level;
    status.member_count = static_cast<std::uint32_t>(members.size());
    for (const gossip::MemberView& member : members) {
        if (status.members.size() == limits::list_entries) break;
        MemberLevels& shown = status.members.emplace_back();
        shown.id = member.id.hex();
        shown.online = gossip_.is_alive(member.id);
        shown.voter = is_voter(member.id);
        if (member.claim == nullptr) continue;
        shown.name = member.claim->name;
        shown.min_level = member.claim->protocol_min;
        shown.max_level = member.claim->protocol_max;
    }
    if (!members.empty()) status.available = std::max(status.level, status.members[0].max_level);
    return status;
}

void UpgradeService::on(CallId call, const UpgradeStatusAsk& /*ask*/, const Turn& turn) {
    turn.out.answer(call, Ok{status()});
}

LevelRecord UpgradeService::latest(const Value& stored) const {
    return merged_levels(level_.record(),
                         unpacked_record<LevelRecord>(stored).value_or(LevelRecord{}));
}

void UpgradeService::learn(const Value& stored, const Turn& turn) {
    level_.learn(latest(stored), turn.out);
}

void UpgradeService::answer(CallId call, const Result<Value>& stored, const Turn& turn) {
    if (!stored) return turn.out.answer(call, Failed{stored.error()});
    learn(*stored, turn);
    turn.out.answer(call, Ok{status()});
}

Result<std::set<NodeId>> UpgradeService::excluded(const std::vector<std::string>& words) const {
    std::set<NodeId> nodes;
    for (const std::string& word : words) {
        MemberViews named = gossip_.members();
        std::erase_if(named, [&](const auto& member) { return !is_called_by(member, word); });
        const std::string quoted = "'" + word.substr(0, limits::name_bytes) + "'";
        if (named.empty()) {
            return failure(ErrorCode::not_found, "node_not_found",
                           "the mesh has no member called " + quoted,
                           "pass a name or an id that starling upgrade shows");
        }
        if (named.size() > 1) {
            return failure(ErrorCode::invalid, "invalid", "several members are called " + quoted,
                           "pass the id instead");
        }
        if (named[0].id == gossip_.id()) {
            return failure(ErrorCode::invalid, "invalid",
                           "node " + quoted + " cannot finish an upgrade without itself",
                           "send the request to another member");
        }
        if (is_voter(named[0].id)) {
            return upgrade_blocked(quoted + " is a voter, and every voter must confirm",
                                   "start it with the new release, or replace it as a voter");
        }
        nodes.insert(named[0].id);
    }
    return nodes;
}

// I3: a member may have become a voter since the request named it.
UpgradeService::MemberViews UpgradeService::participants(const std::set<NodeId>& without) const {
    MemberViews members = gossip_.members();
    std::erase_if(members, [&](const gossip::MemberView& member) {
        return without.contains(member.id) && !is_voter(member.id);
    });
    return members;
}

Result<std::uint8_t> UpgradeService::target(const std::set<NodeId>& without) const {
    const std::uint8_t current = level_.current();
    MemberViews offline;
    MemberViews older;
    std::uint8_t lowest = level_.release().max;
    std::uint8_t highest = lowest;
    for (const gossip::MemberView& member : participants(without)) {
        const std::uint8_t most = max_level_of(member);
        lowest = std::min(lowest, most);
        highest = std::max(highest, most);
        if (!gossip_.is_alive(member.id)) {
            offline.push_back(member);
        } else if (most <= current) {
            older.push_back(member);
        }
    }
    if (highest <= current) return current;
    if (!older.empty()) {
        return upgrade_blocked("the release on " + member_labels(older) +
                                   " supports at most level " + std::to_string(current),
                               "restart these nodes with the new release");
    }
    if (offline.empty()) return lowest;
    return upgrade_blocked("these members are offline: " + member_labels(offline),
                           "start them with the new release, remove them, or pass --without for "
                           "those that are not voters");
}

void UpgradeService::on(CallId call, const UpgradeFinishAsk& ask, const Turn& turn) {
    auto without = excluded(ask.options.without);
    if (!without) return turn.out.answer(call, Failed{without.error()});
    const auto next = target(*without);
    if (!next) return turn.out.answer(call, Failed{next.error()});
    if (*next <= level_.current()) return turn.out.answer(call, Ok{status()});
    const Duration timeout = quorum_.registers().time_allowed(ask.options.timeout);
    finishes_.emplace(call, Finish{std::move(*without), *next, turn.now.boot_time + timeout});
    begin(call, *next, timeout, turn);
}

// A finish joins an open attempt with the same target, so that it can be repeated.
void UpgradeService::begin(CallId call, std::uint8_t next, Duration timeout, const Turn& turn) {
    const auto set_next = [this, next](const Value& stored, const Turn&) -> Result<Value> {
        const LevelRecord record = latest(stored);
        if (record.level >= next || record.next == next) return packed_record(record);
        return packed_record(LevelRecord{record.level, next, record.attempt + 1});
    };
    const auto then = [this, call](const Result<Value>& stored, const Turn& at) {
        if (stored) learn(*stored, at);
        const auto finish = finishes_.find(call);
        if (finish == finishes_.end()) return;
        if (stored && level_.current() < finish->second.next) {
            finish->second.attempt = level_.record().attempt;
            return;
        }
        finishes_.erase(finish);
        answer(call, stored, at);
    };
    records_.change(level_record_name, set_next, then, turn, timeout);
}

void UpgradeService::on(const NodeId& from, const LevelCheck& check, const Turn& turn) {
    level_.learn(check.record, turn.out);
    if (check.required == 0) {
        return turn.out.send(from, LevelCheck{level_.record(), level_.required()});  // I2
    }
    for (auto& [call, finish] : finishes_) {
        const bool is_current = finish.attempt != 0 && check.record.attempt == finish.attempt;
        if (is_current && check.required >= finish.next) finish.confirmed.insert(from);
    }
}

bool UpgradeService::advance(CallId call, Finish& finish, const Turn& turn) {
    if (finish.attempt == 0) return false;
    MemberViews awaited = participants(finish.without);
    std::erase_if(awaited, [&](const auto& each) { return finish.confirmed.contains(each.id); });
    const LevelRecord& record = level_.record();
    const bool is_confirmed = STARLING_MUTANT(495, awaited.empty(), awaited.size() <= 1);
    if (is_confirmed || record.attempt != finish.attempt || record.next != finish.next) {
        commit(call, finish, turn);  // which reports how an attempt has ended
        return true;
    }
    const BootTime now = turn.now.boot_time;
    if (now >= finish.until) {
        const Error late{ErrorCode::unknown, "timed_out",
                         "level " + std::to_string(finish.next) + " was not confirmed in time by " +
                             member_labels(awaited),
                         "finish again, or run starling upgrade finish --cancel before a rollback",
                         Changed::unknown};
        turn.out.answer(call, Failed{late});
        return true;
    }
    if (now < finish.ask_at) return false;
    finish.ask_at = now + level_check_pause;
    for (const gossip::MemberView& member : awaited) turn.out.send(member.id, LevelCheck{record});
    return false;
}

// I1
void UpgradeService::commit(CallId call, const Finish& finish, const Turn& turn) {
    const auto set_level = [this, next = finish.next, attempt = finish.attempt](
                               const Value& stored, const Turn&) -> Result<Value> {
        const LevelRecord record = latest(stored);
        if (record.level >= next) return packed_record(record);
        if (record.attempt == attempt && record.next == next) {
            return packed_record(LevelRecord{next, 0, attempt});
        }
        return upgrade_blocked("another request cancelled or replaced this one",
                               "check starling upgrade, then finish again");
    };
    const auto then = [this, call](const Result<Value>& stored, const Turn& at) {
        answer(call, stored, at);
    };
    records_.change(level_record_name, set_level, then, turn, finish.until - turn.now.boot_time);
}

void UpgradeService::on(CallId call, const UpgradeCancelAsk& ask, const Turn& turn) {
    const auto clear_next = [this](const Value& stored, const Turn&) -> Result<Value> {
        LevelRecord record = latest(stored);
        if (record.attempt == 0) return stored;
        record.next = 0;
        return packed_record(record);
    };
    const auto then = [this, call](const Result<Value>& stored, const Turn& at) {
        answer(call, stored, at);
    };
    records_.change(level_record_name, clear_next, then, turn, ask.timeout);
}

void UpgradeService::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    for (auto each = finishes_.begin(); each != finishes_.end();) {
        each = advance(each->first, each->second, turn) ? finishes_.erase(each) : std::next(each);
    }
}

std::optional<BootTime> UpgradeService::next_deadline() const {
    std::optional<BootTime> next = records_.next_deadline();
    for (const auto& [call, finish] : finishes_) {
        if (finish.attempt != 0) next = earlier(next, std::min(finish.ask_at, finish.until));
    }
    return next;
}

void UpgradeService::measure(Metrics& metrics) const {
    metrics.gauges.push_back({"mesh_level", level_.current()});
}

STARLING_REGISTER_SERVICE(UpgradeService)

}  // namespace starling::node
