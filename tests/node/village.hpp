// A few NodeCores in one process: every dial succeeds, every frame arrives one millisecond later,
// every record is durable at once.  For tests of how the cores work together.
#pragma once

#include "node/calls/members.hpp"
#include "node/core/core.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace starling::node {

// Keeps records for ever, in memory.
class Shelf : public RecordSource {
public:
    void scan(Table table, const Visit& visit) const override;
    [[nodiscard]] std::optional<Bytes> read(Table table, ByteView key) const override;
    void take(const Effects& out);

    void copy(const Shelf& other) { tables_ = other.tables_; }

    void forget(Table table) { tables_.erase(table); }

    [[nodiscard]] std::vector<FetchedRecord> fetch(const Effects& out, const Fetch& fetch) const;

private:
    std::map<Table, std::map<Bytes, Bytes>> tables_;
};

class Village {
public:
    // A mesh with a secret starts with at most three voters.
    explicit Village(std::size_t count, bool has_secret = false, Levels release = release_levels());
    ~Village();

    // Lets time pass in steps of a millisecond.
    void run(Duration time);
    // Lets it pass at once, as on machines that sleep, and then a little more.
    void skip(Duration time);
    // Until `done`, at most `limit`; whether it came true.
    bool run_until(const std::function<bool()>& done, Duration limit = std::chrono::seconds{20});

    [[nodiscard]] NodeCore& node(std::size_t index) { return *houses_[index].core; }

    [[nodiscard]] NodeId id(std::size_t index) const;

    [[nodiscard]] Moment now() const { return now_; }

    // Of anybody, whether its house stands or not.
    [[nodiscard]] gossip::Certificate certificate_for(std::size_t number) const;

    [[nodiscard]] static SigningKey root_key();

    // Of nodes that start from now on.
    std::uint64_t history_bytes = limits::log_bytes;
    Duration events_age = limits::events_kept;
    std::uint64_t causes_bytes = limits::causes_bytes;
    Voting voting = Voting::spare;
    std::vector<std::size_t> listed;  // the nodes that --peers names
    Duration ephemeral{};
    std::optional<std::size_t> origins_kept{};
    Levels levels;
    std::uint8_t level_of_mesh_file;

    // Stops a node without a word, or starts it again from its shelf with the next boot.
    void kill(std::size_t index);
    void start(std::size_t index);

    // Has `member` admit a new node, and starts that with an empty shelf in the place of one that
    // is killed.
    void replace(std::size_t index, std::size_t member = 0);

    // Keeps a copy of the node's shelf; puts it in its place.  REQUIRES of the second: it is
    // killed.
    void keep_shelf(std::size_t index) { houses_[index].kept.copy(houses_[index].shelf); }

    void put_shelf_back(std::size_t index) { houses_[index].shelf.copy(houses_[index].kept); }

    // REQUIRES: the node is killed.
    void forget_table(std::size_t index, Table table) { houses_[index].shelf.forget(table); }

    // Overwrites these bytes in every value and register. REQUIRES: the node is killed, and both
    // have the same size.
    void replace_stored(std::size_t index, const Bytes& before, const Bytes& after);

    [[nodiscard]] Shelf& shelf(std::size_t index) { return houses_[index].shelf; }

    // Ranges and records that all nodes have read from their shelves.
    std::size_t fetched = 0;

    // What the node hears of its own disk and loop.
    void set_health(std::size_t index, const DriverHealth& health);

    // Frames to these nodes are lost.
    std::set<std::size_t> deaf{};

    // Batches to these nodes are lost, and all other frames arrive.
    std::set<std::size_t> starved{};

    // The wall clocks of these nodes are ahead by so much.
    std::map<std::size_t, Duration> clock_leads{};

    // Sets a clock ahead that its node cannot compare with those of the voters.
    void mislead(std::size_t index, Duration lead) {
        lost.insert(Kind::voter_time);
        clock_leads[index] = lead;
        run(std::chrono::milliseconds{2100});
    }

    // Frames of these kinds are lost.
    std::set<Kind> lost{};

    // Frames for which this returns true are lost.
    std::function<bool(std::size_t from, std::size_t to, Kind kind)> drops{};

    // These pairs can neither dial nor hear each other. Only if it is set do the router's frames
    // pass, because the frames that other tests lose would otherwise take a detour.
    std::function<bool(std::size_t lower, std::size_t higher)> cuts{};

    // Frames take this much longer, and may be overtaken.
    std::function<Duration(std::size_t from, std::size_t to, Kind kind)> delays{};

    // A dial to a killed node fails without a refusal, as if its machine were gone.
    bool dials_time_out = false;

    // A frame that causes a dial follows the HELLO, as in the transport. Otherwise it is refused.
    bool queues_behind_hello = false;

    // Records that a node reads from its shelf come a step later, and not within its turn.
    bool reads_slowly = false;

    // Hands a frame to a node as if `from` had sent it.
    FrameVerdict inject(std::size_t to, std::size_t from, ByteView frame);
    // The link that `from` introduced to `to`.
    [[nodiscard]] LinkId link_between(std::size_t from, std::size_t to) const;

    template <class Request>
    CallId call(std::size_t index, const Request& request) {
        return call_bytes(index, request_bytes(request));
    }

    CallId call_bytes(std::size_t index, ByteView request);
    void end_call(std::size_t index, CallId call);

    // What came back for a call so far, oldest first.
    [[nodiscard]] const std::vector<Bytes>& answers(CallId call) { return answers_[call]; }

    // The same, and forgets them.
    [[nodiscard]] std::vector<Bytes> take_answers(CallId call) {
        const auto found = answers_.extract(call);
        return found ? std::move(found.mapped()) : std::vector<Bytes>();
    }

    // Waits for the n-th answer and decodes it.
    template <class Payload>
    Result<Payload> answer(CallId call, std::size_t number = 0) {
        if (!run_until([&] { return answers_[call].size() > number; })) {
            return failure(ErrorCode::failed, "no_answer", "no answer came");
        }
        Decoder decoder;
        return answer_from<Payload>(decoder, answers_[call][number]);
    }

    template <class Payload, class Request>
    Result<Payload> ask(std::size_t index, const Request& request) {
        return answer<Payload>(call(index, request));
    }

    [[nodiscard]] std::size_t traced(Event event) const;

private:
    struct House {
        std::unique_ptr<NodeCore> core;
        Shelf shelf;
        Shelf kept;
        Boot boot;
        std::map<NodeId, LinkId> links;  // outgoing, by peer
        std::vector<std::pair<std::uint64_t, std::vector<FetchedRecord>>> read;  // by tag
        std::array<CheckSchedule, checked_parts.size()> checks;
    };

    struct Travelling {
        BootTime due{};
        std::size_t to = 0;
        NodeId from;
        Bytes frame;
    };

    [[nodiscard]] std::optional<std::size_t> index_of(const NodeId& id) const;
    [[nodiscard]] bool is_cut(std::size_t one, std::size_t other) const;
    [[nodiscard]] Setup setup_of(std::size_t index) const;
    [[nodiscard]] Moment now_at(std::size_t index) const;
    void step();
    void end_turn(std::size_t index, Effects& out);
    void carry_out(std::size_t index, Effects& out);
    void carry_out_links(std::size_t index, const Effects& out);

    Moment now_;
    Verifier verifier_;
    std::vector<std::size_t> numbers_;  // from which each node's keys and address are made
    std::size_t last_number_ = 256;     // of a node that has replaced another
    std::vector<SigningKey> keys_;
    gossip::Genesis genesis_;
    std::vector<gossip::Certificate> certificates_;
    std::deque<House> houses_;
    std::deque<Travelling> travelling_;
    std::deque<std::pair<std::size_t, LinkEvent>> events_;
    std::map<CallId, std::vector<Bytes>> answers_;
    std::map<Event, std::size_t> traced_;
    std::uint64_t last_call_ = 0;
};

}  // namespace starling::node
