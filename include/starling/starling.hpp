// Starling: nodes that share state, hand out work and agree, without a central server.
//
//     #include <starling/starling.hpp>
//
//     auto node = starling::Node::open({.data_dir = "/var/lib/picker", .mesh_file = "mesh.json"});
//     if (!node) return fail(node.error().message);
//     auto members = node->members().wait();
//
// Link with starling::starling.  The headers need only the standard library and tl/expected.hpp.
// For coroutines, also include co_task.hpp.
#pragma once

#include <starling/act.hpp>
#include <starling/agent.hpp>
#include <starling/ask.hpp>
#include <starling/bid.hpp>
#include <starling/calls.hpp>
#include <starling/cassette.hpp>
#include <starling/cause.hpp>
#include <starling/claim.hpp>
#include <starling/cluster.hpp>
#include <starling/conflict.hpp>
#include <starling/connect.hpp>
#include <starling/consult.hpp>
#include <starling/contract.hpp>
#include <starling/decision.hpp>
#include <starling/diagnosis.hpp>
#include <starling/error.hpp>
#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/feature.hpp>
#include <starling/group.hpp>
#include <starling/invitation.hpp>
#include <starling/journal.hpp>
#include <starling/limit.hpp>
#include <starling/listing.hpp>
#include <starling/local_socket.hpp>
#include <starling/lock.hpp>
#include <starling/log.hpp>
#include <starling/mail.hpp>
#include <starling/mark.hpp>
#include <starling/member.hpp>
#include <starling/mesh.hpp>
#include <starling/node.hpp>
#include <starling/options.hpp>
#include <starling/overview.hpp>
#include <starling/pause.hpp>
#include <starling/pending.hpp>
#include <starling/policy.hpp>
#include <starling/question.hpp>
#include <starling/recovery.hpp>
#include <starling/register.hpp>
#include <starling/removal.hpp>
#include <starling/request.hpp>
#include <starling/run_agent.hpp>
#include <starling/schedule.hpp>
#include <starling/search.hpp>
#include <starling/session.hpp>
#include <starling/state.hpp>
#include <starling/status.hpp>
#include <starling/task.hpp>
#include <starling/task_build.hpp>
#include <starling/task_choice.hpp>
#include <starling/task_cost.hpp>
#include <starling/task_output.hpp>
#include <starling/task_retry.hpp>
#include <starling/task_step.hpp>
#include <starling/task_wait.hpp>
#include <starling/token.hpp>
#include <starling/trace.hpp>
#include <starling/transaction.hpp>
#include <starling/transfer.hpp>
#include <starling/typed.hpp>
#include <starling/upgrade.hpp>
#include <starling/value.hpp>
#include <starling/value_stream.hpp>
#include <starling/version.hpp>
#include <starling/vote.hpp>
