#include "node/services/limits/limit_inquiries.hpp"

#include "base/hash.hpp"
#include "quorum/quorum.hpp"

#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr MemberSurvey::Pace inquiry_pace{std::chrono::milliseconds{1200},
                                          std::chrono::milliseconds{200}};
constexpr std::size_t holders_shown = 100;
constexpr std::size_t silent_nodes_named = 5;
constexpr std::int64_t reported_clock_max_ms = INT64_MAX / 4;

}  // namespace

void LimitRound::apply_to(LimitRecord& record) const {
    for (const auto& [node, report] : reports) {
        if (report.share) record.apply(*report.share);
    }
    if (agreed_ms) record.advance(*agreed_ms);
}

ShareState LimitRound::state_of(const ShareStatement& share) const {
    const auto found = reports.find(share.node);
    if (found == reports.end()) {
        return silent.contains(share.node) ? ShareState::silent : ShareState::reported;
    }
    const auto& own = found->second.share;
    return own && own->share == share.share ? ShareState::reported : ShareState::lost;
}

LimitState LimitRound::shown(const std::string& name, LimitRecord record) const {
    if (agreed_ms) record.advance(*agreed_ms);
    std::vector<ShareState> states;
    states.reserve(record.shares.size());
    std::vector<Reservation> holders;
    for (ShareStatement& share : record.shares) {
        states.push_back(state_of(share));
        const auto found = reports.find(share.node);
        if (found == reports.end()) continue;
        const LimitReport& report = found->second;
        if (!report.share || report.share->share != share.share) continue;
        if (report.share->period != record.period) continue;
        holders.insert(holders.end(), report.holders.begin(), report.holders.end());
        if (report.share->number != 0) continue;  // the record has it, or a later statement
        share.size = std::max(share.size, report.share->used);
        share.used = report.share->used;
        share.held = report.share->held;
    }
    std::ranges::stable_sort(holders, {}, &Reservation::state);
    holders.resize(std::min(holders.size(), holders_shown));
    LimitState state = limit_totals(name, record, states);
    state.holders = std::move(holders);
    return state;
}

LimitInquiries::LimitInquiries(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      serial_(Hasher("starling/v1/limit-inquiry")
                  .add(cores.setup.boot.value)
                  .add(cores.setup.random_seed)
                  .finish64()) {}

void LimitInquiries::start(LimitInquiry inquiry, std::set<NodeId> nodes, Then then,
                           const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    inquiry.serial = ++serial_;
    MemberSurvey survey(gossip_, std::move(nodes), inquiry_pace, now);
    survey.send_due(inquiry, turn);
    open_.emplace(serial_, Open{{std::move(inquiry), now}, std::move(then), std::move(survey)});
}

void LimitInquiries::on_report(const NodeId& from, const LimitReport& report) {
    const auto found = open_.find(report.serial);
    if (found == open_.end()) return;
    if (report.share && (report.share->node != from || !report.share->is_valid())) return;
    if (found->second.survey.accepts(from)) found->second.round.reports.emplace(from, report);
}

std::set<NodeId> LimitInquiries::nodes_of(const LimitRecord& record) const {
    std::set<NodeId> nodes;
    for (const ShareStatement& share : record.shares) nodes.insert(share.node);
    const auto voters = quorum_.registers().voter_nodes();
    if (record.period_ms != 0) nodes.insert(voters.begin(), voters.end());
    return nodes;
}

std::string LimitInquiries::names_of(const std::set<NodeId>& nodes) const {
    std::string text;
    std::size_t named = 0;
    for (const NodeId& node : nodes) {
        if (named++ == silent_nodes_named) return text + " and others";
        const auto member = gossip_.member(node);
        const bool has_name = member && member->claim != nullptr && !member->claim->name.empty();
        if (!text.empty()) text += ", ";
        text += has_name ? member->claim->name : node.brief();
    }
    return text;
}

void LimitInquiries::compare_clocks(LimitRound& round) const {
    std::vector<std::int64_t> clocks;
    for (const NodeId& voter : quorum_.registers().voter_nodes()) {
        const auto found = round.reports.find(voter);
        if (found == round.reports.end()) continue;
        clocks.push_back(
            std::clamp<std::int64_t>(found->second.clock_ms, 0, reported_clock_max_ms));
    }
    const std::size_t needed = quorum_.registers().needed();
    round.agreed_ms = agreed_time(clocks, needed);
    if (round.agreed_ms) round.latest_ms = agreed_time(clocks, clocks.size() + 1 - needed);
}

void LimitInquiries::on_tick(const Turn& turn) {
    std::vector<std::uint64_t> ended;
    for (auto& [serial, open] : open_) {
        if (open.survey.is_over(turn.now.boot_time)) {
            ended.push_back(serial);
        } else {
            open.survey.send_due(open.round.inquiry, turn);
        }
    }
    for (const std::uint64_t serial : ended) {
        Open open = std::move(open_.extract(serial).mapped());
        open.round.silent = open.survey.silent();
        compare_clocks(open.round);
        open.then(open.round, turn);
    }
}

std::optional<BootTime> LimitInquiries::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [serial, open] : open_) next = earlier(next, open.survey.next_deadline());
    return next;
}

}  // namespace starling::node
