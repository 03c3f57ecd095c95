
#include "base/via_address.hpp"
#include "cli/bid_texts.hpp"
#include "cli/terminal.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include <starling/policy.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace starling::cli {
namespace {

using std::chrono::milliseconds;

std::string brief(const std::string& id) {
    return id.substr(0, 8);
}

std::string shown_name(const Value& member) {
    const std::string name = printable(text_at(member, "name"));
    return name.empty() ? brief(text_at(member, "id")) : name;
}

std::string first_address(const Value& member) {
    const auto& addresses = list_at(member, "addresses");
    const auto* address = addresses.empty() ? nullptr : addresses.front().as<std::string>();
    return address == nullptr ? "-" : printable(*address);
}

std::string age_text(const Value& map, std::string_view key) {
    if (at(map, key).is_null()) return "-";
    return duration_text(milliseconds(number_at(map, key)));
}

std::string state_text(const Value& member) {
    const std::string mode = text_at(member, "mode");
    const std::string state = text_at(member, "state");
    return mode == "up" || state != "alive" ? state : state + " " + mode;
}

std::string seen_text(const Value& member) {
    return flag_at(member, "self") ? "this node" : age_text(member, "last_heard_ms");
}

std::string vote_text(const Value& member) {
    if (flag_at(member, "vacant")) return "vacant seat";
    if (flag_at(member, "voter")) return "voter";
    if (!at(member, "ephemeral_ms").is_null()) return "ephemeral";
    return flag_at(member, "spare") ? "spare" : "-";
}

std::string member_name_text(const std::string& id, const Value::List& members) {
    const auto member =
        std::ranges::find_if(members, [&](const Value& each) { return text_at(each, "id") == id; });
    return member == members.end() ? brief(id) : shown_name(*member);
}

// A connection stays open for a while after it is cut, so with a map only a hop counts as direct.
std::string member_path_text(const Value& member, const Value::List& members, const Value& status) {
    const std::string state = text_at(member, "state");
    if (state != "alive" && state != "suspect") return "-";
    const auto& via = list_at(member, "via");
    if (const auto* first = via.empty() ? nullptr : via.front().as<std::string>()) {
        return fmt::format("via {} ({} hops)", member_name_text(*first, members), via.size() + 1);
    }
    if (!flag_at(status, "has_map")) return flag_at(member, "linked") ? "direct" : "-";
    const bool is_hop = std::ranges::any_of(list_at(member, "hops"), [&](const Value& hop) {
        return text_at(hop, "id") == text_at(status, "id");
    });
    return is_hop ? "direct" : "-";
}

std::vector<std::string> member_row(const Value& member, const std::string& path) {
    return {shown_name(member),
            state_text(member),
            first_address(member),
            brief(text_at(member, "id")),
            std::to_string(number_at(member, "incarnation")),
            vote_text(member),
            path,
            seen_text(member)};
}

std::string counted(std::int64_t count, std::string_view what) {
    return count == 0 ? std::string{} : fmt::format(" · {} {}", count, what);
}

std::string trouble_text(const Value& status) {
    return counted(number_at(status, "suspect"), "suspect") +
           counted(number_at(status, "dead"), "dead") + counted(number_at(status, "left"), "left") +
           counted(number_at(status, "absent"), "absent") +
           counted(number_at(status, "removed"), "removed");
}

std::string margin_text(const Value& status) {
    const auto needed = number_at(status, "voters_needed");
    if (number_at(status, "voters_available") < needed) {
        return fmt::format("no quorum ({} needed)", needed);
    }
    const auto margin = number_at(status, "failures_tolerated");
    if (margin == 0) return "no more may fail";
    return fmt::format("{} more may fail", margin);
}

// Empty if the list is.
std::string member_names_text(const Value& status, std::string_view list, const char* lead) {
    std::string text;
    for (const Value& member : list_at(status, list)) {
        const auto* name = member.as<std::string>();
        if (name != nullptr) text += (text.empty() ? lead : ", ") + printable(*name);
    }
    return text;
}

std::string voters_text(const Value& status) {
    return fmt::format("{} of {} available, {}{}{}{}{}", number_at(status, "voters_available"),
                       number_at(status, "voters"), margin_text(status),
                       counted(number_at(status, "vacant_seats"), "vacant"),
                       counted(number_at(status, "removed_voters"), "removed"),
                       counted(number_at(status, "spares"), "spare"),
                       member_names_text(status, "voters_awaited", " · waiting for "));
}

// Whether there are enough spares for a mesh that survives more failures.
bool could_have_more_voters(const Value& status) {
    const auto voters = number_at(status, "voters");
    return voters < 5 && number_at(status, "voters_available") == voters &&
           number_at(status, "spares") >= 2;
}

// A node that is joining reaches no quorum yet, nor does a mesh whose second voter is copying.
bool has_lost_quorum(const Value& status) {
    const bool is_short =
        number_at(status, "voters_available") < number_at(status, "voters_needed");
    const bool is_cut_off = number_at(status, "links") == 0;
    if (is_cut_off) return is_short && flag_at(status, "ready");
    return is_short && !trouble_text(status).empty();
}

// Such a node cannot tell whether the voters run. One behind relays reaches no voter if they fail.
bool hears_no_peer(const Value& status) {
    const std::string address = first_address(status);
    return flag_at(status, "unreached") ||
           (relay_in(address) && number_at(status, "voters_available") == 0);
}

std::string free_text(const Value& status) {
    if (at(status, "free_bytes").is_null()) return {};
    return fmt::format(", {} MiB free", number_at(status, "free_bytes") / (1024 * 1024));
}

std::string links_text(const Value& status) {
    const auto count = number_at(status, "links");
    if (!flag_at(status, "unreached")) {
        const auto routed = number_at(status, "routed_links");
        return fmt::format("{} up{}, membership {}", count,
                           routed == 0 ? "" : fmt::format(" ({} through other members)", routed),
                           flag_at(status, "converged") ? "converged" : "spreading");
    }
    return fmt::format("{} up, but no other node can reach this one", count);
}

// What to do about it.
std::string advice_text(const Value& status) {
    const std::string address = first_address(status);
    if (const auto relay = relay_in(address)) {
        return fmt::format("start a member with --relay at {}, and open its port", *relay);
    }
    return fmt::format(
        "other nodes must connect to {}: pass another address with --advertise, publish the port, "
        "open the firewall, or name a relay with --via",
        address);
}

std::string kept_text(const Value& status) {
    constexpr std::int64_t mib = 1024 * 1024;
    return fmt::format("{} of {} MiB", number_at(status, "history_bytes") / mib,
                       number_at(status, "history_limit") / mib);
}

std::string replica_text(const Value& status) {
    if (!flag_at(status, "ready") && text_at(status, "mode") != "draining")
        return "still loading from other nodes";
    if (at(status, "as_of_ms").is_null()) return "may be stale; its age is unknown";
    const std::string age = age_text(status, "as_of_ms");
    return age == "now" ? "up to date" : "up to date as of " + age + " ago";
}

std::string mesh_text(const Value& status) {
    const std::string name = printable(text_at(status, "mesh_name"));
    return fmt::format("{} ({})", name.empty() ? "without a name" : name,
                       brief(text_at(status, "mesh")));
}

}  // namespace

std::string rules_text(const std::string& version, const Value& policy) {
    if (version.empty()) return "none yet; any agent may apply a policy";
    const std::size_t count = policy_warnings(policy).size();
    const std::string head = count == 0
                                 ? "policy " + version
                                 : fmt::format("policy {} ({} warning{}: starling policy show)",
                                               version, count, count == 1 ? "" : "s");
    const Value& allowed = at(policy, "may_apply");
    if (allowed.is_null()) return head + "; any agent may change it";
    std::string agents;
    if (const auto* name = allowed.as<std::string>()) agents = printable(*name) + ", ";
    for (const Value& agent : list_at(policy, "may_apply")) {
        if (const auto* name = agent.as<std::string>()) agents += printable(*name) + ", ";
    }
    return head + "; changed only by " + agents + "the root key";
}

std::string status_text(const Value& status, const std::string& rules) {
    std::vector<std::vector<std::string>> rows{
        {"node", shown_name(status) + (flag_at(status, "ready") ? "  ready" : "  not ready")},
        {"id", text_at(status, "id")},
        {"mesh", mesh_text(status)},
        {"address", first_address(status) + "  (bound to " + text_at(status, "bound") + ")"},
        {"mode",
         text_at(status, "mode") + (flag_at(status, "voter") ? ", votes in registers" : "")},
        {"members",
         fmt::format("{} alive{}{}", number_at(status, "alive"), trouble_text(status),
                     member_names_text(status, "stalled_members", " · disk stalled on "))},
        {"voters", voters_text(status)},
        {"links", links_text(status)},
        {"state", replica_text(status)},
        {"rules", rules},
        {"history", kept_text(status)},
        {"journal",
         "oldest unsynced batch " + age_text(status, "oldest_batch_ms") + free_text(status)},
    };
    if (const std::string release = text_at(status, "version"); !release.empty())
        rows.push_back({"version", printable(release)});
    if (flag_at(status, "needs_recovery")) {
        rows.push_back({"advice",
                        "too many voters lost or restored their disks: run starling "
                        "mesh recover"});
    } else if (has_lost_quorum(status) && !hears_no_peer(status)) {
        rows.push_back({"advice",
                        "start the missing voters; if they are permanently lost, run "
                        "starling mesh recover"});
    }
    if (hears_no_peer(status)) rows.push_back({"advice", advice_text(status)});
    if (could_have_more_voters(status)) {
        rows.push_back({"advice", R"(to survive more failures, add "voters": {"count": "auto"} )"
                                  "to the policy, if the spares are permanent"});
    }
    return table_text(rows);
}

std::string members_text(const Value::List& members, const Value& status) {
    std::vector<std::vector<std::string>> rows{
        {"NODE", "STATE", "ADDR", "ID", "INC", "VOTES", "PATH", "SEEN"}};
    for (const Value& member : members) {
        rows.push_back(member_row(member, member_path_text(member, members, status)));
    }
    return table_text(rows) +
           fmt::format("{} nodes · mesh {}{}\n", members.size(), mesh_text(status),
                       trouble_text(status)) +
           "voters: " + voters_text(status) + '\n';
}

std::string agents_text(const Value::List& agents, const Value::List& members) {
    std::vector<std::vector<std::string>> rows{{"AGENT", "NODE", "SKILLS"}};
    Value::List workers;
    for (const Value& agent : agents) {
        const std::string name = printable(text_at(agent, "agent"));
        std::string skills;
        for (const Value& skill : list_at(agent, "skills")) {
            const auto* text = skill.as<std::string>();
            if (text != nullptr) skills += (skills.empty() ? "" : ", ") + printable(*text);
        }
        rows.push_back({name.empty() ? "-" : name,
                        member_name_text(text_at(agent, "node"), members),
                        skills.empty() ? "-" : skills});
        for (const Value& worker : list_at(agent, "workers")) {
            workers.emplace_back(Value::Map{
                {"agent", rows.back()[0]}, {"node", rows.back()[1]}, {"worker", worker}});
        }
    }
    if (agents.empty()) return "no agents\n";
    return table_text(rows) + (workers.empty() ? "" : '\n' + workers_text(workers));
}

std::string member_event_text(const Value& event) {
    const std::string phase = text_at(event, "phase");
    if (phase == "caught_up") return "--- changes from here on";
    if (phase == "lagged") return "--- some changes were missed; members again:";
    const Value& member = at(event, "member");
    const std::string before = text_at(event, "before");
    const std::string cause = text_at(event, "cause");
    return fmt::format("{}  {}{}{}", shown_name(member), before.empty() ? "" : before + " -> ",
                       state_text(member), cause.empty() ? "" : "  (" + cause + ")");
}

}  // namespace starling::cli
