#include "sim/checks/seat_check.hpp"

#include "auction/task/seats.hpp"

#include <algorithm>
#include <string>

namespace starling::sim {
namespace {

constexpr const char* one_electorate_an_epoch = "one_electorate_an_epoch";
constexpr const char* quorums_overlap = "quorums_overlap";
constexpr const char* keys_outlive_voters = "keys_outlive_voters";
constexpr const char* voters_settle = "voters_settle";

}  // namespace

SeatCheck::SeatCheck(const World& world, Findings& findings) : world_(world), findings_(findings) {
    if (!changes_voters(world.plan())) return;
    looks_at_ = world.plan().duration;
    for (const char* each :
         {one_electorate_an_epoch, quorums_overlap, keys_outlive_voters, voters_settle}) {
        findings_.expect(each);
    }
}

void SeatCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration /*now*/) {
    if (record.event == Event::electorate_changed) epoch_ = std::max(epoch_, record.fields[0]);
    if (record.event == Event::keys_dropped) copying_.insert(host);
    if (record.event == Event::keys_copied) copying_.erase(host);
}

void SeatCheck::on_said(const Told& frame) {
    if (frame.kind == Kind::electorate) {
        const auto news = decoded<quorum::ElectorateNews>(decoder_, frame.body);
        if (news) on_electorate(frame, news->electorate);
    } else if (frame.kind == Kind::accept_proposal) {
        const auto award = decoded<auction::AcceptProposal>(decoder_, frame.body);
        if (!award || award->record.spec.key.empty()) return;
        Award& highest = awards_[award->record.id];
        if (highest.epoch >= award->epoch) return;
        highest = {award->epoch, std::max(epoch_, world_.electorates().latest().epoch())};
    } else if (epoch_ > 0 && (frame.kind == Kind::granted || frame.kind == Kind::recorded)) {
        const auto vote = decoded<auction::GrantAnswer>(decoder_, frame.body);
        if (vote) on_vote(frame, *vote);
    }
}

void SeatCheck::on_electorate(const Told& frame, const quorum::Electorate& electorate) {
    const std::uint64_t epoch = electorate.epoch();
    if (epoch == 0) return;
    findings_.looked(one_electorate_an_epoch);
    if (*world_.electorates().of(epoch) != electorate) {
        findings_.violated(one_electorate_an_epoch,
                           {frame.now, frame.host, "epoch " + std::to_string(epoch)});
    }
    check_overlap(frame, epoch);
}

void SeatCheck::check_overlap(const Told& frame, std::uint64_t epoch) {
    const quorum::Electorate* before = world_.electorates().of(epoch - 1);
    const quorum::Electorate* after = world_.electorates().of(epoch);
    if (before == nullptr) return;
    std::set<Voter> memories;
    for (const quorum::Electorate* each : {before, after}) {
        for (const quorum::Seat& seat : each->seats()) {
            if (!seat.is_vacant()) memories.insert(seat.voter);
        }
    }
    findings_.looked(quorums_overlap);
    if (before->majority() + after->majority() > memories.size()) return;
    findings_.violated(quorums_overlap, {frame.now, frame.host, "epoch " + std::to_string(epoch)});
}

void SeatCheck::on_vote(const Told& frame, const auction::GrantAnswer& vote) {
    const quorum::Electorate* electorate = world_.electorates().of(vote.electorate);
    const auto award = awards_.find(vote.task);
    if (electorate == nullptr || award == awards_.end() || vote.accepted) return;
    const quorum::Seat* seat = electorate->seat_of(world_.host(frame.host).id());
    if (seat == nullptr || seat->since <= award->second.electorate) return;
    findings_.looked(keys_outlive_voters);
    if (vote.highest >= award->second.epoch) return;
    findings_.violated(keys_outlive_voters,
                       {frame.now, frame.host,
                        "task " + std::to_string(vote.task.prefix()) + ": it knows round " +
                            std::to_string(vote.highest.round) + ", but round " +
                            std::to_string(award->second.epoch.round) + " was awarded"});
}

void SeatCheck::on_time(Duration now) {
    looks_at_.reset();
    const Duration calm_from = std::max(
        {disturbed_at_, world_.electorates().changed_at(), world_.voter_policy().applied_at()});
    if (now - calm_from < settles_within) return;
    findings_.looked(voters_settle);
    for (std::uint32_t host = 0; host < world_.plan().nodes; ++host) {
        const quorum::Seat* seat = world_.electorates().latest().seat_of(world_.host(host).id());
        if (seat == nullptr || world_.host(host).state() != ProcessState::running) continue;
        if (seat->is_vacant()) findings_.violated(voters_settle, {now, host, "its seat is vacant"});
        if (!seat->is_vacant() && copying_.contains(host)) {
            findings_.violated(voters_settle, {now, host, "it has not copied the tasks"});
        }
    }
    check_count(now);
}

void SeatCheck::check_count(Duration now) {
    std::size_t running = 0;
    for (std::uint32_t host = 0; host < world_.plan().nodes; ++host) {
        if (world_.host(host).state() == ProcessState::running) ++running;
    }
    const std::size_t size = world_.electorates().latest().size();
    const std::size_t count = world_.voter_policy().count().value_or(size);
    if (size == count || count > running) return;
    findings_.violated(
        voters_settle,
        {now, 0, std::to_string(size) + " voters, the policy asks for " + std::to_string(count)});
}

}  // namespace starling::sim
