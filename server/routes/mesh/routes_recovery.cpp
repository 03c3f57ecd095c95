// Backups and forced recovery.
#include "node/calls/recovery.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/recovery.hpp>

namespace starling::cli {
namespace {

void post_backup(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string file = in.required("file");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.backup(file), exchange, [file](const Unit&) {
        const auto info = inspect_backup(file);
        return Value::Map{{"file", file}, {"complete", info && info->complete}};
    });
}

void post_recover(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const bool force = in.flag("force");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::recover(force)), exchange,
                [](const RecoveryReport& report) { return document_of(report); });
}

const std::vector<Route> recovery_route_table{
    {"POST",
     "/v1/backup",
     local_route,
     "Backup",
     "backs up the running node, with the mesh's agreed data, to a new file",
     post_backup,
     {{"file", "an absolute path on the node's machine", Field::text, Field::required}},
     Answer::late},
    {"POST",
     "/v1/recover",
     local_route,
     "Recovery",
     "makes this node the only voter, after a majority of the voters is lost",
     post_recover,
     {{"force", "recover, and accept the loss of data; otherwise this is a dry run", Field::flag}},
     Answer::late},
};

}  // namespace

std::span<const Route> recovery_routes() {
    return recovery_route_table;
}

}  // namespace starling::cli
