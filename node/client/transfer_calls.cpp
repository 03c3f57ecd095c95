#include "node/calls/transfer.hpp"
#include "node/client/questions.hpp"
#include "node/kit/key_records.hpp"

#include <utility>

namespace starling::calls {

Request<KeyRecordPage> export_keys(const std::string& prefix, const std::string& after) {
    return detail::request_of(node::ExportAsk{prefix, after});
}

Request<ImportProgress> import_keys(const std::vector<KeyRecord>& records, ExistingKeys existing) {
    for (const KeyRecord& record : records) {
        auto fault = node::fault_in_record(record);
        if (fault) return detail::refused_request<ImportProgress>(std::move(*fault));
    }
    return detail::request_of(node::ImportAsk{records, existing});
}

}  // namespace starling::calls
