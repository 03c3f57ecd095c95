#include "node/calls/contracts.hpp"
#include "node/client/questions.hpp"

namespace starling::calls {

Request<ContractPushed> push_contract(const ContractDraft& draft, const WriteOptions& options) {
    return detail::request_of(node::ContractPushAsk{draft, options});
}

Request<ContractVersion> find_contract(const std::string& contract) {
    return detail::request_of(node::ContractFindAsk{contract});
}

Request<ContractVersion> check_contract(const std::string& contract, const Value& value) {
    return detail::request_of(node::ContractFindAsk{contract, std::make_optional(value)});
}

Request<ContractPage> list_contracts(const std::string& after) {
    return detail::request_of(node::ContractListAsk{after});
}

}  // namespace starling::calls
