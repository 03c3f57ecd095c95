// Similarity search: search.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

namespace starling::cli {
namespace {

Result<Value> query_vector_of(const std::string& word) {
    if (word == "-") return written_json(word);
    return word.starts_with('@') ? written_json(word.substr(1)) : typed_value(word);
}

std::string search_hits_text(const Value& hits) {
    std::vector<std::vector<std::string>> rows{{"SCORE", "KEY", "VALUE"}};
    for (const Value& each : list_at(hits, "items")) {
        const auto* score = at(each, "score").as<double>();
        rows.push_back(
            {score == nullptr ? json_text(at(each, "score")) : fmt::format("{:.6g}", *score),
             printable(text_at(each, "key")), value_line(at(each, "value"))});
    }
    return rows.size() == 1 ? std::string("no key matches\n") : table_text(rows);
}

Result<Exit> search_similar(const Invocation& call, Terminal& terminal) {
    const auto top = call.number("top", 1, limits::page_items);
    if (!top) return tl::unexpected(top.error());
    const auto vector = query_vector_of(call.words[1]);
    if (!vector) return tl::unexpected(vector.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const Value::Map body{{"prefix", call.words[0]},
                          {"vector", *vector},
                          {"k", *top},
                          {"where", call.text("where")},
                          {"exact", call.has("exact")},
                          {"with_vectors", call.has("with-vectors")}};
    return print(client->post("/v1/search", body), terminal, search_hits_text);
}

const std::vector<Command> search_table{
    {.name = "search",
     .group = "state",
     .summary = "find the keys whose vectors are most similar to a vector",
     .usage = "PREFIX VECTOR",
     .options = {{"top", "N", "show the N most similar keys, up to 1000", "10", 'k'},
                 {"where", "CONDITION", "consider only values that meet CONDITION"},
                 {"exact", "", "do not use the approximate index"},
                 {"with-vectors", "", "keep the vector field in the values"}},
     .examples = {"starling search memory/ '[0.1, 0.9, 0]' -k 3",
                  R"(starling search memory/ @query.json --where '.customer == "acme"')"},
     .notes = "VECTOR is a JSON list of numbers, @FILE, or - for standard input. The policy must "
              R"(give the prefix a rule such as "vector": {"field": "embedding", "dimensions": )"
              R"(384, "metric": "cosine"}. The metric is cosine, dot or l2. With "index": "hnsw", )"
              "search is approximate. A higher score is more similar; for l2 it is the negated "
              "distance. To find keys, tasks or agents by name, use starling find.",
     .run = search_similar},
};

}  // namespace

std::span<const Command> search_commands() {
    return search_table;
}

}  // namespace starling::cli
