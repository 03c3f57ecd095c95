// Conversations about tasks.
#include "auction/bidding/demand.hpp"
#include "auction/messages/log_messages.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/quote_messages.hpp"
#include "auction/messages/seat_messages.hpp"
#include "auction/steps/step_log.hpp"
#include "tests/fuzz/wire.hpp"

using namespace starling::auction;

template <>
LogWrite starling::fuzz::seed_of<LogWrite>() {
    return {.task = {}, .head = std::make_shared<LogHead>()};
}

STARLING_FUZZ_MESSAGES(RecordTask, Recorded, Grant, Granted, StoreResult, StoredResult, Cfp,
                       Propose, Refuse, AcceptProposal, RejectProposal, Agree, Failure, Inform,
                       Informed, Cancel, Renew, Renewed, Progress, Query, QueryAnswer, DigestNews,
                       PieceWanted, Piece, QuoteWanted, Quotes, TasksWaiting, LogWrite, LogWritten,
                       LogWanted, LogGiven, TasksWanted, TasksGiven, TasksEnded, EndsConfirmed,
                       LogHead, Segment, LoggedChoices)
