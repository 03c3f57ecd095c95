// Ballots of registers.
#include "quorum/decision.hpp"
#include "quorum/homes.hpp"
#include "quorum/kept_results.hpp"
#include "quorum/lease.hpp"
#include "quorum/lease_queues.hpp"
#include "quorum/messages.hpp"
#include "quorum/seat_messages.hpp"
#include "tests/fuzz/wire.hpp"

using namespace starling::quorum;

template <>
EditAsked starling::fuzz::seed_of<EditAsked>() {
    EditAsked message;
    message.name = "name";
    message.operation.id.stream = "client";
    message.operation.change = Edit{};
    return message;
}

STARLING_FUZZ_MESSAGES(Prepare, Promise, Accept, Accepted, Conflict, Read, ReadOk, DecisionOpened,
                       Purge, NamesAsked, NamesTold, EditAsked, EditEnded, ElectorateNews, Seats,
                       Compare, Compared, Decision, Lease, KeptResult, LeaseWanted, LeaseQueue)
