#include "node/kit/voter_clock.hpp"

#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration voter_time_valid = std::chrono::seconds{10};
constexpr Duration voter_time_repeat = std::chrono::milliseconds{250};
constexpr Duration voter_time_patience = std::chrono::seconds{2};
constexpr std::int64_t doubted_step_max_ms = 60'000;
constexpr std::int64_t mesh_time_max_ms = count_ms(Duration::max() / 2);  // leaves room for sums
constexpr Duration right_clock_period = std::chrono::hours{1};
constexpr Duration mesh_time_stored_every = std::chrono::hours{1};
constexpr std::uint64_t unset_clock_end_ms = 1'577'836'800'000;  // 2020: no clock that was set
constexpr std::string_view mesh_time_key = "mesh_time";          // in Table::meta

// Stored only while the wall clock is wrong.
struct StoredMeshTime {
    std::uint64_t mesh_ms = 0;
    std::int64_t mesh_lead = 0;
    std::int64_t own_lead = 0;

    STARLING_FIELDS(mesh_ms, mesh_lead, own_lead)
};

bool outdates_reading(std::int64_t step_ms) {
    return step_ms < -VoterClock::tolerance_ms || step_ms > doubted_step_max_ms;
}

bool clocks_agree(std::int64_t one, std::int64_t other) {
    return std::abs(one - other) <= VoterClock::tolerance_ms;
}

std::int64_t lead_over_boot_time(std::uint64_t time_ms, Moment now) {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(time_ms, INT64_MAX / 2)) -
           count_ms(now.boot_time.time_since_epoch());
}

std::int64_t lead_over_boot_time(WallTime time, Moment now) {
    return count_ms(time.time_since_epoch()) - count_ms(now.boot_time.time_since_epoch());
}

}  // namespace

// The stored offset holds only for the same clock. If the machine has restarted with a clock that
// is not set, the stored time is still closer than that clock.
VoterClock::VoterClock(const gossip::Gossip& gossip, const quorum::Quorum& quorum,
                       const RecordSource& records, Moment now)
    : gossip_(gossip),
      quorum_(quorum),
      own_lead_(lead_over_boot_time(now.wall, now)),
      unsure_until_(now.boot_time + voter_time_patience) {
    const auto bytes = records.read(Table::meta, view_of(mesh_time_key));
    if (!bytes) return;
    Decoder decoder;
    const auto stored =
        loaded_record<StoredMeshTime>(decoder, Table::meta, view_of(mesh_time_key), *bytes);
    stored_at_ = now.boot_time;
    const std::int64_t least = lead_over_boot_time(stored.mesh_ms, now);
    if (clocks_agree(stored.own_lead, own_lead_)) {
        mesh_lead_ = std::max(stored.mesh_lead, least);
    } else if (wall_ms(now.wall) < unset_clock_end_ms) {
        mesh_lead_ = least;
    }
}

Moment VoterClock::corrected(Moment now) const {
    now.correction = {};
    if (!mesh_lead_) return now;
    const std::int64_t error = *mesh_lead_ - lead_over_boot_time(now.wall, now);
    if (clocks_agree(error, 0)) return now;
    // A paused virtual machine steps its clock forward, so that counts unless the voters object.
    const bool may_be_asked = has_quorum_ && (is_unsure(now.boot_time) || has_stepped(now));
    if (was_right_ && error < 0 && !may_be_asked) return now;
    const std::int64_t own_ms = count_ms(now.wall.time_since_epoch());
    now.correction = std::chrono::milliseconds(
        std::clamp<std::int64_t>(own_ms + error, 0, mesh_time_max_ms) - own_ms);
    return now;
}

bool VoterClock::has_stepped(Moment now) const {
    return !clocks_agree(lead_over_boot_time(now.wall, now), own_lead_);
}

void VoterClock::follow(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const quorum::Registers& registers = quorum_.registers();
    if (has_stepped(turn.now)) {
        own_lead_ = lead_over_boot_time(turn.now.wall, turn.now);
        is_suspect_ = true;
        if (std::ranges::count(registers.voter_nodes(), gossip_.id()) > 0)
            send_notices(turn.now.wall, turn);
    }
    if (!has_joined_ && gossip_.joined(now)) {  // it hears from the voters a moment later
        has_joined_ = true;
        if (!has_compared_) unsure_until_ = now + voter_time_patience;
    }
    const bool had_quorum =
        std::exchange(has_quorum_, registers.reachable() >= registers.needed() &&
                                       (has_joined_ || registers.voters() == 1));
    if (has_quorum_ && !had_quorum) {
        compare_at_ = now;
        is_suspect_ = is_suspect_ || !has_compared_;
    }
    if (has_quorum_ && is_suspect_) unsure_until_ = now + voter_time_patience;
    if (has_quorum_ && (is_suspect_ || (!is_comparing_ && now >= compare_at_)))
        begin_comparison(turn.now);
    if (waiting_.empty()) on_tick(turn);
}

void VoterClock::begin_comparison(Moment now) {
    // read() can no longer see a step of this clock afterwards, so its rule is applied here.
    const std::int64_t own = lead_over_boot_time(now.wall, now);
    const std::int64_t step = leads_.empty() ? 0 : own - leads_.at(gossip_.id());
    if (step > tolerance_ms) doubt_ms_ = std::max(doubt_ms_, static_cast<std::uint64_t>(step));
    if (outdates_reading(step)) valid_until_ = {};
    leads_ = {{gossip_.id(), own}};
    ask_at_ = now.boot_time;
    give_up_at_ = now.boot_time + voter_time_patience;
    is_comparing_ = true;
    is_suspect_ = false;
}

void VoterClock::send_notices(WallTime time, const Turn& turn) const {
    for (const NodeId& peer : turn.links) turn.out.send(peer, VoterTime{{}, wall_ms(time)});
}

// A majority has reached `earliest`, and a majority has not passed `latest`. Between them, the
// voters cannot tell which clock is right, so this node keeps its time, if it has one.
void VoterClock::adopt_mesh_time(bool is_confirmed, const Turn& turn) {
    const std::vector<std::int64_t> leads = sorted_leads();
    const std::size_t needed = quorum_.registers().needed();
    const auto [earliest, latest] = std::minmax(leads[leads.size() - needed], leads[needed - 1]);
    const std::int64_t own = leads_.at(gossip_.id());
    const WallTime before = corrected(turn.now).mesh_time();
    const std::int64_t kept =
        wall_ms(before) < unset_clock_end_ms ? latest : lead_over_boot_time(before, turn.now);
    const std::int64_t lead = is_confirmed ? own : std::clamp(kept, earliest, latest);
    const bool has_moved = !clocks_agree(lead, mesh_lead_.value_or(own));
    was_right_ = clocks_agree(lead, own);
    mesh_lead_ = was_right_ ? own : lead;
    has_compared_ = true;
    if (is_confirmed) compare_at_ = turn.now.boot_time + right_clock_period;
    if (has_moved) send_notices(corrected(turn.now).mesh_time(), turn);
    store_mesh_time(has_moved, turn);
}

void VoterClock::store_mesh_time(bool has_moved, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (was_right_) {
        if (std::exchange(stored_at_, {})) turn.out.erase(Table::meta, view_of(mesh_time_key));
        return;
    }
    const bool is_due = has_moved || !stored_at_ || now >= *stored_at_ + mesh_time_stored_every;
    if (!is_due) return;
    stored_at_ = now;
    turn.out.persist(
        Table::meta, view_of(mesh_time_key),
        StoredMeshTime{wall_ms(corrected(turn.now).mesh_time()), *mesh_lead_, own_lead_});
}

void VoterClock::read(Then then, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const std::int64_t own = lead_over_boot_time(wall_ms(turn.now.wall), turn.now);
    // If this clock has stepped since the comparison, the others may have too. After a short step
    // forward, the reading is at worst a little early, and the doubt makes callers ask again.
    const std::int64_t step = leads_.empty() ? 0 : own - leads_.at(gossip_.id());
    if (outdates_reading(step)) valid_until_ = {};
    if (step > tolerance_ms) doubt_ms_ = std::max(doubt_ms_, static_cast<std::uint64_t>(step));
    if (now < valid_until_) return then(reading(turn.now), turn);
    waiting_.push_back(std::move(then));
    if (waiting_.size() > 1 && std::abs(step) <= tolerance_ms) return;
    begin_comparison(turn.now);
    on_tick(turn);
}

// A delayed response would make its clock seem slow.
void VoterClock::on(const NodeId& from, const VoterTime& frame, const Turn& turn) {
    if (!frame.wall_ms) return turn.out.send(from, VoterTime{frame.asked, wall_ms(turn.now.wall)});
    if (frame.asked == Duration{}) {
        const std::int64_t own = lead_over_boot_time(corrected(turn.now).mesh_time(), turn.now);
        if (!clocks_agree(lead_over_boot_time(*frame.wall_ms, turn.now), own)) is_suspect_ = true;
        return;
    }
    const bool is_prompt =
        count_ms(turn.now.boot_time.time_since_epoch() - frame.asked) <= tolerance_ms;
    if (is_prompt && is_comparing_) leads_[from] = lead_over_boot_time(*frame.wall_ms, turn.now);
}

std::vector<std::int64_t> VoterClock::sorted_leads() const {
    std::vector<std::int64_t> leads;
    for (const NodeId& voter : quorum_.registers().voter_nodes()) {
        if (const auto found = leads_.find(voter); found != leads_.end())
            leads.push_back(found->second);
    }
    std::ranges::sort(leads);
    return leads;
}

std::optional<VoterClock::Leads> VoterClock::lead_of_majority() const {
    const auto voters = quorum_.registers().voter_nodes();
    const std::vector<std::int64_t> leads = sorted_leads();
    const std::size_t needed = quorum_.registers().needed();
    if (leads.size() < needed) return std::nullopt;
    return Leads{leads[leads.size() - needed],
                 leads[std::min(voters.size() - needed, leads.size() - 1)]};
}

std::uint64_t VoterClock::reading(Moment now) const {
    const std::int64_t own = lead_over_boot_time(wall_ms(now.wall), now);
    const bool is_close = STARLING_MUTANT(473, std::abs(own - lead_) <= tolerance_ms, true);
    if (is_close) return wall_ms(now.wall);
    return static_cast<std::uint64_t>(lead_ + count_ms(now.boot_time.time_since_epoch()));
}

void VoterClock::on_tick(const Turn& turn) {
    if (!is_comparing_) return;
    const BootTime now = turn.now.boot_time;
    const auto voters = quorum_.registers().voter_nodes();
    const auto lead = lead_of_majority();
    const auto agrees = [&](const NodeId& voter) {
        const auto found = leads_.find(voter);
        return found != leads_.end() &&
               std::abs(found->second - leads_.at(gossip_.id())) <= tolerance_ms;
    };
    const bool is_confirmed = static_cast<std::size_t>(std::ranges::count_if(voters, agrees)) >=
                              quorum_.registers().needed();
    const bool have_all_answered =
        std::ranges::all_of(voters, [&](const NodeId& voter) { return leads_.contains(voter); });
    const bool is_enough = waiting_.empty() && lead && clocks_agree(lead->least, lead->most);
    if (!is_confirmed && !have_all_answered && !is_enough && now < give_up_at_) {
        if (now < ask_at_) return;
        // Without a reading, the first round dials only the voters that a quorum lacks.
        const bool is_frugal = waiting_.empty() && ask_at_ + voter_time_patience == give_up_at_;
        const auto is_near = [&](const NodeId& voter) {
            return leads_.contains(voter) || std::ranges::binary_search(turn.links, voter);
        };
        auto asked = static_cast<std::size_t>(std::ranges::count_if(voters, is_near));
        ask_at_ = now + voter_time_repeat;
        for (const NodeId& voter : voters) {
            if (is_frugal && !is_near(voter) && asked++ >= quorum_.registers().needed()) continue;
            if (!leads_.contains(voter)) turn.out.send(voter, VoterTime{now.time_since_epoch()});
        }
        return;
    }
    Result<std::uint64_t> time =
        failure(ErrorCode::no_quorum, "no_quorum", "too few voters responded with their time",
                "check starling members, and retry later");
    is_comparing_ = false;
    compare_at_ = now + voter_time_valid;
    if (lead) adopt_mesh_time(is_confirmed, turn);
    unsure_until_ = {};
    if (lead && !waiting_.empty()) {
        lead_ = lead->least;
        doubt_ms_ = is_confirmed ? 0 : static_cast<std::uint64_t>(lead->most - lead->least);
        valid_until_ = now + voter_time_valid;
        time = reading(turn.now);
    }
    for (const Then& then : std::exchange(waiting_, {})) then(time, turn);
}

std::optional<BootTime> VoterClock::next_deadline() const {
    return is_comparing_ ? std::optional(std::min(ask_at_, give_up_at_)) : std::nullopt;
}

}  // namespace starling::node
