#include "node/services/members/member_service.hpp"

#include "base/limits.hpp"
#include "base/via_address.hpp"
#include "node/kit/api_endpoint.hpp"
#include "node/kit/departures.hpp"
#include "node/kit/voting.hpp"
#include "node/routes/router.hpp"
#include <starling/version.hpp>

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

MemberState shown_state(gossip::MemberState state) {
    switch (state) {
        case gossip::MemberState::alive:
            return MemberState::alive;
        case gossip::MemberState::suspect:
            return MemberState::suspect;
        case gossip::MemberState::introduced:
            return MemberState::absent;
        case gossip::MemberState::dead:
            return MemberState::dead;
        case gossip::MemberState::left:
            return MemberState::left;
    }
    return MemberState::dead;
}

MemberMode shown_mode(gossip::Mode mode) {
    switch (mode) {
        case gossip::Mode::up:
            return MemberMode::up;
        case gossip::Mode::away:
            return MemberMode::away;
        case gossip::Mode::draining:
        case gossip::Mode::left:
            return MemberMode::draining;
    }
    return MemberMode::up;
}

Error certificate_refused(gossip::Verdict verdict) {
    const bool foreign = verdict == gossip::Verdict::foreign_mesh;
    return {ErrorCode::invalid, "certificate_refused",
            foreign ? "the certificate belongs to another mesh"
                    : "the certificate is not signed by this mesh's current key, or has expired",
            "sign the joining node's token with this mesh's root key: starling mesh admit",
            Changed::no};
}

Error removed_for_ever(const NodeId& node) {
    return {ErrorCode::invalid, "node_removed", "node " + node.brief() + " was removed for ever",
            "create a new identity in an empty data directory", Changed::no};
}

// No member would accept a newcomer's certificate from this node.
Error no_longer_member() {
    return {ErrorCode::failed, "node_closed", "this node is no longer a member of its mesh",
            "connect to another node", Changed::no};
}

Error certificate_malformed() {
    return {ErrorCode::invalid, "certificate_malformed", "the certificate is not valid",
            "create one with starling mesh admit", Changed::no};
}

Error not_ready(const NodeFacts& facts, const gossip::Gossip& gossip,
                const quorum::Registers& registers) {
    if (registers.needs_recovery()) {
        return {ErrorCode::overloaded, "not_ready",
                "the mesh has no quorum, because too many voters lost or restored their disks",
                "run starling mesh recover, unless this node is already recovering the mesh",
                Changed::no};
    }
    if (facts.lacks_only_vote) {
        return {ErrorCode::overloaded, "not_ready",
                "this voter has just started, and does not vote until its peers have responded",
                "wait again; it takes at most 6 s", Changed::no};
    }
    if (gossip.is_unreached()) {
        return {ErrorCode::overloaded, "not_ready",
                "this node can connect to other nodes, but none of them can connect to it",
                "starling status shows where they dial it: starling node --advertise names another "
                "address, --via names a relay, or a port must be published or a firewall opened",
                Changed::no};
    }
    return {ErrorCode::overloaded, "not_ready",
            gossip.is_alone() ? "this node has not connected to its mesh yet"
                              : "this node does not have the state of its mesh yet",
            "wait again; starling status shows its links and members", Changed::no};
}

void count_state(Status& answer, MemberState state) {
    switch (state) {
        case MemberState::alive:
            ++answer.alive;
            return;
        case MemberState::suspect:
            ++answer.suspect;
            return;
        case MemberState::dead:
            ++answer.dead;
            return;
        case MemberState::left:
            ++answer.left;
            return;
        case MemberState::absent:
            ++answer.absent;
            return;
    }
}

std::string name_or_short_id(const gossip::MemberView& member) {
    return member.claim && !member.claim->name.empty() ? member.claim->name : member.id.brief();
}

}  // namespace

Status MemberService::status(const NodeFacts& facts, const Turn& turn) const {
    Status answer;
    for (const gossip::MemberView& view : gossip_.members()) {
        count_state(answer, shown_state(view.state));
        if (is_fit_to_vote(view) && !is_voter(view.id)) ++answer.spares;
        if (view.is_stalled()) answer.stalled_members.push_back(name_or_short_id(view));
        if (view.id != gossip_.id()) continue;
        answer.mode = shown_mode(view.mode());
        answer.addresses = *view.addresses;
    }
    answer.id = gossip_.id().hex();
    answer.name = facts.name;
    answer.version = STARLING_VERSION_TEXT;
    answer.mesh = genesis_.mesh_id().hex();
    answer.mesh_name = genesis_.name;
    answer.boot = facts.boot.value;
    answer.ready = facts.ready;
    answer.voter = is_voter(gossip_.id());
    const quorum::Electorate& electorate = registers_.electorate();
    answer.vacant_seats =
        static_cast<std::uint32_t>(electorate.size() - electorate.seated().size());
    answer.voters = static_cast<std::uint32_t>(electorate.size());
    for (const NodeId& node : electorate.nodes()) {
        // Just after a first start, requests also wait for voters that this node has not met.
        const bool is_met = gossip_.state(node) != gossip::MemberState::introduced;
        // The detector presumes that a voter which this node does not observe responds, and a
        // minority cannot declare it dead. A map shows whether any path leads there.
        const bool has_path = !gossip_.paths().has_map || gossip_.hears(node) ||
                              gossip_.paths().find(node) != nullptr;
        if (is_met && has_path && registers_.is_complete(node, turn.now.boot_time)) {
            ++answer.voters_available;
            continue;
        }
        const auto member = gossip_.member(node);
        answer.voters_awaited.push_back(member ? name_or_short_id(*member) : node.brief());
    }
    answer.voters_needed = static_cast<std::uint32_t>(electorate.majority());
    answer.failures_tolerated =
        answer.voters_available - std::min(answer.voters_available, answer.voters_needed);
    answer.needs_recovery = registers_.needs_recovery();
    answer.recovered_ms = electorate.recovery().wall_ms;
    answer.removed = static_cast<std::uint32_t>(gossip_.revocations().removals().size());
    answer.removed_voters = static_cast<std::uint32_t>(removed_voters(gossip_, electorate));
    answer.rotations = static_cast<std::uint32_t>(gossip_.authority().generation());
    answer.links = static_cast<std::uint32_t>(std::ranges::count_if(
        turn.links, [this](const NodeId& peer) { return router_.has_link(peer); }));
    answer.routed_links = static_cast<std::uint32_t>(router_.routed_links());
    answer.has_map = router_.has_map();
    answer.unreached = gossip_.is_unreached();
    answer.converged = gossip_.converged();
    answer.as_of = facts.as_of;
    answer.oldest_batch = facts.health.oldest_batch;
    answer.last_turn = facts.health.last_turn;
    answer.free_bytes = facts.health.free_bytes;
    answer.history_bytes = facts.history_bytes;
    answer.history_limit = facts.history_limit;
    return answer;
}

void MemberService::on(CallId call, const MembersAsk& ask, const Turn& turn) {
    const std::size_t max = std::clamp<std::size_t>(ask.max, 1, limits::page_items);
    MemberPage page;
    page.last = ask.after;
    std::size_t bytes = 0;
    std::optional<NodeId> after;
    if (!ask.after.empty()) after = NodeId::from_hex(ask.after).value_or(NodeId{});
    // One more than goes into the page tells whether there are more.
    for (const NodeId& id : gossip_.ids_after(after, max + 1)) {
        Member record = member_of(*gossip_.member(id), turn);
        bytes += 128 + record.name.size() + 80 * (record.via.size() + record.hops.size());
        for (const std::string& address : record.addresses) bytes += address.size() + 4;
        if (page.members.size() >= max || bytes > limits::page_bytes) {
            page.more = true;
            break;
        }
        page.last = record.id;
        page.members.push_back(std::move(record));
    }
    turn.out.answer(call, Ok{std::move(page)});
}

void MemberService::on(CallId call, const MemberEventsAsk&, const Turn& turn) {
    streams_.insert(call);
    for (const gossip::MemberView& view : gossip_.members()) {
        turn.out.stream(call, Ok{MemberEvent{Phase::current, member_of(view, turn), {}, {}}});
    }
    turn.out.stream(call, Ok{MemberEvent{Phase::caught_up, {}, {}, {}}});
}

void MemberService::on(CallId call, const LeaveAsk&, const Turn& turn) {
    leaving_.insert(call);
    gossip_.leave(turn.now, turn.out);
}

void MemberService::drain(CallId call, const Turn& turn) {
    draining_.insert(call);
    const bool stays = gossip_.departure(turn.now.boot_time) == gossip::Departure::staying;
    if (!std::exchange(is_draining_, true) && stays) {
        gossip_.set_mode(gossip::Mode::draining, turn.now, turn.out);
    }
}

void MemberService::tell_drained(bool is_busy, const Turn& turn) {
    if (is_busy) return;
    for (const CallId call : std::exchange(draining_, {})) turn.out.answer(call, Ok{Done{}});
}

void MemberService::on(CallId call, const AdmitAsk& ask, const Turn& turn) {
    if (gossip_.is_removed(gossip_.id())) return turn.out.answer(call, Failed{no_longer_member()});
    Decoder decoder;
    auto certificate = decoded<gossip::Certificate>(decoder, ask.certificate);
    if (!certificate) {
        turn.out.answer(call, Failed{certificate_malformed()});
        return;
    }
    const NodeId node = certificate->node;
    if (gossip_.revocations().removals().contains(node)) {
        return turn.out.answer(call, Failed{removed_for_ever(node)});
    }
    const auto verdict =
        gossip_.admit({std::move(*certificate), ask.addresses}, turn.now, turn.out);
    if (verdict != gossip::Verdict::taken && verdict != gossip::Verdict::nothing_new) {
        turn.out.answer(call, Failed{certificate_refused(verdict)});
        return;
    }
    turn.out.answer(call, Ok{AdmitAnswer{node, verdict == gossip::Verdict::nothing_new}});
}

void MemberService::on_certified(const NodeId& node, const Turn& turn) {
    if (streams_.empty() || gossip_.state(node) != gossip::MemberState::introduced) return;
    const Member record = member_of(*gossip_.member(node), turn);
    tell({Phase::change, record, {}, {}}, turn);
}

void MemberService::describe_mesh(CallId call, const MeshAsk& ask, std::uint8_t level,
                                  const Turn& turn) {
    const auto members = gossip_.members();
    MeshAnswer answer{encoded(genesis_), {}, encoded(gossip_.authority().rotations()), level};
    for (const bool voters : {true, false}) {
        for (const gossip::MemberView& view : members) {
            if (answer.contacts.size() >= ask.contacts) break;
            if (is_voter(view.id) != voters || view.addresses->empty()) continue;
            if (relay_in(view.addresses->front())) continue;  // a mesh file has only HOST:PORT
            const bool living =
                view.state != gossip::MemberState::dead && view.state != gossip::MemberState::left;
            if (living) answer.contacts.push_back({encoded(*view.certificate), *view.addresses});
        }
    }
    turn.out.answer(call, Ok{std::move(answer)});
}

void MemberService::on_call_ended(CallId call) {
    streams_.erase(call);
    leaving_.erase(call);
    draining_.erase(call);
    waiting_.erase(call);
}

void MemberService::tell_ready(const NodeFacts& facts, const Turn& turn) {
    for (auto wait = waiting_.begin(); wait != waiting_.end();) {
        const auto [call, until] = *wait;
        if (!facts.ready && turn.now.boot_time < until) {
            ++wait;
            continue;
        }
        if (facts.ready)
            turn.out.answer(call, Ok{status(facts, turn)});
        else
            turn.out.answer(call, Failed{not_ready(facts, gossip_, registers_)});
        wait = waiting_.erase(wait);
    }
}

std::optional<BootTime> MemberService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [call, until] : waiting_) next = earlier(next, until);
    return next;
}

void MemberService::on_changes(std::span<const gossip::MemberChange> changes, const Turn& turn) {
    if (streams_.empty()) return;  // nobody listens
    for (const gossip::MemberChange& change : changes) {
        auto view = gossip_.member(change.node);
        const auto former = gossip_.revocations().former().find(change.node);
        if (former != gossip_.revocations().former().end()) view = former->second;
        if (!view) continue;
        MemberEvent news{Phase::change, member_of(*view, turn), {}, {}};
        news.member.state = shown_state(change.to);
        if (change.from != gossip::MemberState::introduced) news.before = shown_state(change.from);
        if (change.to == gossip::MemberState::dead) news.cause = name_of(change.cause);
        if (change.is_removed) news.cause = "removed";
        tell(news, turn);
    }
}

void MemberService::tell(const MemberEvent& event, const Turn& turn) const {
    for (const CallId call : streams_) turn.out.stream(call, Ok{event});
}

void MemberService::on_tick(const Turn& turn) {
    if (leaving_.empty()) return;
    if (gossip_.departure(turn.now.boot_time) != gossip::Departure::done) return;
    for (const CallId call : leaving_) turn.out.answer(call, Ok{Done{}});
    leaving_.clear();
}

bool MemberService::is_voter(const NodeId& node) const {
    return registers_.electorate().seat_of(node) != nullptr;
}

Member MemberService::member_of(const gossip::MemberView& view, const Turn& turn) const {
    Member record;
    record.id = view.id.hex();
    record.self = view.id == gossip_.id();
    record.name = view.claim ? view.claim->name : std::string{};
    record.state = shown_state(view.state);
    record.mode = shown_mode(view.mode());
    record.addresses = *view.addresses;
    read_api_endpoint(view, record);
    record.boot = view.boot().value;
    record.incarnation = view.incarnation().value;
    record.accusers = static_cast<std::uint32_t>(view.accusers.size());
    record.voter = is_voter(view.id);
    if (view.heard) record.last_heard = turn.now.boot_time - *view.heard;
    record.linked = router_.has_link(view.id);
    for (const NodeId& forwarder : router_.via(view.id)) record.via.push_back(forwarder.hex());
    record.hops = router_.hops_of(view.id);
    const bool is_reached = record.linked || gossip_.paths().find(view.id) != nullptr;
    const auto round_trip = is_reached ? gossip_.round_trip_to(view.id) : std::nullopt;
    if (round_trip) {
        record.round_trip_us =
            static_cast<std::uint64_t>(*round_trip / std::chrono::microseconds(1));
    }
    const quorum::Seat* seat = registers_.electorate().seat_of(view.id);
    record.vacant = seat != nullptr && seat->is_vacant();
    if (view.is_ephemeral()) record.ephemeral = view.claim->ephemeral;
    record.spare = seat == nullptr && is_fit_to_vote(view);
    return record;
}

}  // namespace starling::node
