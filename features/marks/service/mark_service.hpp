// Marks (starling/mark.hpp). The deposits of crdt/fading.hpp are values of the shared state, which
// stores, replicates and expires them:
//
//   starling/mark/KEY#WRITER  =  [amount, time, half-life]      WRITER: a hash of the origin and
//                                                               the half-life
// Invariants:
//   I1  Only one origin writes a deposit, so deposits never conflict. Each start of a node is a new
//       origin, so a restored disk cannot overwrite a newer deposit.
//   I2  A deposit expires when it has faded.
//   I3  The service has no state and no timer of its own.
//
// Not thread safe.
#pragma once

#include "crdt/fading.hpp"
#include "crdt/store.hpp"
#include "features/marks/calls.hpp"
#include "node/kit/service.hpp"

#include <map>
#include <string>
#include <tuple>

namespace starling::node {

class MarkService final : public Service {
public:
    using Asks = std::tuple<MarkAddAsk, MarkListAsk>;

    explicit MarkService(const Cores& cores) : store_(cores.store), hooks_(cores.hooks) {}

    void on(CallId call, const MarkAddAsk& ask, const Turn& turn);
    void on(CallId call, const MarkListAsk& ask, const Turn& turn);

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    using Sums = std::map<std::string, crdt::FadingSum>;  // by the key of the mark

    [[nodiscard]] Result<void> add_once(const MarkAddAsk& ask, const Turn& turn);
    [[nodiscard]] Result<void> add(const MarkAddAsk& ask, const Turn& turn);

    // Merges the deposits whose KEY#WRITER has this prefix. Returns false if there are too many.
    bool gather(const std::string& prefix, Sums& sums, const Turn& turn);

    crdt::Store& store_;
    const WriteHooks& hooks_;
};

}  // namespace starling::node
