// Calls and stored records extend their released layouts, and released records keep their bytes.
#include "node/calls/layouts.hpp"

#include "base/hash.hpp"
#include "features/derived/service/feature_records.hpp"
#include "features/ladder/service/escalation.hpp"
#include "features/questions/service/question_record.hpp"
#include "features/schedules/service/schedule_record.hpp"
#include "gossip/authority.hpp"
#include "node/calls/all_asks.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/services/gates/gatekeeper.hpp"
#include "node/services/groups/records/departed_floors.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "node/services/limits/limit_record.hpp"
#include "node/services/limits/local_share.hpp"
#include "node/services/owned/task_holds.hpp"
#include "node/services/owned/task_locks.hpp"
#include "node/services/votes/vote_record.hpp"
#include "quorum/intent.hpp"
#include "runtime/backend/frame_socket.hpp"

#include <catch2/catch.hpp>
#include <cxxabi.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <typeinfo>
#include <vector>

namespace starling::node::layouts_test {
namespace {

using Words = std::vector<std::string>;

using Records = std::tuple<FeatureDefinition, StoredFeature, GatekeeperRecord, LadderRecord,
                           LimitRecord, StoredShare, LevelRecord, QuestionRecord, ScheduleRecord,
                           VoteRecord, GroupRecord, SlotRecord, gossip::Rotations, DepartedPage,
                           TaskHoldRecord, TaskLockRecord, quorum::Commit>;

Words words_of(std::string text) {
    std::ranges::replace(text, ',', ' ');
    std::istringstream in(text);
    Words words;
    for (std::string word; in >> word;) words.push_back(word);
    return words;
}

std::vector<Words> lines_of(const std::string& name) {
    const char* root = std::getenv("STARLING_SOURCE_DIR");
    std::ifstream file(std::string(root == nullptr ? "." : root) + "/tests/released/" + name);
    std::vector<Words> lines;
    for (std::string line; std::getline(file, line);) lines.push_back(words_of(line));
    REQUIRE_FALSE(lines.empty());
    return lines;
}

std::string type_name(const std::type_info& type) {
    if (type == typeid(std::string)) return "string";
    if (type == typeid(Duration)) return "Duration";
    const std::unique_ptr<char, void (*)(void*)> full(
        abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), std::free);
    std::string name = full.get();
    for (const std::string_view part : {"starling::", " ", ","}) {
        for (auto at = name.find(part); at != std::string::npos; at = name.find(part)) {
            name.erase(at, part.size());
        }
    }
    return name;
}

// GCC and Clang end it with "= Enum::name]".
template <auto Enumerator>
const char* signature_with() {
    return __PRETTY_FUNCTION__;
}

template <class Enum, std::size_t... Numbers>
Words enumerators(std::index_sequence<Numbers...> /*numbers*/) {
    Words names{signature_with<static_cast<Enum>(Numbers)>()...};
    for (std::string& name : names) {
        name.pop_back();
        name.erase(0, name.find_last_of(": )") + 1);
    }
    return names;
}

template <class T>
Bytes field_bytes(const T& value) {
    Bytes bytes;
    Writer out(bytes);
    write_field(out, value);
    return bytes;
}

// Describes each call by its two types, each enum by its values, and each struct by its fields. A
// field is `name:type`, and a later field is `name:type=default`.
struct Layouts {
    Hasher hash{"starling/v1/call-layout"};  // its input must stay as defe4e27 defined it
    std::map<std::string, Words> lines;
    std::set<std::string> enums;
    std::set<std::string> response_enums;
    std::string call_layout;
    bool is_response = true;

    template <class... Asks, class... Stored>
    Layouts(const AskList<Asks...>* /*asks*/, const std::tuple<Stored...>* /*records*/) {
        add<Error>();
        is_response = false;
        ((hash.add(std::uint64_t{Asks::call.number}), add_to_call(Asks::call, &Layouts::add<Asks>)),
         ...);
        is_response = true;
        (add_to_call(Asks::call, &Layouts::add<typename Asks::Answer>), ...);
        call_layout = hash.finish().hex().substr(0, 16);
        hash = Hasher("unused");
        add<io::LocalNodeState>();
        is_response = false;
        (add<Stored>(), ...);
    }

    void add_to_call(Call call, std::string (Layouts::*add_type)()) {
        lines["call-" + std::to_string(call.number)].push_back((this->*add_type)());
    }

    template <class T>
    std::string add() {
        std::string name = type_name(typeid(T));
        if constexpr (IsVector<T>::value || IsOptional<T>::value) {
            hash.add(IsVector<T>::value ? "list" : "optional");
            name = add<typename T::value_type>() + (IsVector<T>::value ? "*" : "?");
        } else if constexpr (Closed<T>) {
            constexpr auto last = static_cast<std::uint64_t>(last_of(T{}));
            hash.add("enum").add(last);
            lines[name] = enumerators<T>(std::make_index_sequence<last + 1>());
            (is_response ? response_enums : enums).insert(name);
        } else if constexpr (Described<T> || requires(T value) { value.each(AnyField{}); }) {
            lines[name] = fields_of(T{});
        } else {
            hash.add(field_bytes(T{}));
        }
        hash.add("end");
        return name;
    }

    // One visitor for all structs, so that it is compiled once for each type of field.
    template <bool HasLater>
    struct FieldVisitor {
        Layouts& layouts;
        Words& fields;
        Words names{};

        template <class Field>
        void operator()(std::string_view name, const Field& field) const {
            layouts.hash.add(name);
            take(std::string(name), field);
        }

        template <class Field>
        void operator()(const Field& field) const {
            take(names.at(fields.size()), field);
        }

        template <class Field>
        void take(const std::string& name, [[maybe_unused]] const Field& field) const {
            fields.push_back(name + ':' + layouts.add<Field>());
            if constexpr (HasLater) fields.back() += '=' + to_hex(field_bytes(field));
        }
    };

    template <class T>
    Words fields_of(const T& defaults) {
        constexpr bool has_own_later = requires {
            T::later_fields(defaults);
        };
        Words fields;
        std::size_t later = 0;
        if constexpr (Described<T>) {
            each_field(defaults, FieldVisitor<DescribedLater<T>>{*this, fields});
            if constexpr (DescribedLater<T>) later = later_fields(defaults).count;
        } else if constexpr (requires { T::field_names; }) {
            defaults.each(FieldVisitor<has_own_later>{*this, fields, words_of(T::field_names)});
            if constexpr (has_own_later) later = T::later_fields(defaults).count;
        }
        for (std::size_t i = 0; later > 0 && i + later < fields.size(); ++i) {
            fields[i].erase(fields[i].find('='));
        }
        return fields;
    }

    // `released` is a line of layouts.txt.
    [[nodiscard]] bool extends(const Words& released) const {
        const std::string& name = released.front();
        if (!lines.contains(name)) return false;
        const Words& now = lines.at(name);
        const auto [lost, added] =
            std::mismatch(released.begin() + 1, released.end(), now.begin(), now.end());
        // A released client fails to decode a response with an enum value that it does not know.
        const bool is_open_enum = enums.contains(name) && !response_enums.contains(name);
        const auto is_later = [](const std::string& word) {
            return word.find('=') != std::string::npos;
        };
        return lost == released.end() && (is_open_enum || std::all_of(added, now.end(), is_later));
    }
};

Layouts current_layouts() {
    return {static_cast<const AllAsks*>(nullptr), static_cast<const Records*>(nullptr)};
}

// Clients only read these structs, and no frame or journal holds one, so a node writes all fields.
bool is_written_whole(const std::string& name) {
    const Words names = words_of(
        "Assignment BeginReport Entry EventPage GroupInfo KeyPrefix KeyRule Member OutputChunk "
        "Overview OverviewSkill PastChange RecordedCall StateChange Status TaskReplay TaskStep "
        "node::ScanPage");
    return std::ranges::count(names, name) > 0;
}

TEST_CASE("calls and records differ from the released ones only by later fields", "[released]") {
    Layouts layouts = current_layouts();
    for (Words released : lines_of("layouts.txt")) {
        if (is_written_whole(released.front())) {
            for (std::string& word : released) word = word.substr(0, word.find('='));
        }
        // Clients of 0.4.0 still send this field, which a node skips. No other may take its place.
        if (released.back() == "is_single_copy:bool=c2") {
            released.pop_back();
            CHECK(layouts.lines[released.front()].size() == released.size() - 1);
        }
        const bool is_extended = layouts.extends(released);
        CAPTURE(released, layouts.lines[released.front()]);
        CHECK(is_extended);
    }
}

TEST_CASE("a removed, moved, retyped or required new field is not an extension", "[released]") {
    Layouts layouts = current_layouts();
    layouts.lines["S"] = {"a:bool", "b:bool", "c:bool=c2"};
    CHECK(layouts.extends(words_of("S a:bool b:bool")));
    CHECK(layouts.extends(words_of("S a:bool b:bool c:bool=c2")));
    for (const char* released : {"S a:bool", "S b:bool a:bool", "S a:bool b:long",
                                 "S a:bool b:bool c:bool", "S a:bool b:bool c:bool=c3",
                                 "S a:bool b:bool c:bool=c2 d:bool=c2", "Removed", "Changed no"}) {
        CAPTURE(released);
        CHECK_FALSE(layouts.extends(words_of(released)));
    }
}

TEST_CASE("a client sends the layout of its calls, so that older nodes refuse it", "[released]") {
    INFO("the computed layout must be the last one in node/calls/layouts.hpp");
    CHECK(current_layouts().call_layout == std::string(call_layouts.back()));
}

TEST_CASE("a node accepts the layout of the previous release's client", "[released]") {
    const std::set<std::string_view> accepted(call_layouts.begin(), call_layouts.end());
    CHECK(accepted.contains("d03fef44361b8323"));  // ac2cbd52
}

template <class Record>
Bytes encoded_again(ByteView bytes) {
    Decoder decoder;
    const auto record = decoded<Record>(decoder, bytes);
    return record ? encoded(*record) : Bytes();
}

template <class... Stored>
auto recoders(const std::tuple<Stored...>* /*records*/) {
    return std::map<std::string, Bytes (*)(ByteView)>{
        {type_name(typeid(Stored)), encoded_again<Stored>}...};
}

TEST_CASE("a released record is encoded to the same bytes again", "[released]") {
    const auto by_type = recoders(static_cast<const Records*>(nullptr));
    std::set<std::string> types;
    for (const Words& line : lines_of("records.txt")) {
        INFO(line.front());
        types.insert(line.front());
        CHECK(to_hex(by_type.at(line.front())(from_hex(line.back()).value())) == line.back());
    }
    CHECK(types.size() == by_type.size());
}

TEST_CASE("write layouts.txt for a release", "[.write]") {
    std::ofstream file("layouts.txt");
    for (const auto& [name, words] : current_layouts().lines) {
        file << name;
        for (const std::string& word : words) file << ' ' << word;
        file << '\n';
    }
}

}  // namespace
}  // namespace starling::node::layouts_test
