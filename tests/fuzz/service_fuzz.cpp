// The messages that links and services exchange between nodes, and the discovery datagrams.
#include "features/causes/service/step_frames.hpp"
#include "features/consults/service/consult_frames.hpp"
#include "features/derived/service/feature_frames.hpp"
#include "features/listings/service/task_search.hpp"
#include "features/overview/service/overview_frames.hpp"
#include "node/blobs/blob_frames.hpp"
#include "node/founding/founding.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/links/messages.hpp"
#include "node/services/events/event_exchange.hpp"
#include "node/services/gates/permit_frames.hpp"
#include "node/services/groups/delivery/consumer_liveness.hpp"
#include "node/services/groups/delivery/group_logs.hpp"
#include "node/services/limits/limit_frames.hpp"
#include "node/services/members/agent_service.hpp"
#include "node/services/members/doctor_service.hpp"
#include "node/services/members/upgrade_service.hpp"
#include "node/services/recovery/recovery_frames.hpp"
#include "node/services/state/turn_frames.hpp"
#include "node/services/state/volatile_rows.hpp"
#include "runtime/cluster/datagrams.hpp"
#include "tests/fuzz/wire.hpp"

using namespace starling::io;
using namespace starling::node;

STARLING_FUZZ_MESSAGES(Reject, Mark, Recalled, BlobWanted, BlobPiece, BlobKeep, BlobKept, VoterTime,
                       StepsWanted, StepsGiven, StepsCopied, HandlerSought, HandlerFound,
                       ConsultOpened, ConsultPolled, ConsultReplied, ConsultClosed, EventsWanted,
                       EventsGiven, FeatureWanted, FeatureTold, FeatureClock, PermitsWanted,
                       PermitsGiven, ConsumersCutOff, GroupLogWanted, GroupLogGiven, LimitInquiry,
                       LimitReport, LimitIds, LimitSliceStored, LimitBequest, LimitInherited,
                       TasksSought, TasksFound, AgentsAsked, AgentsTold, Checkup, LevelCheck,
                       ActivityWanted, ActivityReport, FeedPulse, SalvageWanted, SalvageGiven,
                       SignedDatagram, ClusterRequest, PeerReport, MeshPiece, AdmissionVerdict,
                       LanPresence, VolatileRows, VolatileAck, TurnWanted, TurnTold)
