// Exports keys from this node's store, and imports them as ordinary writes.
//
// Invariants:
//   I1  An import handles one record at a time, in order. When it returns, it has written no record
//       after the one that it reports as refused.
//   I2  A record whose value the key already has is not written, so an import can be repeated.
//
// Errors: not_ready, invalid; for a record conflict, key_not_strict and those of a write.
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/transfer.hpp"
#include "node/kit/service.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/key_export.hpp"

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class TransferService final : public Service {
public:
    using Asks = std::tuple<ExportAsk, ImportAsk>;

    explicit TransferService(const Cores& cores)
        : store_(cores.store), rules_(cores.rules), calls_(cores.calls) {}

    void on(CallId call, const ExportAsk& ask, const Turn& turn);
    void on(CallId call, const ImportAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { imports_.erase(call); }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Import {
        ImportAsk ask;
        BootTime until{};
        ImportProgress progress{};
        int races = 0;  // that the current record lost against other writers
    };

    [[nodiscard]] KeyExport keys() const { return {store_.values(), rules_.policy()}; }

    // Handles records until one has to be written, or answers the call.
    void advance(CallId call, Import& import, const Turn& turn);
    // No steps: the record needs no write, and `import` has counted or refused it.
    [[nodiscard]] std::vector<WriteStep> steps_for(const KeyRecord& record, Import& import,
                                                   WallTime now) const;
    void on_written(CallId call, const Result<Written>& written, const Turn& turn);

    crdt::Store& store_;
    StandingRules& rules_;
    ServiceCalls& calls_;
    std::map<CallId, Import> imports_;
};

}  // namespace starling::node
