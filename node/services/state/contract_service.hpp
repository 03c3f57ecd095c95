// Numbers the versions of contracts, and looks them up.
//
// Each version is a strict key (node/policy/contracts.hpp). The state service checks a new version
// against the earlier ones, and accepts only the next number.
//
// Invariants:
//   I1  Of concurrent pushes, each different schema gets a number of its own: a push that loses the
//       race for a number starts again.
//
// Errors: contract_missing, broken_contract, and those of a write. Not thread safe.
#pragma once

#include "node/calls/contracts.hpp"
#include "node/kit/service.hpp"

#include <functional>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class ContractService final : public Service {
public:
    using Asks = std::tuple<ContractPushAsk, ContractFindAsk, ContractListAsk>;

    explicit ContractService(const Cores& cores) : calls_(cores.calls) {}

    void on(CallId call, const ContractPushAsk& ask, const Turn& turn);
    void on(CallId call, const ContractFindAsk& ask, const Turn& turn);
    void on(CallId call, const ContractListAsk& ask, const Turn& turn);

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    using Versions = std::vector<ContractVersion>;
    using Take = std::function<void(const Versions& versions, const Turn& turn)>;

    // Gives `take` all versions under a prefix, by name and number. An error answers `call`.
    void gather(CallId call, const ListAsk& list, Versions versions, Take take);
    void push(CallId call, const ContractPushAsk& ask, int attempt);
    void write(CallId call, const ContractPushAsk& ask, std::uint64_t version, int attempt);

    ServiceCalls& calls_;
};

}  // namespace starling::node
