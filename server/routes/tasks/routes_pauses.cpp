// Pauses and permits of skills (starling/pause.hpp).
#include "node/calls/pauses.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

namespace starling::cli {
namespace {

constexpr std::string_view pause_path = "/v1/pauses/";
constexpr std::chrono::milliseconds pause_stored_within{4000};

void pause_the_skill(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    PauseOptions options{.reason = in.text("reason"),
                         .agent = in.text("agent"),
                         .timeout = in.duration("timeout_ms", pause_stored_within)};
    if (in.has("duration_ms")) options.duration = in.duration("duration_ms", {});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::pause_skill(path_rest(request, pause_path), options)), exchange,
                shown_document);
}

void resume_the_skill(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = request.body.empty() ? Fields::of_query(request) : Fields::of_body(request);
    const auto timeout = in.duration("timeout_ms", pause_stored_within);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::resume_skill(path_rest(request, pause_path), timeout)), exchange,
                shown_document);
}

void list_paused_skills(Node& node, const HttpRequest& request, const Exchange& exchange) {
    if (const auto error = Fields::of_query(request).error()) return exchange.fail(*error);
    answer_with(node.ask(calls::paused_skills()), exchange, shown_document);
}

void yield_the_permit(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Award award{path_rest(request, "/v1/tasks/", "/yield"), in.required("epoch")};
    const bool yields = in.flag("yields", true);
    const auto yield = in.flag("slot") ? calls::yield_slot : calls::yield_permit;
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_while_connected(node, yield(award, yields), exchange, shown_document);
}

constexpr Field pause_timeout_field{"timeout_ms", "how long to wait for a quorum", Field::duration};

const std::vector<Route> pause_route_table{
    {"GET", "/v1/pauses", needs(scope::read | scope::work), "PauseList", "lists the paused skills",
     list_paused_skills},
    {"POST",
     "/v1/pauses/{skill}",
     needs(scope::admin),
     "Pause",
     "pauses a skill: none of its tasks starts, at any node",
     pause_the_skill,
     {{"duration_ms", "resume after this time; by default the pause has no end", Field::duration},
      {"reason", "a human-readable reason"},
      {"agent", "the agent name to act as"},
      pause_timeout_field},
     Answer::late},
    {"DELETE",
     "/v1/pauses/{skill}",
     needs(scope::admin),
     "ResumedSkill",
     "resumes a skill",
     resume_the_skill,
     {pause_timeout_field},
     Answer::late},
    {"POST",
     "/v1/tasks/{task}/yield",
     needs(scope::work),
     "Report If `counts` is false, the task was reassigned.",
     "lets handlers that return from a wait use the permit of one that waits for a lock",
     yield_the_permit,
     {epoch_field,
      {"yields", "default true; false takes the permit back, and responds when there is room",
       Field::flag},
      {"slot",
       "lend the slot instead, while the handler only waits for a quorum; repeat the request "
       "with yields=false until it counts",
       Field::flag}},
     Answer::late},
};

}  // namespace

std::span<const Route> pause_routes() {
    return pause_route_table;
}

}  // namespace starling::cli
