// Tools of a model: votes whose electors the mesh asks, and proposals on which models vote.
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/tools/tools.hpp"
#include <starling/trace.hpp>
#include <starling/vote.hpp>

#include <utility>

namespace starling::cli {
namespace {

Value::Map shown_model_vote(const Vote& vote) {
    Value::Map shown{{"elector", vote.elector}, {"option", vote.option}};
    put_text(shown, "reason", vote.reason);
    if (vote.confidence) shown["confidence"] = *vote.confidence;
    return shown;
}

Value::Map shown_model_decision(const Decision& decision) {
    Value::Map shown{{"id", decision.name},
                     {"question", decision.question},
                     {"options", texts_value(decision.options)},
                     {"electors", texts_value(decision.electors)},
                     {"votes", shown_each(decision.votes, shown_model_vote)},
                     {"closed", decision.closed}};
    if (!decision.missing.empty()) {
        shown["missing"] = shown_each(decision.missing, [](const MissingVote& each) {
            return Value::Map{{"elector", each.elector}, {"reason", each.reason}};
        });
    }
    put_text(shown, "decided", decision.decided);
    put_text(shown, "why", decision.why);
    put_text(shown, "by", decision.by);
    if (!decision.closed) shown["next"] = "the vote is open; check it with vote_show";
    return shown;
}

// The node reports a change that did not happen, or may have, as an outcome.
void answer_decision_change(const ToolAnswer& answer, Pending<Decision> pending,
                            const char* refusal) {
    pending.then([answer, refusal](const Result<Decision>& decision) {
        if (!decision) return answer.refuse(decision.error());
        if (decision->outcome == RegisterOutcome::unknown) {
            return answer.refuse({ErrorCode::unknown, "unknown",
                                  "too few nodes responded: the call may have taken effect",
                                  "check with vote_show", Changed::unknown});
        }
        if (decision->outcome != RegisterOutcome::not_applied) {
            return answer.give(shown_model_decision(*decision));
        }
        answer.refuse({ErrorCode::conflict, "not_applied", refusal,
                       "read the vote under now, and decide again", Changed::no},
                      shown_model_decision(*decision));
    });
}

void show_started_vote(Node& node, const ToolAnswer& answer, const std::string& id) {
    if (!answer.exchange().is_open()) return;
    node.decision(id).then([answer, id](const Result<Decision>& decision) {
        if (decision) return answer.give(shown_model_decision(*decision));
        Error error = decision.error();
        error.message = "the vote " + printable(id) + " may have opened: " + error.message;
        error.changed = Changed::unknown;
        answer.refuse(error);
    });
}

void start_model_vote(ToolCall& call) {
    Fields& in = call.arguments;
    Motion motion{.question = in.required("question"),
                  .options = in.texts("options"),
                  .electors = in.texts("electors"),
                  .data = in.value("data"),
                  .id = in.text("id"),
                  .agent = call.agent,
                  .trace = call.trace};
    const CallContext context = current_context();
    // Inside a task step, the node replaces a provisional id.
    if (motion.id.empty()) motion.id = (context.step.empty() ? "" : "auto:") + random_name();
    motion.rules.rule = in.text("rule");
    motion.rules.rounds = call.number("rounds");
    motion.rules.within = call.seconds("within_seconds");
    if (in.flag("human")) motion.rules.human.emplace();
    const auto wait = call.seconds("wait_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.keep(call.node.follow(calls::decide(motion),
                                      [answer = call.answer](const Result<Decision>& closed) {
                                          if (!closed) return answer.refuse(closed.error());
                                          answer.give(shown_model_decision(*closed));
                                      }));
    const auto show = [&node = call.node, answer = call.answer, id = motion.id, context] {
        const TraceScope scope(context);
        show_started_vote(node, answer, id);
    };
    call.answer.exchange().later(wait, show);
}

void propose_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const Proposal proposal{in.required("id"),    in.required("question"),
                            in.texts("options"),  in.required("status_quo"),
                            in.texts("electors"), call.seconds("within_seconds")};
    if (proposal.electors.empty()) in.fault("electors", "the field electors is missing");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    answer_decision_change(call.answer, call.node.propose(proposal), "a vote with this id exists");
}

void cast_as_model(ToolCall& call) {
    Fields& in = call.arguments;
    const std::string id = in.required("id");
    const Ballot ballot{in.required("option"), call.agent, in.text("reason")};
    if (const auto error = in.error()) return call.answer.refuse(*error);
    answer_decision_change(call.answer, call.node.vote(id, ballot),
                           "you have voted already, or the vote is closed");
}

void show_model_vote(ToolCall& call) {
    const std::string id = call.arguments.required("id");
    const auto wait = call.seconds("wait_seconds");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(
        wait.count() == 0 ? call.node.decision(id) : call.node.decision(id, wait, Until::closed),
        shown_model_decision);
}

void list_model_votes(ToolCall& call) {
    const NameQuery query{call.arguments.text("prefix"), call.arguments.text("after")};
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.decisions(query), [](const NamePage& page) {
        return shown_page(page, Value::List(page.names.begin(), page.names.end()));
    });
}

constexpr const char* model_vote_members =
    "id question options:[string] electors:[string] closed:bool decided? why? by? next? "
    "votes:[(elector option reason? confidence?:number)] missing?:[(elector reason)]";
const ToolField vote_id_argument{"id", "the name of the vote", Field::text, Field::required};
const ToolField vote_question_argument{"question", "up to 4096 bytes", Field::text,
                                       Field::required};
const ToolField vote_options_argument{"options", "2 to 16 choices", Field::texts, Field::required};
const ToolField vote_electors_argument{"electors", "agent names", Field::texts, Field::required};

const std::vector<Tool> vote_tool_table{
    {"vote_start",
     "Asks agents that have a vote handler to vote, and waits briefly for the decision. The vote "
     "continues after the call. For electors that are models with these tools, use vote_propose.",
     Tool::changes,
     start_model_vote,
     model_vote_members,
     {vote_question_argument,
      vote_options_argument,
      vote_electors_argument,
      {.name = "rule", .help = "majority, unanimous, or a share such as 2/3", .preset = "majority"},
      ranged("rounds", "later rounds show the votes of the round before", {1, 5}, 1),
      ranged("within_seconds", "how long the electors have in each round", {1, 86'400}, 300),
      {"human", "ask a person if no option wins", Field::flag},
      {"data", "any JSON for the electors", Field::value},
      {"id", "the name of the vote, and its idempotency key"},
      ranged("wait_seconds", "how long to wait for the decision", {1, tool_wait_seconds_max},
             tool_brief_wait_seconds)}},
    {"vote_propose",
     "Opens a vote in which the electors call vote_cast. They are not notified, so tell them. An "
     "option needs a majority of the electors.",
     Tool::changes,
     propose_as_model,
     model_vote_members,
     {vote_id_argument,
      vote_question_argument,
      vote_options_argument,
      vote_electors_argument,
      {"status_quo", "the option that applies without a majority", Field::text, Field::required},
      ranged("within_seconds", "how long the electors have", {1, 86'400}, 3600)}},
    {"vote_cast",
     "Casts your vote on a proposal from vote_propose. A vote cannot be changed.",
     Tool::changes,
     cast_as_model,
     model_vote_members,
     {vote_id_argument,
      {"option", "one of its options", Field::text, Field::required},
      {"reason", "shown to people and other agents"}}},
    {"vote_show",
     "Returns a vote with the ballots so far, and the decision once it is closed.",
     Tool::reads,
     show_model_vote,
     model_vote_members,
     {vote_id_argument, wait_argument("how long to wait until it closes", 0)}},
    {"vote_list",
     "Lists the ids of votes that are open, or that closed within a day.",
     Tool::reads,
     list_model_votes,
     "items:[string] more_after?",
     {{"prefix", "only ids that begin with this"}, cursor_argument()}},
};

}  // namespace

std::span<const Tool> vote_tools() {
    return vote_tool_table;
}

}  // namespace starling::cli
