// The tables that are read through the public paged calls. A row has the order of its columns.
#include "base/limits.hpp"
#include "server/documents/fields.hpp"
#include "server/sql/query.hpp"
#include "server/sql/table.hpp"
#include <starling/contract.hpp>
#include <starling/feature.hpp>
#include <starling/limit.hpp>
#include <starling/search.hpp>
#include <starling/task_cost.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace starling::cli {
namespace {

// `row_of` makes a row of each of the page's `items`.
template <class Page, class Item, class RowOf>
Result<SqlPage> sql_page_of(Result<Page> page, std::vector<Item> Page::*items, RowOf row_of) {
    if (!page) return tl::unexpected(page.error());
    SqlPage rows{.last = page->last, .more = page->more};
    for (const Item& item : (*page).*items) rows.rows.push_back(row_of(item));
    return rows;
}

// The text that the column must equal, or an empty one if a call cannot filter by it.
std::string sql_filter_of(const SqlScan& scan, std::string_view column) {
    const auto* text = scan.equal(column).as<std::string>();
    return text != nullptr && text->size() <= limits::key_bytes ? *text : std::string();
}

Result<SqlPage> fetch_history(SqlSession& session, const SqlScan& scan, const std::string& after) {
    if (scan.equal("key").is_null()) {
        return tl::unexpected(sql_invalid(
            "the table history needs a key",
            "add key = '...' or key in (...), or read from state join history using (key)"));
    }
    const std::string key = sql_filter_of(scan, "key");
    if (key.empty() || key.starts_with("starling/")) return SqlPage{};
    const auto row_of = [&](const PastChange& change) -> Value::List {
        return {key,
                change.action == WriteAction::add ? Value(change.amount) : change.value,
                name_of(change.action),
                name_of(change.type),
                change.agent,
                change.reason,
                change.trace,
                number_value(change.written_ms),
                change.node,
                change.version,
                change.value_gone};
    };
    return sql_page_of(session.reader.read(calls::history(key, after)), &HistoryPage::changes,
                       row_of);
}

// A time in milliseconds that no event is before if its text is at least `bound`.
std::uint64_t earliest_event_ms(const std::string& bound) {
    constexpr std::size_t date = 10;
    constexpr std::size_t clock = 8;
    if (bound.size() < date) return 0;
    const std::string of_day = bound.substr(std::min(date + 1, bound.size()), clock);
    for (const std::string& each : {of_day, std::string("00:00:00")}) {
        const auto ms = ms_since_1970(bound.substr(0, date) + 'T' + each + ".000Z");
        if (ms && *ms > 0 && sql_time_text(*ms - 1) < bound) return *ms;
    }
    return 0;
}

Result<SqlPage> fetch_events(SqlSession& session, const SqlScan& scan, const std::string& after) {
    const std::string start = scan.prefix("type").substr(0, limits::key_bytes - 1);
    if (start.starts_with("starling/") || start.find('*') != std::string::npos) return SqlPage{};
    std::uint64_t since_ms = 0;
    for (const SqlBound& bound : scan.bounds) {
        if (bound.column != "time") continue;
        if (bound.op != SqlOperator::above && bound.op != SqlOperator::equal) continue;
        since_ms = std::max(since_ms,
                            earliest_event_ms(sql_comparable_time(*bound.value.as<std::string>())));
    }
    const EventQuery query{.type = start + '*',
                           .after = after,
                           .since_ms = since_ms,
                           .max = 1000,
                           .subject = sql_filter_of(scan, "subject")};
    const auto row_of = [](const CloudEvent& event) -> Value::List {
        return {event.type,  event.subject,    event.data,  number_value(event.published_ms),
                event.id,    event.attributes, event.agent, event.reason,
                event.trace, event.node,       event.place};
    };
    return sql_page_of(session.reader.read(calls::events(query)), &EventPage::events, row_of);
}

Result<SqlPage> fetch_tasks(SqlSession& session, const SqlScan& scan, const std::string& after) {
    auto page = session.reader.read(calls::tasks({.after = after,
                                                  .skill = sql_filter_of(scan, "skill"),
                                                  .trace = sql_filter_of(scan, "trace"),
                                                  .text = sql_filter_of(scan, "id")}));
    if (page && page->partial) session.partial = true;
    return sql_page_of(std::move(page), &TaskPage::tasks, [](const TaskInfo& task) -> Value::List {
        return {task.id,
                task.skill,
                task.key,
                name_of(task.state),
                task.why,
                task.agent,
                task.worker,
                task.winner,
                task.executions,
                number_value(task.offered_ms),
                number_value(task.finished_ms),
                task.trace,
                task.parent,
                task.stuck};
    });
}

double sql_real_of(LimitAmount amount) {
    return static_cast<double>(amount.millionths) / LimitAmount::one;
}

// A row has NULL in the figures of the other kinds, so that any of them can be summed by agent. Its
// names tell it from the other rows, so SQLite assumes that they are never NULL.
Result<SqlPage> fetch_costs(SqlSession& session, const SqlScan& scan,
                            const std::string& /*after*/) {
    if (scan.equal("task").is_null()) {
        return tl::unexpected(sql_invalid(
            "the table costs needs a task",
            "add task = 'ID or KEY', or read from tasks join costs on costs.task = tasks.id"));
    }
    const std::string task = sql_filter_of(scan, "task");
    if (task.empty()) return SqlPage{};
    const auto cost = session.reader.read(calls::task_cost(task));
    if (!cost) return tl::unexpected(cost.error());
    if (cost->partial) session.partial = true;
    const auto seconds = [](std::chrono::nanoseconds time) {
        return std::chrono::duration<double>(time).count();
    };
    constexpr int limit_column = 8;
    SqlPage page;
    const auto add = [&](const std::string& agent, int first, const Value::List& values) {
        constexpr std::size_t columns = 15;
        Value::List& row = page.rows.emplace_back(Value::List{task, agent, ""});
        row.resize(columns - 2);
        row[limit_column] = "";
        std::ranges::copy(values, row.begin() + first);
        row.insert(row.end(), {seconds(cost->took), cost->partial});
    };
    for (const ModelCost& line : cost->models) {
        add(line.agent, 2,
            {line.model, number_value(line.requests), number_value(line.input_tokens),
             number_value(line.output_tokens), number_value(line.cached_tokens),
             seconds(line.took)});
    }
    for (const LimitCost& line : cost->limits)
        add(line.agent, limit_column,
            {line.limit, sql_real_of(line.settled), sql_real_of(line.unsettled)});
    for (const AgentCost& line : cost->agents)
        add(line.agent, 11, {number_value(line.runs), seconds(line.took)});
    return page;
}

Result<SqlPage> fetch_agents(SqlSession& session, const SqlScan& /*scan*/,
                             const std::string& after) {
    auto page = session.reader.read(calls::agents(after));
    if (page && page->partial) session.partial = true;
    const auto row_of = [](const AttachedAgent& agent) -> Value::List {
        return {agent.agent, agent.node, agent.session, texts_value(agent.skills)};
    };
    return sql_page_of(std::move(page), &AgentPage::agents, row_of);
}

Result<SqlPage> fetch_members(SqlSession& session, const SqlScan& /*scan*/,
                              const std::string& after) {
    const auto row_of = [](const Member& member) -> Value::List {
        return {member.id,    member.name, name_of(member.state),        name_of(member.mode),
                member.voter, member.self, texts_value(member.addresses)};
    };
    return sql_page_of(session.reader.read(calls::members(after)), &MemberPage::members, row_of);
}

Value::List sql_row_of(const Decision& decision) {
    Value::List votes;
    for (const Vote& vote : decision.votes) {
        votes.emplace_back(Value::Map{{"elector", vote.elector},
                                      {"option", vote.option},
                                      {"agent", vote.agent},
                                      {"reason", vote.reason}});
    }
    return {decision.name,
            decision.question,
            texts_value(decision.options),
            decision.closed,
            text_or_null(decision.decided),
            decision.why,
            texts_value(decision.electors),
            std::move(votes)};
}

Result<SqlPage> fetch_decisions(SqlSession& session, const SqlScan& /*scan*/,
                                const std::string& after) {
    const auto names =
        session.reader.read(calls::decisions({.after = after, .max = 32}, DecisionScope::all));
    if (!names) return tl::unexpected(names.error());
    std::vector<std::optional<Pending<Decision>>> reads;
    reads.reserve(names->names.size());
    for (const auto& name : names->names)
        reads.push_back(session.reader.ask(calls::decision(name)));
    SqlPage page{.last = names->last, .more = names->more};
    for (auto& read : reads) {
        const auto decision = session.reader.wait(std::move(read));
        if (decision) {
            page.rows.push_back(sql_row_of(*decision));
        } else if (decision.error().code != ErrorCode::not_found) {
            return tl::unexpected(decision.error());
        }
    }
    return page;
}

Result<SqlPage> fetch_limits(SqlSession& session, const SqlScan& /*scan*/,
                             const std::string& after) {
    const auto row_of = [](const LimitState& limit) -> Value::List {
        const auto real = sql_real_of;
        return {limit.name,       limit.unit,       real(limit.amount), real(limit.spent),
                real(limit.held), real(limit.free), limit.resets_ms,    limit.stale};
    };
    return sql_page_of(session.reader.read(calls::list_limits({}, after)), &LimitPage::limits,
                       row_of);
}

Result<SqlPage> fetch_features(SqlSession& session, const SqlScan& /*scan*/,
                               const std::string& after) {
    const auto row_of = [](const FeatureInfo& feature) -> Value::List {
        return {feature.name,
                feature.version,
                feature.fingerprint,
                feature.agent,
                texts_value(feature.nodes),
                number_value(feature.values)};
    };
    return sql_page_of(session.reader.read(calls::features(after)), &FeaturePage::features, row_of);
}

Result<SqlPage> fetch_contracts(SqlSession& session, const SqlScan& /*scan*/,
                                const std::string& after) {
    const auto listed = session.reader.read(calls::list_contracts(after));
    if (!listed) return tl::unexpected(listed.error());
    SqlPage page{.last = listed->last, .more = listed->more};
    for (const ContractVersion& each : listed->contracts) {
        const auto whole = session.reader.read(calls::find_contract(each.label()));
        if (!whole) return tl::unexpected(whole.error());
        page.rows.push_back({each.name, number_value(each.version), each.level, whole->schema,
                             each.entry.agent, number_value(each.entry.written_ms)});
    }
    return page;
}

Result<SqlPage> fetch_search(SqlSession& session, const SqlScan& scan,
                             const std::string& /*after*/) {
    const auto* prefix = scan.equal("prefix").as<std::string>();
    const Value k = scan.equal("k").is_null() ? Value(SearchOptions{}.k) : scan.equal("k");
    const auto* count = k.as<std::int64_t>();
    if (prefix == nullptr || count == nullptr || *count < 1 || *count > 1000) {
        return tl::unexpected(sql_invalid("search needs a prefix, a vector and a k of 1 to 1,000",
                                          "write search('memory/', ?, 10)"));
    }
    const auto vector = sql_vector_of(scan.equal("vector"));
    if (!vector) return tl::unexpected(vector.error());
    const auto hits = session.reader.read(calls::search(*prefix, std::span<const float>(*vector),
                                                        {.k = static_cast<std::uint32_t>(*count)}));
    if (!hits) return tl::unexpected(hits.error());
    session.note_as_of(hits->as_of);
    SqlPage page;
    for (const auto& [entry, score] : hits->items) {
        page.rows.push_back({entry.key, entry.value(), score, entry.agent,
                             number_value(entry.written_ms), *prefix, scan.equal("vector"), k});
    }
    return page;
}

const std::vector<SqlTable> sql_table_list{
    sql_state_table(),
    {"history",
     "The retained changes of a key, newest first. A query must name the keys.",
     "key, version, type, node, action",
     {{"key", SqlType::text, "the key", SqlUse::required},
      {"value", SqlType::json, "the value, element or amount"},
      {"action", SqlType::text, "such as set, del, add, insert or remove"},
      {"type", SqlType::text, "lww, mv, counter, set or strict"},
      {"agent", SqlType::text, "the agent that made the change"},
      {"reason", SqlType::text, "the reason of the change"},
      {"trace", SqlType::text, "the trace of the change"},
      {"time", SqlType::time, "when it was made"},
      {"node", SqlType::text, "the id of the node that made it"},
      {"version", SqlType::text, "the version"},
      {"value_gone", SqlType::integer, "1 if the value is no longer stored"}},
     fetch_history},
    {"events",
     "The retained events in this node's log, except messages and other reserved types.",
     "place",
     {{"type", SqlType::text, "the type", SqlUse::ordered},
      {"subject", SqlType::text, "the subject", SqlUse::equal},
      {"data", SqlType::json, "the data"},
      {"time", SqlType::time, "when it was published", SqlUse::ordered},
      {"id", SqlType::text, "the id"},
      {"attributes", SqlType::json, "further attributes"},
      {"agent", SqlType::text, "the agent that published it"},
      {"reason", SqlType::text, "the reason"},
      {"trace", SqlType::text, "the trace"},
      {"node", SqlType::text, "the id of the node that published it"},
      {"place", SqlType::text, "its offset in this node's log"}},
     fetch_events},
    {"tasks",
     "The tasks that the reachable task replicas store.",
     "id",
     {{"id", SqlType::text, "the id", SqlUse::equal},
      {"skill", SqlType::text, "the skill", SqlUse::equal},
      {"key", SqlType::text, "the idempotency key"},
      {"state", SqlType::text, "waiting, open, awarded, running, done, dead or cancelled"},
      {"why", SqlType::text, "why it waits, is dead or was cancelled"},
      {"agent", SqlType::text, "the agent that offered it"},
      {"worker", SqlType::text, "the agent that runs it or finished it"},
      {"node", SqlType::text, "the id of the worker's node"},
      {"executions", SqlType::integer, "how often a worker began it"},
      {"time", SqlType::time, "when it was offered"},
      {"finished", SqlType::time, "when it ended, or NULL"},
      {"trace", SqlType::text, "the trace", SqlUse::equal},
      {"parent", SqlType::text, "the id of the task whose subtask it is"},
      {"stuck", SqlType::integer, "1 if it hangs, or waits long for a lock"}},
     fetch_tasks},
    {"costs",
     "The cost of a task with its subtasks. A row has an agent's use of a model, its use of a "
     "limit, or its runs. A query must name the tasks.",
     "task, agent, model, limit_name",
     {{"task", SqlType::text, "the id or key of the task", SqlUse::required},
      {"agent", SqlType::text, "the agent that spent it"},
      {"model", SqlType::text, "the model; empty in other rows"},
      {"requests", SqlType::integer, "the requests to the model"},
      {"input_tokens", SqlType::integer, "their input tokens"},
      {"output_tokens", SqlType::integer, "their output tokens"},
      {"cached_tokens", SqlType::integer, "the part of the input from the provider's cache"},
      {"model_seconds", SqlType::real, "their time, as far as it was reported"},
      {"limit_name", SqlType::text, "the limit; empty in other rows"},
      {"settled", SqlType::real, "the settlements and charges"},
      {"unsettled", SqlType::real, "the reservations without a recorded settlement"},
      {"runs", SqlType::integer, "the agent's runs"},
      {"run_seconds", SqlType::real, "their time"},
      {"task_seconds", SqlType::real, "in each row: from the offer to the end, or until now"},
      {"partial", SqlType::integer, "in each row: 1 if the figures may be too low"}},
     fetch_costs},
    {"agents",
     "The agents that are attached to reachable nodes.",
     "agent, node, session, skills",
     {{"agent", SqlType::text, "the name"},
      {"node", SqlType::text, "the id of its node"},
      {"session", SqlType::text, "tells agents of one name apart"},
      {"skills", SqlType::json, "the skills that it serves"}},
     fetch_agents},
    {"members",
     "The nodes of the mesh, as this node sees them.",
     "id",
     {{"id", SqlType::text, "the id"},
      {"name", SqlType::text, "the name"},
      {"state", SqlType::text, "alive, suspect, dead, left or absent"},
      {"mode", SqlType::text, "up, draining or away"},
      {"voter", SqlType::integer, "1 for a voter"},
      {"self", SqlType::integer, "1 for the node that runs the query"},
      {"addresses", SqlType::json, "where other nodes dial it"}},
     fetch_members},
    {"decisions",
     "The stored decisions and votes. Reading them needs a quorum.",
     "name",
     {{"name", SqlType::text, "the name"},
      {"question", SqlType::text, "the question"},
      {"options", SqlType::json, "the options"},
      {"closed", SqlType::integer, "1 if it is closed"},
      {"decided", SqlType::text, "the chosen option, or NULL"},
      {"why", SqlType::text, "why it closed with this outcome"},
      {"electors", SqlType::json, "the electors"},
      {"votes", SqlType::json, "each with elector, option, agent and reason"}},
     fetch_decisions},
    {"limits",
     "The shared limits.",
     "name",
     {{"name", SqlType::text, "the name"},
      {"unit", SqlType::text, "the unit"},
      {"amount", SqlType::real, "the size of the limit"},
      {"spent", SqlType::real, "the amount that is spent"},
      {"held", SqlType::real, "the amount that is reserved"},
      {"free", SqlType::real, "the amount that is left"},
      {"resets", SqlType::time, "when the next period begins, or NULL"},
      {"stale", SqlType::integer, "1 if no quorum confirmed the row"}},
     fetch_limits},
    {"features",
     "The definitions of derived values.",
     "name",
     {{"name", SqlType::text, "the name"},
      {"version", SqlType::integer, "the version"},
      {"fingerprint", SqlType::text, "identifies the code"},
      {"agent", SqlType::text, "the agent that registered this version"},
      {"nodes", SqlType::json, "the ids of the reachable nodes that serve it"},
      {"stored", SqlType::integer, "the number of stored values"}},
     fetch_features},
    {"contracts",
     "Every version of every contract.",
     "name, version",
     {{"name", SqlType::text, "the name"},
      {"version", SqlType::integer, "the version"},
      {"level", SqlType::text, "the compatibility level"},
      {"schema", SqlType::json, "the JSON Schema"},
      {"agent", SqlType::text, "the agent that pushed it"},
      {"time", SqlType::time, "when it was pushed"}},
     fetch_contracts},
    {"search",
     "search(prefix, vector, k) returns the k keys that are most similar to a vector.",
     "key",
     {{"key", SqlType::text, "the key"},
      {"value", SqlType::json, "the value without its vector"},
      {"score", SqlType::real, "higher is more similar"},
      {"agent", SqlType::text, "the agent that wrote it"},
      {"time", SqlType::time, "when it was written"},
      {"prefix", SqlType::text, "an argument: where to search", SqlUse::argument},
      {"vector", SqlType::text, "an argument: a JSON array or float32 blob", SqlUse::argument},
      {"k", SqlType::integer, "an argument: the number of rows, 10 by default", SqlUse::argument}},
     fetch_search},
};

}  // namespace

std::span<const SqlTable> sql_tables() {
    return sql_table_list;
}

Value::Map sql_schema() {
    constexpr auto types =
        std::to_array<std::string_view>({"text", "integer", "real", "json", "time"});
    Value::List tables;
    for (const SqlTable& table : sql_tables()) {
        Value::List columns;
        for (const SqlColumn& column : table.columns) {
            columns.emplace_back(
                Value::Map{{"name", column.name},
                           {"type", types.at(static_cast<std::size_t>(column.type))},
                           {"description", column.description}});
        }
        tables.emplace_back(Value::Map{{"name", table.name},
                                       {"description", table.description},
                                       {"columns", std::move(columns)}});
    }
    return {{"items", std::move(tables)}};
}

}  // namespace starling::cli
