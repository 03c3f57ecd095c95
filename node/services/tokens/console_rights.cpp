#include "node/services/tokens/console_rights.hpp"

#include "features/ladder/calls.hpp"
#include "features/questions/calls.hpp"
#include "node/calls/builds.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/state.hpp"
#include "node/calls/steps.hpp"
#include "node/calls/work.hpp"

#include <algorithm>
#include <array>
#include <string_view>

namespace starling::node {
namespace {

struct ConsoleAction {
    std::uint16_t call = 0;
    std::string_view scope;
};

constexpr auto console_actions = std::to_array<ConsoleAction>({
    {WriteAsk::call.number, "write"},
    {ConflictResolveAsk::call.number, "write"},
    {QuestionAnswerAsk::call.number, "write:starling/question/"},
    {TaskOfferAsk::call.number, "work"},
    {TaskCancelAsk::call.number, "admin"},  // of any agent's task
    {DeadLetterRequeueAsk::call.number, "admin"},
    {GraphRequeueAsk::call.number, "admin"},
    {TaskWakeAsk::call.number, "admin"},
    {TasksAcceptAsk::call.number, "admin"},
    {SettleAsk::call.number, "work"},
    {GroupResetAsk::call.number, "admin"},
    {GroupRequeueAsk::call.number, "admin"},
    {DeadEventAsk::call.number, "admin"},
});

}  // namespace

std::optional<TokenInfo> token_for_console_action(const TokenInfo& token, std::uint16_t call) {
    if ((scopes_of(token.allow) & scope::console) == 0) return std::nullopt;
    const auto action = std::ranges::find(console_actions, call, &ConsoleAction::call);
    if (action == console_actions.end()) return std::nullopt;
    TokenInfo widened = token;
    widened.allow.emplace_back(action->scope);
    return widened;
}

}  // namespace starling::node
