#include "cli/demo/orders.hpp"

#include "server/common/json.hpp"

#include <fmt/format.h>

#include <array>
#include <string_view>
#include <utility>

namespace starling::cli::demo {
namespace {

constexpr auto customers = std::to_array<std::string_view>(
    {"Borealis", "Cobalt", "Dunmore", "Everly", "Fjordline", "Granite", "Halcyon"});

// Each item with its price in euros.
constexpr auto catalogue_items = std::to_array<std::pair<std::string_view, std::int64_t>>(
    {{"lamp", 35}, {"chair", 80}, {"shelf", 55}, {"kettle", 25}, {"monitor", 120}});

}  // namespace

Order order_of(std::uint64_t number) {
    const std::uint64_t index = number - first_order;
    const auto& [item, price] = catalogue_items[index * 3 % catalogue_items.size()];
    Order order{.number = number,
                .id = fmt::format("o-{}", number),
                .customer = std::string(customers[index % customers.size()]),
                .item = std::string(item),
                .units = static_cast<std::int64_t>((index * 7 + 3) % 11) + 1,
                .express = index % 4 == 1,
                .late = index % 15 == 1,
                .disputed = index % 45 == 1};
    if (order.disputed) {
        order.customer = "Acme";
        order.units += 20;
        order.express = true;
    }
    order.euros = order.units * price;
    return order;
}

Value order_document(const Order& order) {
    return Value::Map{{"number", static_cast<std::int64_t>(order.number)},
                      {"customer", order.customer},
                      {"item", order.item},
                      {"units", order.units},
                      {"euros", order.euros},
                      {"express", order.express}};
}

Order order_in(const Value& document) {
    return order_of(static_cast<std::uint64_t>(number_at(document, "number")));
}

}  // namespace starling::cli::demo
