// The records that services store in registers, in replicated keys and in the journal.
#include "features/causes/service/step_store.hpp"
#include "features/derived/service/feature_records.hpp"
#include "features/ladder/service/escalation.hpp"
#include "features/questions/service/question_record.hpp"
#include "features/schedules/service/schedule_record.hpp"
#include "node/founding/founding.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/token_grant.hpp"
#include "node/services/gates/gatekeeper.hpp"
#include "node/services/gates/skill_gate.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "node/services/limits/limit_record.hpp"
#include "node/services/limits/local_share.hpp"
#include "node/services/votes/vote_record.hpp"
#include "tests/fuzz/wire.hpp"

using namespace starling::node;

STARLING_FUZZ_MESSAGES(FoundingRecord, LevelRecord, TokenChain, StepSegment, FeatureDefinition,
                       StoredFeature, GatekeeperRecord, RateBookings, GroupRecord, SlotRecord,
                       LadderRecord, LimitRecord, StoredShare, QuestionRecord, ScheduleRecord,
                       VoteRecord)
