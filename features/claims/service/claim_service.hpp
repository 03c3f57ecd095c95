// Claims (starling/claim.hpp): one strict record stores them all, and each has a lease.
//
//   lease claim/ID ──> read the record ──> test the rivals ──> compare-and-set ──> held
//                           ^                   └── one has its lease: refused
//                           └── another node changed the record meanwhile
//
// The service tests a rival by acquiring the rival's lease. If that succeeds, the rival's client is
// gone and cannot come back, and the compare-and-set removes its claim.
//
// Invariants:
//   I1  A claim is added, and dead claims are removed, only at the version that was checked.
//   I2  One change of the record is in flight at a time, and changes keep their order. So the
//       claims of one node do not compete, and a removal follows the addition that it undoes.
//   I3  This node's replica may be stale, so it is only used to add a claim that has no rival in
//       it, which I1 verifies. Every refusal follows a read from a quorum.
//
// Not thread safe.
#pragma once

#include "features/claims/calls.hpp"
#include "node/calls/agreement.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class ClaimService final : public Service {
public:
    using Asks = std::tuple<ClaimAsk, ClaimAddAsk, ClaimEndAsk, ClaimListAsk>;

    explicit ClaimService(const Cores& cores)
        : setup_(cores.setup), calls_(cores.calls), causes_(cores.causes) {}

    void on(CallId call, const ClaimAsk& ask, const Turn& turn);
    void on(CallId call, const ClaimAddAsk& ask, const Turn& turn);
    void on(CallId call, const ClaimEndAsk& ask, const Turn& turn);
    void on(CallId call, const ClaimListAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Starts the next change of the record.
    void on_tick(const Turn& turn) override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    enum class Stage : std::uint8_t { leasing, queued, held };

    // The claim of a stream.
    struct Holding {
        Claim claim;
        ClaimOptions options;
        CallId hold{};  // of the lease
        Stage stage = Stage::leasing;
        std::uint64_t fence = 0;
        Duration until{};  // by the boot-time clock
    };

    enum class Purpose : std::uint8_t { add_for_stream, add_for_holder, resume, remove };

    // A change of the record, or a read that must follow the changes before it.
    struct Job {
        Purpose purpose{};
        std::optional<CallId> caller;
        Claim claim;
        Duration timeout{};
        BootTime since{};
        int tries = 0;
        bool makes_room = false;        // the record is full: all claims are tested
        std::string version{};          // of the record that was read
        std::vector<Claim> untested{};  // rivals
        Value::Map patch{};
        bool reads_replica = false;  // instead of asking a quorum (I3)
    };

    void on_lease(CallId call, const Result<LeaseAnswer>& answer, const Turn& turn);
    // Releases the lease, forgets the stream and removes its claim from the record.
    void close(CallId call);
    // Does nothing if the claim's client has resumed it, here or at another node.
    void remove_unless_resumed(const Claim& claim, bool was_held);

    // These work on the job at the front of the queue.
    void read();
    void on_read(const Result<EntryPage>& page, const Turn& turn);
    void test_next_rival();
    void on_tested(const Result<LeaseAnswer>& answer, const Turn& turn);
    void write();
    void on_written(const Result<Written>& written, const Turn& turn);
    void succeed(const Turn& turn);
    void fail(const Error& error, const Turn& turn, const Claim& rival = {});

    void refuse(const Job& job, const Error& error, const Turn& turn, const Claim& rival);
    [[nodiscard]] Job take_job();
    [[nodiscard]] bool is_abandoned(const Job& job) const;

    const Setup& setup_;
    ServiceCalls& calls_;
    CauseLog& causes_;
    std::vector<Claim> closed_;  // held until their stream ended; the next tick records that
    std::map<CallId, Holding> holdings_;
    std::map<std::string, CallId> streams_;  // by the id of their claim
    std::deque<Job> jobs_;
    bool is_working_ = false;  // on the first job
};

}  // namespace starling::node
