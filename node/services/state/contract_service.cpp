#include "node/services/state/contract_service.hpp"

#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/contracts.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr int push_attempts = 16;
constexpr std::size_t contracts_per_page = 128;

ListAsk contracts_under(const std::string& prefix) {
    return {std::string(contract_prefix) + prefix, {}};
}

ContractVersion contract_in(const ContractName& name, Entry entry) {
    const Value record = entry.value();
    entry.values.clear();
    const auto* level = record["level"].as<std::string>();
    return {name.name, name.version, level == nullptr ? "" : *level, record["schema"],
            std::move(entry)};
}

Value contract_record(const ContractDraft& draft) {
    Value::Map record{{"schema", draft.schema}};
    if (!draft.level.empty()) record["level"] = draft.level;
    return record;
}

std::optional<Error> violation_of(const ContractVersion& contract, const Value& value) {
    const auto schema = Schema::parse(contract.schema);
    if (!schema) return schema.error();
    const auto fault = schema->fault_in(value);
    if (!fault) return std::nullopt;
    const std::string label = contract.label();
    Error error{ErrorCode::invalid, "broken_contract",
                "the value violates " + label + ": " + fault->text(),
                "starling contract show " + label, Changed::no};
    error.rule = label + '#' + fault->rule;
    return error;
}

}  // namespace

void ContractService::gather(CallId call, const ListAsk& list, Versions versions, Take take) {
    calls_.ask(list, [this, call, list, versions = std::move(versions), take = std::move(take)](
                         const Result<EntryPage>& page, const Turn& turn) mutable {
        if (!page) return turn.out.answer(call, Failed{page.error()});
        for (const Entry& entry : page->entries) {
            const auto name = ContractName::of_key(entry.key);
            if (name) versions.push_back(contract_in(*name, entry));
        }
        if (page->more) return gather(call, {list.prefix, page->last}, std::move(versions), take);
        std::ranges::sort(versions, {}, [](const ContractVersion& each) {
            return std::tie(each.name, each.version);
        });
        take(versions, turn);
    });
}

void ContractService::on(CallId call, const ContractPushAsk& ask, const Turn& turn) {
    if (!ContractName::parse(ask.draft.name + "/1")) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "contract_malformed",
                               "'" + ask.draft.name + "' is not a valid name of a contract",
                               "use 1 to 200 bytes without a slash; the node assigns the version",
                               Changed::no}});
    }
    if (const auto fault = detail::fault_in(contract_record(ask.draft))) {
        return turn.out.answer(call, Failed{*fault});
    }
    push(call, ask, 1);
}

void ContractService::push(CallId call, const ContractPushAsk& ask, int attempt) {
    const auto take = [this, call, ask, attempt](const Versions& versions, const Turn& turn) {
        if (versions.empty()) return write(call, ask, 1, attempt);
        // Versions never change, so a different level needs a new one, even with the same schema.
        const ContractVersion& latest = versions.back();
        const bool is_same = latest.schema == ask.draft.schema &&
                             (ask.draft.level.empty() || latest.level == ask.draft.level);
        if (is_same) return turn.out.answer(call, Ok{ContractPushed{latest}});
        write(call, ask, latest.version + 1, attempt);
    };
    gather(call, contracts_under(ask.draft.name + '/'), {}, take);
}

void ContractService::write(CallId call, const ContractPushAsk& ask, std::uint64_t version,
                            int attempt) {
    const ContractVersion next{ask.draft.name, version};
    const std::string key = std::string(contract_prefix) + next.label();
    calls_.ask(WriteAsk{{WriteStep::set(key, contract_record(ask.draft))}, ask.options},
               [this, call, ask, next, attempt](const Result<Written>& written, const Turn& turn) {
                   if (written) {
                       turn.out.answer(call, Ok{ContractPushed{next, true, written->copies}});
                   } else if (written.error().name == "conflict" && attempt < push_attempts) {
                       push(call, ask, attempt + 1);  // I1
                   } else {
                       turn.out.answer(call, Failed{written.error()});
                   }
               });
}

void ContractService::on(CallId call, const ContractFindAsk& ask, const Turn& /*turn*/) {
    const std::string name = ask.contract.substr(0, ask.contract.find('/'));
    const auto take = [call, ask, name](const Versions& versions, const Turn& turn) {
        const auto found = std::find_if(versions.rbegin(), versions.rend(), [&](const auto& each) {
            return ask.contract == name || ask.contract == each.label();
        });
        if (found == versions.rend()) {
            return turn.out.answer(call,
                                   Failed{Error{ErrorCode::not_found, "contract_missing",
                                                "there is no contract " + ask.contract,
                                                "starling contract ls shows them", Changed::no}});
        }
        const auto violation = ask.value ? violation_of(*found, *ask.value) : std::nullopt;
        if (violation) return turn.out.answer(call, Failed{*violation});
        turn.out.answer(call, Ok{*found});
    };
    gather(call, contracts_under(name + '/'), {}, take);
}

void ContractService::on(CallId call, const ContractListAsk& ask, const Turn& turn) {
    const auto after = ask.after.empty() ? ContractName() : ContractName::parse(ask.after);
    if (!after) {
        return turn.out.answer(
            call,
            Failed{Error{ErrorCode::invalid, "invalid", "'" + ask.after + "' is not a valid cursor",
                         "pass `last` of the previous page", Changed::no}});
    }
    const auto take = [call, ask, after = *after](const Versions& versions, const Turn& later) {
        ContractPage page{{}, ask.after};
        for (const ContractVersion& each : versions) {
            if (std::tie(each.name, each.version) <= std::tie(after.name, after.version)) continue;
            page.more = page.contracts.size() == contracts_per_page;
            if (page.more) break;
            page.contracts.push_back({each.name, each.version, each.level, {}, each.entry});
            page.last = each.label();
        }
        later.out.answer(call, Ok{std::move(page)});
    };
    gather(call, contracts_under(""), {}, take);
}

STARLING_REGISTER_SERVICE(ContractService)

}  // namespace starling::node
