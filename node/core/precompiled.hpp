// The headers that most units of the node include, which a release build precompiles.
//
// No source includes this file. It must name no service, because every unit that uses it is
// compiled again when one of these headers changes.
//
// Includes only, thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/blobs/blobs.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/position.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/step_context.hpp"
#include "node/kit/strict_records.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/quorum.hpp"
