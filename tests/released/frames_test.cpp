// Frames that the released version sent still say the same to this one.
#include "node/core/frames.hpp"

#include "auction/bidding/demand.hpp"
#include "auction/messages/log_messages.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/quote_messages.hpp"
#include "auction/messages/seat_messages.hpp"
#include "crdt/messages.hpp"
#include "crdt/snapshot.hpp"
#include "features/causes/service/step_frames.hpp"
#include "features/consults/service/consult_frames.hpp"
#include "features/derived/service/feature_frames.hpp"
#include "features/listings/service/task_search.hpp"
#include "features/output/service/output.hpp"
#include "features/overview/service/overview_frames.hpp"
#include "gossip/messages.hpp"
#include "node/blobs/blob_frames.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/links/envelope.hpp"
#include "node/links/messages.hpp"
#include "node/routes/route_frames.hpp"
#include "node/services/events/event_exchange.hpp"
#include "node/services/gates/permit_frames.hpp"
#include "node/services/groups/delivery/consumer_liveness.hpp"
#include "node/services/groups/delivery/group_logs.hpp"
#include "node/services/limits/limit_frames.hpp"
#include "node/services/members/agent_service.hpp"
#include "node/services/members/doctor_service.hpp"
#include "node/services/members/upgrade_service.hpp"
#include "node/services/recovery/recovery_frames.hpp"
#include "node/services/state/turn_frames.hpp"
#include "node/services/state/volatile_rows.hpp"
#include "quorum/homes.hpp"
#include "quorum/lease_queues.hpp"
#include "quorum/messages.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>
#include <set>
#include <string>
#include <vector>

namespace starling::node::released_test {
namespace {

struct Sent {
    std::string name;  // of its kind
    Bytes frame;
};

// Lines of frames.txt: the name of a kind and a whole frame in hexadecimal.
std::vector<Sent> sent_frames() {
    const char* root = std::getenv("STARLING_SOURCE_DIR");
    std::ifstream file(std::string(root == nullptr ? "." : root) + "/tests/released/frames.txt");
    std::vector<Sent> all;
    std::string name;
    std::string digits;
    while (file >> name >> digits) all.push_back({name, from_hex(digits).value_or(Bytes{})});
    REQUIRE_FALSE(all.empty());
    return all;
}

struct Message {
    Kind kind{};
    Bytes (*encoded_again)(ByteView body) = nullptr;  // empty: it does not decode
};

template <class M>
constexpr Message message() {
    return {M::kind, [](ByteView body) {
                Decoder decoder;
                const auto read = decoded<M>(decoder, body);
                return read ? encoded(*read) : Bytes{};
            }};
}

template <class... M>
constexpr auto messages() {
    return std::to_array<Message>({message<M>()...});
}

template <Lane Of>
struct Routed : routes::Packet {
    static constexpr Kind kind = routes::routed_kind(Of);

    void encode(Writer& out) const { static_cast<const routes::Packet&>(*this).encode(out); }
};

constexpr auto known = messages<
    routes::HopNews, Routed<Lane::membership>, Routed<Lane::votes>, Routed<Lane::ordinary>,
    Routed<Lane::bulk>, SalvageWanted, SalvageGiven, LimitInquiry, LimitReport, LimitIds,
    LimitBequest, LimitInherited, StepsWanted, StepsGiven, StepsCopied, LimitSliceStored,
    gossip::Hello, Reject, Mark, Recalled, gossip::Ping, gossip::Pong, gossip::Cells,
    gossip::TableDigest, gossip::TableEntries, gossip::RevocationNews, gossip::RemovalNotice,
    crdt::Batches, crdt::Want, crdt::Heads, crdt::Copies, quorum::Purge, quorum::Prepare,
    quorum::Promise, quorum::Accept, quorum::Accepted, quorum::Conflict, quorum::Read,
    quorum::ReadOk, quorum::DecisionOpened, quorum::Seats, quorum::ElectorateNews, quorum::Compare,
    quorum::Compared, auction::TasksWanted, auction::TasksGiven, auction::TasksEnded,
    auction::EndsConfirmed, auction::Cfp, auction::Propose, auction::Refuse,
    auction::AcceptProposal, auction::RejectProposal, auction::Agree, auction::Inform,
    auction::Failure, auction::Cancel, auction::RecordTask, auction::Recorded, auction::Grant,
    auction::Granted, auction::StoreResult, auction::StoredResult, auction::Renew, auction::Query,
    auction::QueryAnswer, auction::DigestNews, auction::Renewed, auction::Informed,
    auction::Progress, AgentsAsked, AgentsTold, Checkup, ActivityWanted, ActivityReport, FeedPulse,
    HandlerSought, HandlerFound, ConsultOpened, ConsultPolled, ConsultReplied, ConsultClosed,
    auction::PieceWanted, auction::Piece, auction::QuoteWanted, auction::Quotes,
    auction::TasksWaiting, TasksSought, TasksFound, quorum::EditAsked, quorum::EditEnded,
    quorum::NamesAsked, quorum::NamesTold, crdt::LogGone, crdt::SnapshotWanted, crdt::Snapshot,
    EventsWanted, EventsGiven, ConsumersCutOff, GroupLogWanted, GroupLogGiven, FeatureWanted,
    FeatureTold, FeatureClock, VoterTime, BlobWanted, BlobPiece, BlobKeep, BlobKept, PermitsWanted,
    PermitsGiven, auction::LogWrite, auction::LogWritten, auction::LogWanted, auction::LogGiven,
    LevelCheck, quorum::LeaseWanted, quorum::LeaseQueue, VolatileRows, VolatileAck, OutputWanted,
    OutputGiven, BacklogNotice, TurnWanted, TurnTold>();

TEST_CASE("every kind of frame has a frame that was sent", "[released]") {
    std::set<std::string> names;
    for (const Sent& each : sent_frames()) names.insert(each.name);
    for (const FrameRow& row : frame_rows()) {
        INFO("tests/released/README.md says how to add a frame of " << row.name);
        CHECK(names.contains(std::string(row.name)));
    }
}

TEST_CASE("a frame that was sent keeps its kind and its bounds", "[released]") {
    for (const Sent& each : sent_frames()) {
        INFO(each.name);
        const auto header = read_header(each.frame);
        REQUIRE(header);
        const FrameRow* row = row_of(header->kind);
        REQUIRE(row != nullptr);
        CHECK(row->name == each.name);
        CHECK(body_of(each.frame).size() <= row->body_bytes);
    }
}

TEST_CASE("a message that was sent is encoded to the same bytes again", "[released]") {
    for (const Sent& each : sent_frames()) {
        INFO(each.name << " " << to_hex(each.frame));
        const Kind kind = read_header(each.frame).value_or(FrameHeader{}).kind;
        const auto* row = std::ranges::find(known, kind, &Message::kind);
        REQUIRE(row != known.end());
        const ByteView body = body_of(each.frame);
        CHECK(row->encoded_again(body) == Bytes(body.begin(), body.end()));
    }
}

// These name their sender inside, and count as malformed from any other node.
bool names_its_sender(Kind kind) {
    return kind == Kind::cfp || kind == Kind::accept_proposal || kind == Kind::record ||
           (is_routing(kind) && kind != Kind::hop_news);
}

// A frame of a node to itself needs no link, so that nothing but its bytes can be wrong with it.
TEST_CASE("a node reads every frame that was sent", "[released]") {
    for (const Sent& each : sent_frames()) {
        Village mesh(1);
        mesh.run(std::chrono::milliseconds{20});
        const FrameVerdict verdict = mesh.inject(0, 0, each.frame);
        INFO(each.name << " " << to_hex(each.frame));
        CHECK(verdict != FrameVerdict::unknown_version);
        CHECK(verdict != FrameVerdict::unknown_kind);
        const Kind kind = read_header(each.frame).value_or(FrameHeader{}).kind;
        if (!names_its_sender(kind)) CHECK(verdict != FrameVerdict::malformed);
    }
}

}  // namespace
}  // namespace starling::node::released_test
