#include "sim/checks/removal_check.hpp"

#include <algorithm>
#include <string>

namespace starling::sim {
namespace {

constexpr const char* removed_is_not_heard = "removed_is_not_heard";
constexpr const char* removed_is_told_nothing = "removed_is_told_nothing";
constexpr const char* removed_reads_nothing_new = "removed_reads_nothing_new";

bool disorders_frames(const Fault& fault) {
    return fault.kind == FaultKind::lose || fault.kind == FaultKind::reorder ||
           fault.kind == FaultKind::flip;
}

std::string removed_host_text(std::uint32_t host) {
    return "node " + std::to_string(host + 1) + ", which was removed";
}

}  // namespace

RemovalCheck::RemovalCheck(const World& world, Findings& findings)
    : findings_(findings),
      hosts_(ids_of(world.identities())),
      is_in_order_(std::ranges::none_of(world.plan().faults, disorders_frames)) {
    for (const char* each :
         {removed_is_not_heard, removed_is_told_nothing, removed_reads_nothing_new}) {
        findings_.expect(each);
    }
}

bool RemovalCheck::knew(std::uint32_t host, std::uint32_t removed, Duration when) const {
    const auto found = knowledge_.find({host, removed});
    return found != knowledge_.end() && found->second.since < when;
}

void RemovalCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    const auto other = hosts_.find(record.fields[0]);
    if (!other) return;
    const WriteId id{record.fields[0], record.fields[3], record.fields[1]};
    if (record.event == Event::member_removed && *other != host) {
        knowledge_.try_emplace({host, *other}, Knowledge{now});
    } else if (record.event == Event::link_heard && knew(host, *other, now)) {
        findings_.violated(removed_is_not_heard, {now, host, removed_host_text(*other)});
    } else if (record.event == Event::batch_committed) {
        writes_.try_emplace(id, Write{now});
    } else if (record.event == Event::batch_applied && writes_.contains(id)) {
        on_applied(host, *other, writes_.at(id), now);
    }
}

void RemovalCheck::on_applied(std::uint32_t host, std::uint32_t writer, Write& write,
                              Duration now) {
    findings_.looked(removed_is_not_heard);
    if (!std::exchange(write.has_spread, true) && knew(host, writer, write.at)) {
        findings_.violated(removed_is_not_heard, {now, host, removed_host_text(writer)});
    }
    if (!is_in_order_) return;
    findings_.looked(removed_reads_nothing_new);
    if (!knew(writer, host, write.at)) return;
    findings_.violated(removed_reads_nothing_new,
                       {now, host, "a write of node " + std::to_string(writer + 1)});
}

void RemovalCheck::on_started(std::uint32_t host, Boot /*boot*/, Duration /*now*/) {
    std::erase_if(knowledge_, [&](const auto& each) {
        return each.first.first == host && !each.second.is_durable;
    });
}

void RemovalCheck::on_fault(const Fault& fault, Phase phase, Duration /*now*/) {
    if (!forgets(fault.kind) || phase != Phase::begins) return;
    std::erase_if(knowledge_, [&](const auto& each) { return each.first.first == fault.host; });
}

void RemovalCheck::on_said(const Told& frame) {
    for (auto& [pair, known] : knowledge_) {
        if (pair.first != frame.host) continue;
        if (known.records == 0 && frame.made >= known.since) known.records = frame.batch;
        known.is_durable =
            known.is_durable || (known.records > 0 && known.records <= frame.durable);
    }
    const auto peer = hosts_.find(frame.peer.prefix());
    if (!peer || !knew(frame.host, *peer, frame.made)) return;
    findings_.looked(removed_is_told_nothing);
    if (frame.kind == Kind::hello || frame.kind == Kind::removal_notice) return;
    findings_.violated(removed_is_told_nothing, {frame.now, frame.host, removed_host_text(*peer)});
}

}  // namespace starling::sim
