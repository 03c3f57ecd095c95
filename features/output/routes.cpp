// The output of tasks (starling/task_output.hpp).
#include "server/documents/documents.hpp"
#include "server/http/headers.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/request_headers.hpp"
#include <starling/task_output.hpp>

#include <memory>

namespace starling::cli {
namespace {

// A reader's request, which moves on from page to page.
struct OutputRequest {
    std::string task;
    std::string after;
    bool subtasks = false;

    [[nodiscard]] calls::Request<OutputPage> next(std::chrono::nanoseconds wait) const {
        return subtasks ? calls::task_tree_output(task, after, wait)
                        : calls::task_output(task, after, wait);
    }
};

Value::Map chunk_document(const OutputChunk& chunk, bool has_source) {
    Value::Map document{{"index", static_cast<std::int64_t>(chunk.index)},
                        {"data", chunk.data},
                        {"step", chunk.step},
                        {"cursor", chunk.cursor},
                        {"void", chunk.is_void}};
    if (!has_source) return document;
    document["task"] = chunk.task;
    document["skill"] = chunk.skill;
    document["agent"] = chunk.agent;
    if (!chunk.failure.empty()) document["failure"] = chunk.failure;
    if (const auto& question = chunk.question) {
        const Value::List options(question->options.begin(), question->options.end());
        document["question"] = Value::Map{{"id", question->id},
                                          {"text", question->text},
                                          {"options", options},
                                          {"to", question->to},
                                          {"open", question->is_open}};
    }
    return document;
}

EmittedChunk emitted_chunk_in(Fields& in) {
    if (in.has("step") && in.has("part")) in.fault("a chunk has a step or a part, not both");
    return {in.required_value("data"), in.text("step") + in.text("part"), in.has("part"),
            in.flag("restarts")};
}

Emission emission_in(Fields& in) {
    auto chunks = objects_in(in, "chunks", emitted_chunk_in);
    if (!chunks) in.fault(chunks.error().field, chunks.error().message);
    return {{in.required("task"), in.required("epoch")},
            std::move(chunks).value_or(std::vector<EmittedChunk>()),
            in.number("number", 0)};
}

void emit_chunks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const auto runs = objects_in(in, "runs", emission_in);
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!runs) return exchange.fail(runs.error());
    answer_with(node.ask(calls::emit_outputs(*runs)), exchange, [](const EmitReports& reports) {
        Value::List items;
        for (const EmitReport& report : reports.items) {
            Value::Map item{{"counts", report.counts}};
            if (report.error) item["error"] = document_of(*report.error);
            items.emplace_back(std::move(item));
        }
        return Value::Map{{"items", std::move(items)}};
    });
}

bool is_failure_of_task(const Error& error) {
    return error.name == "dead_lettered" || error.name == "task_cancelled";
}

void list_chunks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const OutputRequest wanted{path_rest(request, "/v1/output/"), in.text("after"),
                               in.flag("subtasks")};
    const auto wait = in.duration("wait_ms", {});
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto respond = [exchange, wanted](const Result<OutputPage>& read) {
        // The failure of the task is no failure of this request.
        if (!read && !is_failure_of_task(read.error())) return exchange.fail(read.error());
        const OutputPage page = read.value_or(OutputPage{{}, wanted.after, true});
        Value::List items;
        for (const OutputChunk& chunk : page.items) {
            items.emplace_back(chunk_document(chunk, wanted.subtasks));
        }
        Value::Map document{
            {"items", std::move(items)}, {"last", page.last}, {"ended", page.ended}};
        if (!read) document["error"] = document_of(read.error());
        exchange.reply(Value(std::move(document)));
    };
    auto asked = wanted.next(wait);
    calls::Stream<OutputPage> stream{std::move(asked.call), std::move(asked.read)};
    keep_while_connected(node.follow(std::move(stream), respond), exchange);
}

// An EventSource reconnects whenever a stream ends, unless the response has another status than
// 200. The last event of an output has this id, so the node can tell it to stop.
constexpr std::string_view last_output_event = "end";

// Asks for the next page only when the client has read the last one.
class ChunkStream : public std::enable_shared_from_this<ChunkStream> {
public:
    ChunkStream(Node& node, OutputRequest wanted, const Exchange& exchange)
        : node_(node), wanted_(std::move(wanted)), exchange_(exchange) {}

    // The first response decides the status, so an unknown task is a 404.
    void begin() {
        node_.ask(wanted_.next({}))
            .then([self = shared_from_this()](const Result<OutputPage>& page) {
                if (!page && page.error().name != "no_quorum" && !is_failure_of_task(page.error()))
                    return self->exchange_.fail(page.error());
                self->exchange_.begin_stream([] {});
                self->take(page);
            });
    }

private:
    void ask() {
        if (!exchange_.is_open()) return;
        if (!exchange_.has_room()) {
            return exchange_.when_drained([self = shared_from_this()] { self->ask(); });
        }
        node_.ask(wanted_.next(std::chrono::seconds{5}))
            .then(
                [self = shared_from_this()](const Result<OutputPage>& page) { self->take(page); });
    }

    void take(const Result<OutputPage>& page) {
        if (!page) {
            const Error& error = page.error();
            if (error.name == "no_quorum") return ask();
            return exchange_.end_stream(error, is_failure_of_task(error) ? last_output_event : "");
        }
        for (const OutputChunk& chunk : page->items) {
            exchange_.push("chunk", json_text(chunk_document(chunk, wanted_.subtasks)),
                           chunk.cursor);
        }
        wanted_.after = page->last;
        if (!page->ended) return ask();
        exchange_.push("end", "{}", last_output_event);
        exchange_.end_stream();
    }

    Node& node_;
    OutputRequest wanted_;
    Exchange exchange_;
};

void stream_chunks(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = header_in(request, "last-event-id").value_or(in.text("after"));
    OutputRequest wanted{path_rest(request, "/v1/watch/output/"), after, in.flag("subtasks")};
    if (const auto error = in.error()) return exchange.fail(*error);
    if (after == last_output_event) return exchange.reply(HttpResponse{.status = 204});
    if (!exchange.be_patient()) return;
    std::make_shared<ChunkStream>(node, std::move(wanted), exchange)->begin();
}

constexpr Field chunk_cursor_field{"after", "only items after the one with this cursor"};
constexpr Field subtasks_output_field{
    "subtasks", "include its subtasks at any depth, and the questions for which they wait",
    Field::flag};

const std::vector<Route> output_route_table{
    {"POST",
     "/v1/output",
     needs(scope::work),
     "EmitReports",
     "adds chunks to the output of running tasks, without waiting for a disk",
     emit_chunks,
     {{"runs",
       "each {task, epoch, number, chunks: [{data, step or part, restarts}]}; the node ignores a "
       "number that does not rise",
       Field::maps, Field::required}}},
    {"GET",
     "/v1/output/{task}",
     needs(scope::read | scope::work),
     "OutputPage",
     "reads a page of the output of a task",
     list_chunks,
     {chunk_cursor_field,
      subtasks_output_field,
      {"wait_ms", "how long to wait for the first item", Field::duration}},
     Answer::late},
    {"GET",
     "/v1/watch/output/{task}",
     needs(scope::read | scope::work),
     "OutputStream\n204 none `Last-Event-ID` names the last event, so an EventSource stops.\n"
     "404 Error The task does not exist.",
     "streams the output of a task until the task ends",
     stream_chunks,
     {chunk_cursor_field, subtasks_output_field},
     Answer::events},
};

}  // namespace

std::span<const Route> output_routes() {
    return output_route_table;
}

}  // namespace starling::cli
