#include "sim/checks/ballot_check.hpp"

#include "quorum/names.hpp"
#include "quorum/seat_messages.hpp"

#include <algorithm>
#include <bit>
#include <tuple>
#include <variant>

namespace starling::sim {
namespace {

constexpr const char* voters_keep_promises = "voters_keep_promises";
constexpr const char* votes_are_remembered = "votes_are_remembered";
constexpr const char* rounds_have_a_majority = "rounds_have_a_majority";
constexpr const char* changes_have_a_majority = "changes_have_a_majority";
constexpr const char* promises_wait_for_disks = "promises_wait_for_disks";

std::string ballot_text(const quorum::Ballot& ballot) {
    return "round " + std::to_string(ballot.round);
}

}  // namespace

BallotCheck::BallotCheck(const Identities& identities, Findings& findings)
    : voters_(identities.genesis.voters),
      sizes_{{0, voters_.size()}},
      ids_(ids_of(identities)),
      findings_(findings),
      gates_looked_at_(findings.looks_of(promises_wait_for_disks)) {
    boots_.resize(ids_.size());
    for (const Voter& each : voters_) nodes_.push_back(each.node);
    for (const char* each : {voters_keep_promises, votes_are_remembered, rounds_have_a_majority,
                             changes_have_a_majority, promises_wait_for_disks}) {
        findings_.expect(each);
    }
}

void BallotCheck::on_started(std::uint32_t host, Boot boot, Duration) {
    boots_[host] = boot;
}

void BallotCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    if (record.event == Event::electorate_changed) sizes_[record.fields[0]] = record.fields[2];
    if (record.event == Event::mesh_recovered) unannounced_.insert(host);
    if (record.event != Event::register_changed) return;
    const Ballot ballot{record.fields[2], ids_[host], boots_[host]};
    const std::string& name = names_[record.fields[0]];
    findings_.looked(changes_have_a_majority);
    const Round& round = rounds_[{name, ballot}];
    const std::uint64_t heard = round.accepted;
    if (is_majority(heard, round.epoch)) return;
    findings_.violated(changes_have_a_majority,
                       {now, host,
                        name + ": " + ballot_text(ballot) + " was accepted by " +
                            std::to_string(std::popcount(heard))});
}

void BallotCheck::on_said(const Told& frame) {
    if (promises(frame.kind)) {
        ++gates_looked_at_;
        if (frame.batch > frame.durable) {
            violated(promises_wait_for_disks, frame,
                     "kind " + std::to_string(static_cast<unsigned>(frame.kind)) + " left " +
                         std::to_string(frame.batch - frame.durable) + " batches too early");
        }
    }
    if (frame.kind == Kind::promise) {
        const auto message = decoded<quorum::Promise>(decoder_, frame.body);
        if (message) on_promise(frame, *message);
    } else if (frame.kind == Kind::accepted) {
        const auto message = decoded<quorum::Accepted>(decoder_, frame.body);
        if (message) on_accepted(frame, *message);
    } else if (frame.kind == Kind::read_ok) {
        const auto message = decoded<quorum::ReadOk>(decoder_, frame.body);
        if (message) on_read_ok(frame, *message);
    } else if (frame.kind == Kind::accept) {
        const auto message = decoded<quorum::Accept>(decoder_, frame.body);
        if (message) on_accept(frame, *message);
    } else if (frame.kind == Kind::electorate) {  // no register holds that of a recovery
        const auto news = decoded<quorum::ElectorateNews>(decoder_, frame.body);
        if (news && news->electorate.is_recovered_by(ids_[frame.host])) {
            on_electorate(encoded(news->electorate));
            unannounced_.erase(frame.host);
        }
    }
}

void BallotCheck::on_heard(const Told& frame) {
    if (frame.kind == Kind::promise) {
        const auto message = decoded<quorum::Promise>(decoder_, frame.body);
        if (!message) return;
        note_vote(frame, message->name, message->ballot, message->journal, &Round::promised);
    } else if (frame.kind == Kind::accepted) {
        const auto message = decoded<quorum::Accepted>(decoder_, frame.body);
        if (!message) return;
        note_vote(frame, message->name, message->ballot, message->journal, &Round::accepted);
    } else if (frame.kind == Kind::purge) {
        const auto message = decoded<quorum::Purge>(decoder_, frame.body);
        if (message) on_purge(frame, *message);
    }
}

bool BallotCheck::was_chosen(const std::string& register_name, const std::string& value) const {
    return chosen_.contains({quorum::plain_name(register_name), value});
}

std::optional<Duration> BallotCheck::lease_proposed(std::uint32_t host,
                                                    const std::string& lease_name,
                                                    std::uint64_t fence) const {
    const auto found = leases_.find({host, quorum::lease_name(lease_name), fence});
    if (found == leases_.end()) return std::nullopt;
    return found->second;
}

void BallotCheck::on_promise(const Told& frame, const quorum::Promise& message) {
    if (unannounced_.contains(frame.host)) add_voter({ids_[frame.host], message.journal});
    const auto number = voter(ids_[frame.host], message.journal);
    if (!number) return;
    Bound& bound = bounds_[{*number, message.name}];
    findings_.looked(voters_keep_promises);
    if (message.ballot < bound.promised || message.ballot.round <= bound.accepted.round) {
        violated(voters_keep_promises, frame,
                 message.name + ": promised " + ballot_text(message.ballot) + " after " +
                     ballot_text(std::max(bound.promised, bound.accepted)));
    }
    check_remembered(frame, message.name, bound, message.accepted);
    bound.promised = std::max(bound.promised, message.ballot);
    bound.said.insert(message.accepted);
}

void BallotCheck::on_accepted(const Told& frame, const quorum::Accepted& message) {
    const auto number = voter(ids_[frame.host], message.journal);
    if (!number) return;
    Bound& bound = bounds_[{*number, message.name}];
    Round& round = rounds_[{message.name, message.ballot}];
    findings_.looked(voters_keep_promises);
    const bool again = bound.said.contains(message.ballot);
    if (!again && message.ballot < bound.promised) {
        violated(voters_keep_promises, frame,
                 message.name + ": accepted " + ballot_text(message.ballot) +
                     " after it promised " + ballot_text(bound.promised));
    }
    bound.said.insert(message.ballot);
    const bool is_purged = again && message.ballot <= bound.purged;
    if (!is_purged) bound.accepted = std::max(bound.accepted, message.ballot);
    const Ballot next{round.next_round, message.ballot.node, message.ballot.boot};
    if (!again) bound.promised = std::max({bound.promised, message.ballot, next});
    round.said |= bit_of(*number);
    if (round.value && is_majority(round.said, round.epoch)) {
        chosen_.insert({message.name, *round.value});
    }
}

void BallotCheck::on_read_ok(const Told& frame, const quorum::ReadOk& message) {
    const auto number = voter(ids_[frame.host], message.journal);
    if (!number) return;
    Bound& bound = bounds_[{*number, message.name}];
    check_remembered(frame, message.name, bound, message.accepted);
    bound.said.insert(message.accepted);
}

// The voter may have dropped the names; what it reserved for the purger went with them.
void BallotCheck::on_purge(const Told& frame, const quorum::Purge& message) {
    const auto here =
        std::ranges::find(voters_.rbegin(), voters_.rend(), ids_[frame.host], &Voter::node);
    if (here == voters_.rend()) return;
    const auto number = static_cast<std::uint32_t>(voters_.rend() - here - 1);
    for (const auto& [name, round] : message.names) {
        const Ballot ballot{round, frame.peer, message.boot};
        const Ballot reserved{rounds_[{name, ballot}].next_round, frame.peer, message.boot};
        Bound& bound = bounds_[{number, name}];
        const bool promised_above = bound.promised > ballot && bound.promised != reserved;
        if (bound.accepted != ballot || promised_above) continue;
        bound.accepted = {};
        bound.purged = ballot;
        bound.promised = ballot;
    }
}

void BallotCheck::check_remembered(const Told& frame, const std::string& name, const Bound& bound,
                                   const Ballot& shown) {
    findings_.looked(votes_are_remembered);
    if (shown >= bound.accepted) return;
    violated(votes_are_remembered, frame,
             name + ": showed " + ballot_text(shown) + " after it accepted " +
                 ballot_text(bound.accepted));
}

// One frame for each voter: they say the same.
void BallotCheck::on_accept(const Told& frame, const quorum::Accept& message) {
    const auto& contents = message.state.snapshot.contents;
    if (const auto* lease = std::get_if<quorum::Lease>(&contents)) {
        leases_[{frame.host, message.name, lease->fence}] = frame.now;
    }
    names_[quorum::trace_name(message.name)] = message.name;
    Round& round = rounds_[{message.name, message.ballot}];
    round.next_round = message.next_round;
    round.epoch = message.epoch;
    if (const auto* value = std::get_if<Bytes>(&contents)) round.value = text_of(*value);
    if (message.name == quorum::electorate_name && round.value)
        on_electorate(bytes_of(*round.value));
    if (message.next_round > 0) {
        const Ballot next{message.next_round, message.ballot.node, message.ballot.boot};
        slots_[{message.name, next}] = message.ballot;
    }
    findings_.looked(rounds_have_a_majority);
    if (is_majority(round.promised, message.epoch)) return;
    const auto slot = slots_.find({message.name, message.ballot});
    const Round* before = slot == slots_.end() ? nullptr : &rounds_[{message.name, slot->second}];
    if (before != nullptr && is_majority(before->accepted, message.epoch)) return;
    violated(rounds_have_a_majority, frame,
             message.name + ": " + ballot_text(message.ballot) + " was promised by " +
                 std::to_string(std::popcount(round.promised)));
}

void BallotCheck::note_vote(const Told& frame, const std::string& name, const Ballot& ballot,
                            const JournalId& journal, std::uint64_t Round::*votes) {
    if (ballot.node != ids_[frame.host]) return;
    const auto number = voter(frame.peer, journal);
    if (number) rounds_[{name, ballot}].*votes |= bit_of(*number);
}

std::optional<std::uint32_t> BallotCheck::voter(const NodeId& node,
                                                const JournalId& journal) const {
    const auto found = std::ranges::find_if(
        voters_, [&](const Voter& each) { return each.node == node && each.journal == journal; });
    if (found == voters_.end()) return std::nullopt;
    return static_cast<std::uint32_t>(found - voters_.begin());
}

void BallotCheck::on_electorate(const Bytes& value) {
    Decoder decoder;
    const auto electorate = decoded<quorum::Electorate>(decoder, value);
    if (!electorate) return;
    std::size_t& size =
        proposed_sizes_.try_emplace(electorate->epoch(), limits::voters).first->second;
    size = std::min(size, electorate->size());
    for (const quorum::Seat& seat : electorate->seats()) {
        if (!seat.is_vacant()) add_voter(seat.voter);
    }
}

void BallotCheck::add_voter(const Voter& added) {
    if (voter(added.node, added.journal)) return;
    voters_.push_back(added);
    if (std::ranges::find(nodes_, added.node) == nodes_.end()) nodes_.push_back(added.node);
}

// One for all memories of a node.
std::uint64_t BallotCheck::bit_of(std::uint32_t voter) const {
    const auto place = std::ranges::find(nodes_, voters_[voter].node) - nodes_.begin();
    return 1ULL << static_cast<unsigned>(place % 64);
}

// Until a node has said which electorate was chosen, the smallest proposal counts.
bool BallotCheck::is_majority(std::uint64_t votes, std::uint64_t epoch) const {
    const auto& sizes = sizes_.contains(epoch) ? sizes_ : proposed_sizes_;
    const auto size = sizes.find(epoch);
    return size != sizes.end() && static_cast<std::size_t>(std::popcount(votes)) > size->second / 2;
}

void BallotCheck::violated(const char* invariant, const Told& frame, const std::string& what) {
    findings_.violated(invariant, {frame.now, frame.host, what});
}

}  // namespace starling::sim
