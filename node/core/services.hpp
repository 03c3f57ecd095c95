// The services of a node, in the order of their turns.  A new one is a line here.
//
// Not thread safe.
#pragma once

#include "node/services/agreement/agreement_service.hpp"
#include "node/services/asking/ask_service.hpp"
#include "node/services/causes/cause_service.hpp"
#include "node/services/claims/claim_service.hpp"
#include "node/services/consults/consult_service.hpp"
#include "node/services/consults/handler_service.hpp"
#include "node/services/events/event_exchange.hpp"
#include "node/services/events/event_service.hpp"
#include "node/services/features/feature_service.hpp"
#include "node/services/gates/gate_service.hpp"
#include "node/services/groups/group_service.hpp"
#include "node/services/groups/group_status.hpp"
#include "node/services/groups/mail_service.hpp"
#include "node/services/groups/seen_by_service.hpp"
#include "node/services/ladder/ladder_service.hpp"
#include "node/services/limits/limit_service.hpp"
#include "node/services/listings/find_service.hpp"
#include "node/services/listings/task_search.hpp"
#include "node/services/marks/mark_service.hpp"
#include "node/services/members/address_service.hpp"
#include "node/services/members/agent_service.hpp"
#include "node/services/members/departure_service.hpp"
#include "node/services/members/doctor_service.hpp"
#include "node/services/members/ephemeral_service.hpp"
#include "node/services/members/removal_service.hpp"
#include "node/services/members/storage_service.hpp"
#include "node/services/members/upgrade_service.hpp"
#include "node/services/output/emit_service.hpp"
#include "node/services/output/output_service.hpp"
#include "node/services/overview/activity_service.hpp"
#include "node/services/overview/feed_service.hpp"
#include "node/services/overview/overview_service.hpp"
#include "node/services/questions/question_service.hpp"
#include "node/services/recovery/recovery_service.hpp"
#include "node/services/scan/scan_service.hpp"
#include "node/services/schedules/schedule_service.hpp"
#include "node/services/search/search_service.hpp"
#include "node/services/state/act_service.hpp"
#include "node/services/state/contract_service.hpp"
#include "node/services/state/history_service.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/state/transfer_service.hpp"
#include "node/services/steps/graph_service.hpp"
#include "node/services/steps/step_service.hpp"
#include "node/services/tasks/deadline_service.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/worker_service.hpp"
#include "node/services/tokens/token_service.hpp"
#include "node/services/voters/voter_service.hpp"
#include "node/services/votes/vote_service.hpp"

#include <tuple>

namespace starling::node {

using Services =
    std::tuple<ActivityService, RecoveryService, VoterService, StateService, HistoryService,
               ContractService, TokenService, TransferService, EventService, EventExchange,
               SearchService, GroupService, SurveyService, MailService, SeenByService,
               AgreementService, TaskService, TaskSearchService, FindService, ScanService,
               WorkerService, GateService, AskService, AgentService, ActService, ClaimService,
               RemovalService, DepartureService, FeatureService, MarkService, QuestionService,
               ConsultService, HandlerService, VoteService, LimitService, ScheduleService,
               DeadlineService, StepService, GraphService, DoctorService, OverviewService,
               FeedService, LadderService, CauseService, UpgradeService, StorageService,
               AddressService, EphemeralService, EmitService, OutputService>;

}  // namespace starling::node
