// Tools of a model: features.
#include "server/tools/tools.hpp"

#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/feature.hpp>

namespace starling::cli {
namespace {

void get_model_feature(ToolCall& call) {
    Fields& in = call.arguments;
    FeatureQuery query{
        .name = in.required("name"), .subject = in.required("subject"), .trace = call.trace};
    if (in.has("max_age_seconds")) query.max_age = call.seconds("max_age_seconds");
    if (const auto error = in.error()) return call.answer.refuse(*error);
    call.answer.keep(call.node.follow(calls::await_feature(query),
                                      [answer = call.answer](const Result<FeatureValue>& found) {
                                          if (!found) return answer.refuse(found.error());
                                          answer.give({{"value", found->value},
                                                       {"agent", found->by},
                                                       {"age", duration_text(found->age)}});
                                      }));
}

void list_model_features(ToolCall& call) {
    const std::string after = call.arguments.text("after");
    if (const auto error = call.arguments.error()) return call.answer.refuse(*error);
    call.answer.give(call.node.ask(calls::features(after)), [](const FeaturePage& page) {
        return shown_page(page, shown_each(page.features, [](const FeatureInfo& feature) {
                              return Value::Map{{"name", feature.name},
                                                {"agent", feature.agent},
                                                {"served", !feature.nodes.empty()}};
                          }));
    });
}

const std::vector<Tool> feature_tool_table{
    {"feature_get",
     "Returns a feature: a derived value such as a customer's risk score. If no stored value is "
     "recent enough, the agent that serves the feature computes one.",
     Tool::changes,
     get_model_feature,
     "value:any agent age",
     {{"name", "from feature_list", Field::text, Field::required},
      {"subject", "what the value is about, such as a customer", Field::text, Field::required},
      ranged("max_age_seconds", "the oldest acceptable value; default any", {0, 366ULL * 86'400})}},
    {"feature_list",
     "Lists the features that agents have defined.",
     Tool::reads,
     list_model_features,
     "items:[(name agent served:bool)] more_after?",
     {cursor_argument()}},
};

}  // namespace

std::span<const Tool> feature_tools() {
    return feature_tool_table;
}

}  // namespace starling::cli
