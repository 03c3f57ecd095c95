#include "node/core/frames.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"
#include "node/core/parts.hpp"
#include "node/links/messages.hpp"

#include <algorithm>
#include <array>
#include <vector>

namespace starling::node {
namespace {

using Parts = NodeCore::Parts;

// What a frame of type M leads to, once its body is decoded.
template <class M, FrameVerdict (*Handle)(Parts&, const Arrival&, const M&, Effects&)>
FrameVerdict decoded_by(Parts& parts, const Arrival& arrival, Reader& body, Effects& out) {
    M message;
    if (!M::decode(body, message) || !body.ok()) return FrameVerdict::malformed;
    return Handle(parts, arrival, message, out);
}

FrameVerdict verdict_of(gossip::Verdict verdict) {
    switch (verdict) {
        case gossip::Verdict::taken:
        case gossip::Verdict::nothing_new:
            return FrameVerdict::handled;
        case gossip::Verdict::foreign_mesh:
            return FrameVerdict::foreign_mesh;
        case gossip::Verdict::not_the_sender:
        case gossip::Verdict::bad_signature:
        case gossip::Verdict::superseded:
        case gossip::Verdict::refused:
            return FrameVerdict::refused;
    }
    return FrameVerdict::refused;
}

RejectReason reject_reason(gossip::Verdict verdict) {
    if (verdict == gossip::Verdict::foreign_mesh) return RejectReason::foreign_mesh;
    if (verdict == gossip::Verdict::superseded) return RejectReason::superseded;
    return RejectReason::refused;
}

FrameVerdict on_hello(Parts& parts, const Arrival& arrival, const gossip::Hello& hello,
                      Effects& out) {
    if (hello.claim.protocol_max < parts.level.current()) {
        parts.refuse_protocol(arrival.from, arrival.header, arrival.now, out);
        return FrameVerdict::refused;
    }
    const auto verdict = parts.gossip.on_hello(arrival.from, hello, arrival.now, out);
    const FrameVerdict answer = verdict_of(verdict);
    if (answer != FrameVerdict::handled) {
        if (answer == FrameVerdict::foreign_mesh) {
            out.trace(Event::mesh_foreign, arrival.from.prefix(), hello.mesh.prefix(),
                      parts.setup.genesis.mesh_id().prefix());
        }
        if (verdict == gossip::Verdict::superseded) {
            parts.rivals.notify(hello.claim, arrival.header.link, out);
        }
        out.send(arrival.from, Reject{reject_reason(verdict)});
        return answer;
    }
    if (!parts.links.introduce(arrival.from, hello.claim.boot, arrival.header.link)) {
        return FrameVerdict::old_link;
    }
    parts.follow_level(arrival.from, arrival.header, out);
    out.trace(Event::link_heard, arrival.from.prefix(), arrival.header.link.value,
              hello.claim.boot.value);
    parts.router.on_heard(arrival.from, arrival.header, arrival.now.boot_time);
    parts.links.answer(arrival.from, arrival.now, out);
    return answer;
}

FrameVerdict on_reject(Parts& parts, const Arrival& arrival, const Reject& reject, Effects& out) {
    if (reject.reason == RejectReason::hello) {
        if (parts.links.is_up(arrival.from)) parts.greet(arrival.from, out);
        return FrameVerdict::handled;
    }
    out.trace(Event::peer_refused, arrival.from.prefix(), static_cast<unsigned>(reject.reason), 0U);
    // The peer may not know the authority that signed this node's certificate.
    const gossip::Authority& authority = parts.gossip.authority();
    if (reject.reason == RejectReason::refused && authority.generation() > 0) {
        out.send(arrival.from, gossip::RevocationNews{authority.rotations()});
    }
    return FrameVerdict::handled;
}

FrameVerdict on_mark(Parts& parts, const Arrival& arrival, const Mark& mark, Effects& out) {
    parts.marks.on_mark(arrival.from, mark, arrival.now, out);
    return FrameVerdict::handled;
}

FrameVerdict on_recalled(Parts& parts, const Arrival& arrival, const Recalled& recalled,
                         Effects& out) {
    parts.on_recalled(arrival.from, recalled, arrival.now, out);
    return FrameVerdict::handled;
}

FrameVerdict on_backlog(Parts& parts, const Arrival& arrival, const BacklogNotice&, Effects& out) {
    parts.store.on_backlog(arrival.from, arrival.now, out);
    parts.blobs.downloads.on_backlog(arrival.from, arrival.now.boot_time);
    parts.auctions.long_results().on_backlog(arrival.from, arrival.now.boot_time);
    return FrameVerdict::handled;
}

template <class M,
          gossip::Verdict (gossip::Gossip::*Handle)(const NodeId&, const M&, Moment, Effects&)>
FrameVerdict to_gossip(Parts& parts, const Arrival& arrival, const M& message, Effects& out) {
    return verdict_of((parts.gossip.*Handle)(arrival.from, message, arrival.now, out));
}

// A flood brings every claim over many links: repetitions are not decoded again.
FrameVerdict open_cells(Parts& parts, const Arrival& arrival, Reader& body, Effects& out) {
    gossip::OpenCells cells;
    if (!gossip::OpenCells::decode(body, parts.gossip.commons(), cells)) {
        return FrameVerdict::malformed;
    }
    return verdict_of(parts.gossip.on_cells(arrival.from, cells, arrival.now, out));
}

FrameVerdict open_entries(Parts& parts, const Arrival& arrival, Reader& body, Effects& out) {
    gossip::OpenEntries entries;
    if (!gossip::OpenEntries::decode(body, parts.gossip.commons(), entries)) {
        return FrameVerdict::malformed;
    }
    return verdict_of(parts.gossip.on_table_entries(arrival.from, entries, arrival.now, out));
}

FrameVerdict to_router(Parts& parts, const Arrival& arrival, Reader& body, Effects& out) {
    const bool is_decoded =
        parts.router.on_frame(arrival.from, arrival.header.kind, body, arrival.now, out);
    return is_decoded ? FrameVerdict::handled : FrameVerdict::malformed;
}

FrameVerdict on_batches(Parts& parts, const Arrival& arrival, const crdt::Batches& message,
                        Effects& out) {
    const auto verdict = parts.store.on_batches(arrival.from, message,
                                                parts.relays_from(arrival.from), arrival.now, out);
    return verdict >= crdt::BatchVerdict::malformed ? FrameVerdict::refused : FrameVerdict::handled;
}

FrameVerdict on_want(Parts& parts, const Arrival& arrival, const crdt::Want& message,
                     Effects& out) {
    (void)parts.store.on_want(arrival.from, message, out);
    return FrameVerdict::handled;
}

FrameVerdict on_heads(Parts& parts, const Arrival& arrival, const crdt::Heads& message,
                      Effects& out) {
    const auto verdict = parts.store.on_heads(arrival.from, message, arrival.now, out);
    return verdict == crdt::HeadsVerdict::suspicious ? FrameVerdict::refused
                                                     : FrameVerdict::handled;
}

FrameVerdict on_copies(Parts& parts, const Arrival& arrival, const crdt::Copies& message,
                       Effects&) {
    const auto verdict = parts.store.on_copies(arrival.from, message);
    return verdict == crdt::CopiesVerdict::not_mine ? FrameVerdict::refused : FrameVerdict::handled;
}

FrameVerdict on_log_gone(Parts& parts, const Arrival& arrival, const crdt::LogGone& message,
                         Effects& out) {
    parts.store.on_log_gone(arrival.from, message, arrival.now, out);
    return FrameVerdict::handled;
}

FrameVerdict on_snapshot_wanted(Parts& parts, const Arrival& arrival,
                                const crdt::SnapshotWanted& message, Effects& out) {
    parts.store.on_snapshot_wanted(arrival.from, message, arrival.now, out);
    return FrameVerdict::handled;
}

FrameVerdict on_snapshot(Parts& parts, const Arrival& arrival, const crdt::Snapshot& message,
                         Effects& out) {
    const bool is_taken =
        parts.store.on_snapshot(arrival.from, message, parts.relays, arrival.now, out);
    return is_taken ? FrameVerdict::handled : FrameVerdict::refused;
}

template <class M,
          quorum::Verdict (quorum::Quorum::*Handle)(const NodeId&, const M&, Moment, Effects&)>
FrameVerdict to_quorum(Parts& parts, const Arrival& arrival, const M& message, Effects& out) {
    const auto verdict = (parts.quorum.*Handle)(arrival.from, message, arrival.now, out);
    switch (verdict) {
        case quorum::Verdict::handled:
        case quorum::Verdict::repeated:
        case quorum::Verdict::stale:
            return FrameVerdict::handled;
        case quorum::Verdict::unknown_voter:
        case quorum::Verdict::impossible:
        case quorum::Verdict::not_a_voter:
        case quorum::Verdict::overloaded:
            return FrameVerdict::refused;
    }
    return FrameVerdict::refused;
}

// What a conversation about a task has outlived is no fault: late answers are its daily bread.
template <class M>
FrameVerdict to_auctions(Parts& parts, const Arrival& arrival, const M& message, Effects& out) {
    const auto verdict = parts.auctions.on(arrival.from, &message, arrival.now, out);
    if (verdict == auction::Verdict::malformed) return FrameVerdict::malformed;
    return verdict == auction::Verdict::crowded ? FrameVerdict::refused : FrameVerdict::handled;
}

void add_missing_blobs(const Parts& parts, ByteView bytes, std::vector<BlobRef>& missing) {
    for (const BlobRef& blob : blob_refs_in(bytes)) {
        if (!parts.blobs.store.has(blob)) missing.push_back(blob);
    }
}

void add_missing_of_head(const Parts& parts, const auction::HeadPtr& head,
                         std::vector<BlobRef>& missing) {
    if (head == nullptr) return;
    add_missing_blobs(parts, head->saved, missing);
    for (const auction::Wait& wait : head->waits) add_missing_blobs(parts, wait.outcome, missing);
}

// A voter confirms a step only when it has the value.
FrameVerdict on_log_write(Parts& parts, const Arrival& arrival, const auction::LogWrite& message,
                          Effects& out) {
    std::vector<BlobRef> missing;
    add_missing_blobs(parts, message.segment, missing);
    add_missing_of_head(parts, message.head, missing);
    if (missing.empty()) return to_auctions(parts, arrival, message, out);
    auto handle = [&parts, from = arrival.from, message](bool has_all, const Turn& turn) {
        if (!has_all) {
            return parts.auctions.custodian().answer_write(from, message,
                                                           auction::LogVerdict::lacking, turn.out);
        }
        parts.auctions.on(from, &message, turn.now, turn.out);
    };
    parts.blobs.hold_frame({arrival.from, Kind::log_write, message.task},
                           {std::move(missing), std::move(handle), arrival.now.boot_time});
    return FrameVerdict::handled;
}

// A value that nobody has any more must not keep a new voter from voting.
FrameVerdict on_log_given(Parts& parts, const Arrival& arrival, const auction::LogGiven& message,
                          Effects& out) {
    std::vector<BlobRef> missing;
    for (const Bytes& segment : message.segments) {
        if (message.wanted.stores) add_missing_blobs(parts, segment, missing);
    }
    if (missing.empty()) return to_auctions(parts, arrival, message, out);
    auto handle = [&parts, from = arrival.from, message](bool /*has_all*/, const Turn& turn) {
        parts.auctions.on(from, &message, turn.now, turn.out);
    };
    parts.blobs.hold_frame({arrival.from, Kind::log_given, message.wanted.task},
                           {std::move(missing), std::move(handle), arrival.now.boot_time});
    return FrameVerdict::handled;
}

// A replica takes a new offer only with its payload. It takes a task that was acknowledged before
// even if nobody has the payload now, so that the task can still end.
FrameVerdict on_task_record(Parts& parts, const Arrival& arrival,
                            const auction::RecordTask& message, Effects& out) {
    std::vector<BlobRef> missing;
    const auction::Record& record = message.record;
    add_missing_blobs(parts, record.spec.payload, missing);
    if (missing.empty()) return to_auctions(parts, arrival, message, out);
    const bool is_offer = message.epoch == record.first_epoch() && record.home.life == 0 &&
                          record.home.generation == 1 && arrival.from == record.announcer;
    auto handle = [&parts, from = arrival.from, message, is_offer](bool has_all, const Turn& turn) {
        if (has_all || !is_offer) parts.auctions.on(from, &message, turn.now, turn.out);
    };
    parts.blobs.hold_frame({arrival.from, Kind::record, record.id},
                           {std::move(missing), std::move(handle), arrival.now.boot_time});
    return FrameVerdict::handled;
}

// A new voter has copied a task only when it has the payload too.
FrameVerdict on_task_copies(Parts& parts, const Arrival& arrival,
                            const auction::TasksGiven& message, Effects& out) {
    std::vector<BlobRef> missing;
    for (const auction::TaskCopy& copy : message.tasks) {
        add_missing_blobs(parts, copy.record.spec.payload, missing);
        add_missing_of_head(parts, copy.head, missing);
    }
    if (missing.empty()) return to_auctions(parts, arrival, message, out);
    auto handle = [&parts, from = arrival.from, message](bool /*has_all*/, const Turn& turn) {
        parts.auctions.on(from, &message, turn.now, turn.out);
    };
    parts.blobs.hold_frame({arrival.from, Kind::tasks_given, message.tasks.front().record.id},
                           {std::move(missing), std::move(handle), arrival.now.boot_time});
    return FrameVerdict::handled;
}

template <class M>
FrameVerdict to_blobs(Parts& parts, const Arrival& arrival, const M& message, Effects& out) {
    Blobs& blobs = parts.blobs;
    if constexpr (std::same_as<M, BlobWanted>) {
        blobs.store.on_wanted(arrival.from, message, out);
    } else if constexpr (std::same_as<M, BlobPiece>) {
        blobs.downloads.on_piece(arrival.from, message, parts.turn(arrival.now, out));
    } else if constexpr (std::same_as<M, BlobKeep>) {
        blobs.writes.on_keep(arrival.from, message, parts.turn(arrival.now, out));
    } else {
        blobs.writes.on_kept(arrival.from, message, arrival.now.boot_time);
    }
    return FrameVerdict::handled;
}

template <class M, FrameVerdict (*Handle)(Parts&, const Arrival&, const M&, Effects&)>
constexpr FrameRow row(std::string_view name, std::size_t body_bytes = limits::body_bytes) {
    return {M::kind, name, body_bytes, decoded_by<M, Handle>};
}

constexpr FrameRow concerning(WakeOn cores, FrameRow row) {
    row.concerns = cores;
    return row;
}

template <class M, auto Handle>
constexpr FrameRow store_row(std::string_view name, std::size_t body_bytes = limits::body_bytes) {
    return concerning(WakeOn::store, row<M, Handle>(name, body_bytes));
}

template <class M, auto Handle>
constexpr FrameRow gossip_row(std::string_view name, std::size_t body_bytes) {
    return row<M, to_gossip<M, Handle>>(name, body_bytes);
}

template <class M, auto Handle>
constexpr FrameRow quorum_row(std::string_view name) {
    return concerning(WakeOn::quorum, row<M, to_quorum<M, Handle>>(name));
}

template <class M, auto Handle = to_auctions<M>>
constexpr FrameRow auction_row(std::string_view name) {
    return concerning(WakeOn::auctions, row<M, Handle>(name));
}

using gossip::Gossip;
using quorum::Quorum;

constexpr std::size_t small_body = 4096;

constexpr auto core_rows = std::to_array<FrameRow>({
    row<gossip::Hello, on_hello>("hello", small_body),
    row<Reject, on_reject>("reject", small_body),
    concerning(WakeOn::own_input, row<Mark, on_mark>("mark", small_body)),
    row<Recalled, on_recalled>("recalled", small_body),
    row<BacklogNotice, on_backlog>("backlog", small_body),
    row<BlobWanted, to_blobs<BlobWanted>>("blob_wanted", small_body),
    row<BlobPiece, to_blobs<BlobPiece>>("blob_piece"),
    row<BlobKeep, to_blobs<BlobKeep>>("blob_keep", small_body),
    row<BlobKept, to_blobs<BlobKept>>("blob_kept", small_body),
    gossip_row<gossip::Ping, &Gossip::on_ping>("ping", small_body),
    gossip_row<gossip::Pong, &Gossip::on_pong>("pong", small_body),
    {Kind::cells, "cells", limits::body_bytes, open_cells},
    gossip_row<gossip::TableDigest, &Gossip::on_table_digest>("table_digest", small_body),
    {Kind::table_entries, "table_entries", limits::body_bytes, open_entries},
    {Kind::hop_news, "hop_news", limits::body_bytes, to_router},
    {Kind::routed_membership, "routed_membership", limits::body_bytes, to_router},
    {Kind::routed_votes, "routed_votes", limits::body_bytes, to_router},
    {Kind::routed_ordinary, "routed_ordinary", limits::body_bytes, to_router},
    {Kind::routed_bulk, "routed_bulk", limits::body_bytes, to_router},
    store_row<crdt::Batches, on_batches>("batches"),
    store_row<crdt::Want, on_want>("want"),
    store_row<crdt::Heads, on_heads>("heads"),
    store_row<crdt::Copies, on_copies>("copies", small_body),
    store_row<crdt::LogGone, on_log_gone>("log_gone", small_body),
    store_row<crdt::SnapshotWanted, on_snapshot_wanted>("snapshot_wanted", small_body),
    store_row<crdt::Snapshot, on_snapshot>("snapshot"),
    quorum_row<quorum::Purge, &Quorum::on_purge>("purge"),
    quorum_row<quorum::Prepare, &Quorum::on_prepare>("prepare"),
    quorum_row<quorum::Promise, &Quorum::on_promise>("promise"),
    quorum_row<quorum::Accept, &Quorum::on_accept>("accept"),
    quorum_row<quorum::Accepted, &Quorum::on_accepted>("accepted"),
    quorum_row<quorum::Conflict, &Quorum::on_conflict>("conflict"),
    quorum_row<quorum::Read, &Quorum::on_read>("read"),
    quorum_row<quorum::ReadOk, &Quorum::on_read_ok>("read_ok"),
    quorum_row<quorum::DecisionOpened, &Quorum::on_decision_opened>("decision_opened"),
    quorum_row<quorum::LeaseWanted, &Quorum::on_lease_wanted>("lease_wanted"),
    quorum_row<quorum::LeaseQueue, &Quorum::on_lease_queue>("lease_queue"),
    quorum_row<quorum::Seats, &Quorum::on_seats>("seats"),
    quorum_row<quorum::ElectorateNews, &Quorum::on_electorate>("electorate"),
    quorum_row<quorum::Compare, &Quorum::on_compare>("compare"),
    quorum_row<quorum::Compared, &Quorum::on_compared>("compared"),
    quorum_row<quorum::NamesAsked, &Quorum::on_names_asked>("names_asked"),
    quorum_row<quorum::NamesTold, &Quorum::on_names_told>("names_told"),
    quorum_row<quorum::EditAsked, &Quorum::on_edit_asked>("edit_asked"),
    quorum_row<quorum::EditEnded, &Quorum::on_edit_ended>("edit_ended"),
    auction_row<auction::Cfp>("cfp"),
    auction_row<auction::Propose>("propose"),
    auction_row<auction::Refuse>("refuse"),
    auction_row<auction::AcceptProposal>("accept_proposal"),
    auction_row<auction::RejectProposal>("reject_proposal"),
    auction_row<auction::Agree>("agree"),
    auction_row<auction::Inform>("inform"),
    auction_row<auction::Failure>("failure"),
    auction_row<auction::Cancel>("cancel"),
    auction_row<auction::RecordTask, on_task_record>("record"),
    auction_row<auction::Recorded>("recorded"),
    auction_row<auction::Grant>("grant"),
    auction_row<auction::Granted>("granted"),
    auction_row<auction::StoreResult>("store_result"),
    auction_row<auction::StoredResult>("stored_result"),
    auction_row<auction::PieceWanted>("piece_wanted"),
    auction_row<auction::Piece>("piece"),
    auction_row<auction::Renew>("renew"),
    auction_row<auction::Query>("query"),
    auction_row<auction::QueryAnswer>("query_answer"),
    auction_row<auction::DigestNews>("digest"),
    auction_row<auction::Renewed>("renewed"),
    auction_row<auction::Informed>("informed"),
    auction_row<auction::TasksWaiting>("tasks_waiting"),
    auction_row<auction::QuoteWanted>("quote_wanted"),
    auction_row<auction::Quotes>("quotes"),
    auction_row<auction::TasksWanted>("tasks_wanted"),
    auction_row<auction::TasksGiven, on_task_copies>("tasks_given"),
    auction_row<auction::TasksEnded>("tasks_ended"),
    auction_row<auction::EndsConfirmed>("ends_confirmed"),
    auction_row<auction::Progress>("progress"),
    auction_row<auction::LogWrite, on_log_write>("log_write"),
    auction_row<auction::LogWritten>("log_written"),
    auction_row<auction::LogWanted>("log_wanted"),
    auction_row<auction::LogGiven, on_log_given>("log_given"),
});

// The rows of the cores and of the services. An index by kind finds each in one step.
struct FrameTable {
    struct Entry {
        const FrameRow* row = nullptr;
        std::size_t service = 0;
        const ServedFrame* served = nullptr;  // null if a core handles the frame
    };

    FrameTable();

    std::vector<FrameRow> rows{core_rows.begin(), core_rows.end()};
    std::array<Entry, 256> by_kind{};
};

const FrameTable& frame_table() {
    static const FrameTable table;
    return table;
}

FrameVerdict to_service(Parts& parts, const Arrival& arrival, Reader& body, Effects& out) {
    const auto& entry = frame_table().by_kind[static_cast<std::uint8_t>(arrival.header.kind)];
    if (STARLING_MUTANT(535, true, false)) parts.wakeups.wake_service(entry.service);
    const bool is_decoded = entry.served->deliver(parts.services[entry.service], arrival.from, body,
                                                  parts.turn(arrival.now, out));
    return is_decoded ? FrameVerdict::handled : FrameVerdict::malformed;
}

FrameTable::FrameTable() {
    const auto types = Services::types();
    for (std::size_t service = 0; service < types.size(); ++service) {
        for (const ServedFrame& frame : types[service]->frames) {
            rows.push_back({frame.kind, frame.name, frame.body_bytes, to_service, WakeOn::cores});
            by_kind[static_cast<std::uint8_t>(frame.kind)] = {nullptr, service, &frame};
        }
    }
    std::ranges::sort(rows, {}, &FrameRow::kind);
    for (const FrameRow& row : rows) {
        Entry& entry = by_kind[static_cast<std::uint8_t>(row.kind)];
        STARLING_ASSERT(entry.row == nullptr);  // no two frames have the same kind
        entry.row = &row;
    }
}

}  // namespace

std::span<const FrameRow> frame_rows() {
    return frame_table().rows;
}

const FrameRow* row_of(Kind kind) {
    return frame_table().by_kind[static_cast<std::uint8_t>(kind)].row;
}

}  // namespace starling::node
