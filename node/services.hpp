// The services of a node, in the order of their turns.  A new one is a line here.
//
// Not thread safe.
#pragma once

#include "node/agent_service.hpp"
#include "node/agreement_service.hpp"
#include "node/event_exchange.hpp"
#include "node/event_service.hpp"
#include "node/event_sweeper.hpp"
#include "node/group_service.hpp"
#include "node/history_service.hpp"
#include "node/state_service.hpp"
#include "node/survey_service.hpp"
#include "node/task_service.hpp"

#include <tuple>

namespace starling::node {

using Services =
    std::tuple<StateService, HistoryService, EventService, EventExchange, EventSweeper,
               GroupService, SurveyService, AgreementService, TaskService, AgentService>;

}  // namespace starling::node
