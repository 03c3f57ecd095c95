// Gives each kind of access token every call, aimed at the marked data of the agent "shop".
#include "features/asking/calls.hpp"
#include "features/causes/calls.hpp"
#include "features/claims/calls.hpp"
#include "features/consults/calls.hpp"
#include "features/derived/calls.hpp"
#include "features/ladder/calls.hpp"
#include "features/marks/calls.hpp"
#include "features/output/calls.hpp"
#include "features/overview/calls.hpp"
#include "features/scan/calls.hpp"
#include "features/schedules/calls.hpp"
#include "features/search/calls.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/builds.hpp"
#include "node/calls/contracts.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/locks.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/pauses.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/tokens.hpp"
#include "node/calls/upgrade.hpp"
#include "node/calls/votes.hpp"
#include "tests/node/step_mesh.hpp"

#include <set>

namespace starling::node::step_mesh::scopes_test {
namespace {

// The kinds of token, as bits.
enum Kinds : std::uint16_t {
    nobody = 0,
    reader = 1,
    writer = 2,
    prefixed = 4,
    worker = 8,
    consumer = 16,
    monitor = 32,
    approver = 64,
    scheduler = 128,
    ruler = 256,
    contractor = 512,
    console = 1024,
    anybody = 2047
};

struct TokenKind {
    std::string scope;
    int kinds = nobody;
    std::set<std::string> sees{};
};

const std::vector<TokenKind> token_kinds{
    {"read", reader, {"KEY", "EVENT", "TASK"}},
    {"console:read", reader, {"KEY", "EVENT", "TASK"}},
    {"console", reader | console, {"KEY", "EVENT", "TASK"}},
    {"write", writer, {"KEY"}},
    {"write:s", prefixed},  // starling/ has this prefix too
    {"work", worker, {"TASK"}},
    {"events", consumer, {"EVENT"}},
    {"metrics", monitor},
    {"write:starling/question/", approver},
    {"write:starling/schedule/", scheduler},
    {"write:starling/policy", ruler},
    {"write:starling/contract/", contractor},
    {"", anybody, {"KEY", "EVENT", "TASK", "MAIL", "RESERVED"}}};  // a local client, as a control

const std::string pay = "pay/ann";
const std::string hidden = "starling/hidden";

struct TokenMesh : Mesh {
    TokenMesh(std::size_t count, const std::string& scope) : Mesh(count) {
        if (scope.empty()) return;
        const CreatedToken made = must(reply(0, TokenCreateAsk{{"vendor", {scope}, 1h}}));
        token = must(reply(0, TokenUseAsk{made.token})).id;
    }

    CallId as_vendor(const Bytes& request) {
        return call_bytes(0, token.empty() ? request : for_bearer(token, request));
    }

    template <class Ask>
    Result<typename Ask::Answer> vendor(const Ask& request) {
        return answer<typename Ask::Answer>(as_vendor(request_bytes(request)));
    }

    // The id of the first piece of work in a stream.
    template <class Item>
    std::string work_of(CallId stream, std::string Item::*member) {
        for (std::size_t number = 0;; ++number) {
            const Item item = must(answer<Item>(stream, number));
            if (!(item.*member).empty()) return item.*member;
        }
    }

    std::string token;
};

TaskOffer order(const std::string& key, const std::string& agent = {}) {
    return {.skill = "work", .payload = "MARKED-TASK", .key = key, .agent = agent};
}

QuestionRequest citing(const std::string& key, const std::string& id = {}) {
    return {.id = id, .text = "ok?", .evidence = {.keys = {{key}}}};
}

struct Shop : TokenMesh {
    explicit Shop(const std::string& scope) : TokenMesh(1, scope) {
        must(reply(0, WriteAsk{{WriteStep::set(pay, "MARKED-KEY")}, {"shop", "MARKED-KEY"}}));
        must(reply(0, WriteAsk{{WriteStep::set(hidden, "MARKED-RESERVED")}, {"MARKED-RESERVED"}}));
        must(reply(0, RegisterCasAsk{"pay/register", Value("MARKED-KEY")}));
        fence = must(reply(0, LeaseAcquireAsk{"pay/lease", "shop", 1h, 4s})).lease.fence;
        must(reply(0, ClaimAsk{{"claim", "shop", {"src"}}}));
        must(reply(0, DecideProposeAsk{{"pay/up", "", {"a", "b"}, "a", {"shop"}}, 4s}));
        const QuestionEvidence evidence{
            {}, {{pay}, {hidden}}, {{"MARKED-KEY", "1", "", "", "", 0}}, Map{{"key", pay}}};
        must(reply(0, QuestionOpenAsk{
                          {.id = "asked", .text = "ok?", .agent = "shop", .evidence = evidence}}));
        must(reply(0, QuestionOpenAsk{
                          {.id = "ended", .text = "ok?", .agent = "shop", .evidence = evidence}}));
        must(reply(0, QuestionWithdrawAsk{"ended"}));

        Worker own = serve(0, "shop");
        const Run dead = begin(own, order("dead", "shop"));
        record(dead, "charge", "MARKED-TASK");
        fail_for_good(dead);
        award = begin(own, order("running", "shop")).award;

        publish({"paid", "MARKED-EVENT"}, 0);
        const CallId group =
            call(0, GroupServeAsk{{.group = "g", .type = "paid", .agent = "shop", .since_ms = 0}});
        member = work_of(group, &GroupWork::consumer);
        delivery = work_of(group, &GroupWork::id);
        must(reply(0, MailSendAsk{{"shop", "MARKED-MAIL", "letter"}, {"bank"}}));
        mail = work_of(call(0, MailReceiveAsk{"shop"}), &MailDelivery::work);
        const CallId handler = call(0, ConsultServeAsk{{"shop", "vote"}});
        call(0, ConsultAsk{"shop", "vote", "MARKED-MAIL", 1min});
        consultation = work_of(handler, &Consultation::id);
        const CallId server = call(0, FeatureServeAsk{{"f", 1, "code", "shop"}});
        call(0, FeatureGetAsk{{"f", "x", {}, 1min}});
        computation = work_of(server, &FeatureWork::id);
    }

    std::uint64_t fence = 0;
    Award award;
    std::string member;
    std::string delivery;
    std::string mail;
    std::string consultation;
    std::string computation;
};

struct CallTable {
    // Tokens of all other kinds must be refused.
    template <class... Asks>
    void allow(int kinds, const Asks&... asks) {
        (rows.emplace_back(kinds, request_bytes(asks)), ...);
    }

    std::vector<std::pair<int, Bytes>> rows;
};

void add_reads(CallTable& table) {
    table.allow(anybody, StatusAsk{}, ReadyAsk{}, MembersAsk{}, ContractFindAsk{},
                ContractListAsk{});
    for (const auto& [key, kinds] : {std::pair(pay, reader | writer), std::pair(hidden, 0)}) {
        table.allow(kinds, GetAsk{key, {}}, LatestAsk{key, 1s}, HistoryAsk{key, {}},
                    RegisterGetAsk{key, 1s}, RegisterWatchAsk{key}, LeaseShowAsk{"act/" + key, 1s},
                    LeaseWatchAsk{key}, EscalationsAsk{{key}});
        table.allow(kinds & reader, WhyAsk{{key}});
        table.allow(reader, FindAsk{key});
        table.allow(kinds, GetManyAsk{{key}});
    }
    const std::map<std::string, int> listings{{"", reader | writer},
                                              {"pay/", reader | writer},
                                              {"s", reader | writer | prefixed},
                                              {"starling/", nobody}};
    for (const auto& [prefix, kinds] : listings) {
        table.allow(kinds, ListAsk{prefix, "a"}, ListAsk{prefix, "z", 100, true}, WatchAsk{prefix},
                    ContestsAsk{prefix, {}}, PrefixesAsk{{prefix, "|"}}, MarkListAsk{prefix},
                    SearchAsk{prefix, {}}, ScanAsk{prefix, {}, "a", {}, 100, true, true},
                    RegisterListAsk{{prefix}}, LeaseListAsk{{prefix}}, TaskLocksAsk{prefix});
    }
    table.allow(reader | writer, RegisterGetAsk{"pay/register", 1s});
    table.allow(reader | ruler, KeyRuleAsk{pay}, PolicyCheckAsk{});
    table.allow(reader, MemberEventsAsk{}, TaskListAsk{}, TaskSearchAsk{}, DeadLetterListAsk{},
                DeadLetterShowAsk{"dead"}, TaskStepAsk{"dead", "a"}, TaskReplayAsk{"dead"},
                DecideListAsk{}, FeatureValuesAsk{"f"}, QuestionListAsk{}, CauseMapAsk{},
                AuditAsk{}, ScheduleListAsk{}, OverviewAsk{}, FeedAsk{}, WhyAsk{{"letter"}},
                WhyAsk{{"asked"}}, FindAsk{"letter"});
    table.allow(reader | worker, AgentsAsk{}, TaskShowAsk{"dead"}, TaskWatchAsk{"dead"},
                ClaimListAsk{}, DecideShowAsk{"pay/up", false, 1s}, FeatureListAsk{},
                FeatureGetAsk{{"f", "x"}}, LimitShowAsk{}, LimitListAsk{}, QuestionFindAsk{"asked"},
                QuestionWaitAsk{"ended"}, ScheduleFindAsk{"daily"}, SkillPausesAsk{},
                StrandedTasksAsk{});
    table.allow(reader | monitor, DiagnoseAsk{}, UpgradeStatusAsk{});
    table.allow(monitor, MetricsAsk{});
    table.allow(reader | worker, OutputAsk{"dead"}, TaskCostAsk{"dead"});
    table.allow(reader | worker, OutputAsk{.task = "dead", .subtasks = true});
    table.allow(reader | consumer | monitor, GroupsAsk{});
    table.allow(reader | consumer, DeadEventsAsk{}, EventsAsk{{"*", {}, 0}},
                EventsAsk{{"s*", {}, 0}});
    table.allow(nobody, EventsAsk{{"starling/*", {}, 0}}, MailListAsk{{"shop"}},
                MailFindAsk{{"letter"}}, MailFindAsk{{"letter", "shop", "bank"}});
}

void add_calls_as_the_shop(CallTable& table, const Shop& shop) {
    const Award& award = shop.award;
    table.allow(nobody, AgentAttachAsk{"shop", ""}, TraceBeginAsk{{"shop", "why"}},
                TaskOfferAsk{order("new", "shop")}, BidsAsk{order("", "shop")},
                TaskServeAsk{{{"work"}, 1, "shop"}}, ConsultServeAsk{{"shop", "vote"}},
                FeatureServeAsk{{.name = "f", .agent = "shop"}}, MailReceiveAsk{"shop"},
                MailSendAsk{{"bank"}, {"shop"}}, MailReadAsk{{"letter", "shop"}},
                ReserveAsk{"limit", {}, {.agent = "shop"}}, SkillPauseAsk{"work"});
    table.allow(nobody, OneAnswerAsk{"other", {}, {.parent = award.task}},
                AllAnswersAsk{"other", {}, {.parent = award.task}}, TaskProgressAsk{award, ""},
                StepRecordAsk{award, "a", 1}, TaskSaveAsk{award, 1}, CallsBeginAsk{award},
                WaitOpenAsk{award, TaskWait::sleep("b", 1s)}, WaitsAwaitAsk{award, {"b"}},
                TaskSuspendAsk{award, {"b"}}, TaskFinishAsk{award, 1}, TaskFailAsk{award, ""},
                TaskFailAndPauseAsk{award, "", 1s}, TaskDeclineAsk{award, ""},
                TaskHandBackAsk{award}, PermitYieldAsk{award}, CallsAdmitAsk{award},
                UsageReportAsk{award, {"model"}});
    table.allow(
        nobody, LeaseRenewAsk{"pay/lease", shop.fence, 1s, 1s},
        LeaseReleaseAsk{"pay/lease", shop.fence, 1s},
        ClaimAsk{{.patterns = {"src"}, .under = "claim"}}, ClaimAddAsk{{"claim", "", {"docs"}}},
        ClaimEndAsk{"claim"}, DecideVoteAsk{"pay/up", {"b"}, 1s}, QuestionWithdrawAsk{"asked"},
        GroupReportAsk{{shop.delivery}}, GroupDrainAsk{shop.member}, MailReportAsk{shop.mail},
        ConsultAnswerAsk{shop.consultation}, FeatureReportAsk{shop.computation, {}});
    table.allow(nobody, TaskChargeAsk{award}, StoppedSettleAsk{award});
    table.allow(nobody, EmitAsk{{Emission{award}}});
    // These are allowed, but reach nothing of the shop.
    table.allow(worker, WorkersDrainAsk{"shop"}, ConsultDrainAsk{"shop", "vote"},
                FeatureDrainAsk{"f", "shop"}, BidAnswerAsk{}, BidAnswersAsk{});
    table.allow(worker | console, SettleAsk{});
}

void add_changes(CallTable& table) {
    const TaskWait approval = TaskWait::human("ok", citing(pay));
    const auto vote = [](const std::string& id) {
        return VoteAsk{{.question = "ok?", .options = {"a", "b"}, .electors = {"shop"}, .id = id}};
    };
    table.allow(nobody, QuestionOpenAsk{citing(pay)}, WaitOpenAsk{{}, approval},
                TaskSuspendAsk{{}, {}, approval}, vote("pay/down"),
                QuestionOpenAsk{{"conflict/0123456789ab", "ok?"}},
                GroupServeAsk{{"spy", "starling/*"}}, GroupReportAsk{{.set = Map{{pay, 1}}}},
                WriteAsk{{WriteStep::del(hidden)}});
    table.allow(worker, QuestionOpenAsk{{"asked", "ok?"}}, vote(""), vote("0123456789abcdef"));
    table.allow(worker | console, TaskOfferAsk{order("dead")});
    table.allow(consumer, GroupServeAsk{{.group = "all", .type = "*", .since_ms = 0}});
    table.allow(approver | console, QuestionAnswerAsk{"asked", {"yes"}});
    table.allow(
        writer, RegisterCasAsk{"pay/register", {}}, RegisterSettleAsk{"pay/register", "a", 1s},
        LeaseAcquireAsk{"pay/lease", "", 1s, 1s}, LeaseHoldAsk{"pay/lease", {}}, ActAsk{pay},
        ActEndAsk{pay, "a"}, MarkAddAsk{pay}, DecideProposeAsk{{"pay/up"}, 1s});
    table.allow(writer | console, ConflictResolveAsk{pay, {}}, WriteAsk{{WriteStep::set(pay, 1)}});
    table.allow(contractor, ContractPushAsk{{"order"}});
    table.allow(scheduler, ScheduleSetAsk{{"daily"}}, SchedulePauseAsk{"daily"},
                ScheduleRunAsk{"daily"}, ScheduleRemoveAsk{"daily"});
    table.allow(console, TaskCancelAsk{"running", ""}, DeadLetterRequeueAsk{"dead"},
                GraphRequeueAsk{"dead"}, TaskWakeAsk{"running"}, TasksAcceptAsk{{"running"}},
                GroupResetAsk{"g"}, GroupRequeueAsk{"g"}, DeadEventAsk{"g", "1"},
                TaskWakeAsk{.skill = "work"});
}

bool has_text(const std::vector<Bytes>& responses, const std::string& text) {
    return std::ranges::any_of(responses, [&](const Bytes& each) {
        return starling::text_of(each).find(text) != std::string_view::npos;
    });
}

TEST_CASE("no call gives a token marked data or a right outside its scope", "[tokens]") {
    const TokenKind kind = GENERATE(from_range(token_kinds));
    CAPTURE(kind.scope);
    Shop shop(kind.scope);
    CallTable table;
    add_reads(table);
    add_calls_as_the_shop(table, shop);
    add_changes(table);
    std::set<std::string> seen;
    std::set<std::uint16_t> listed;
    for (const auto& [kinds, request] : table.rows) {
        CAPTURE(number_of(request));
        listed.insert(number_of(request));
        const CallId call = shop.as_vendor(request);
        shop.run(20ms);
        const std::vector<Bytes>& responses = shop.answers(call);
        const bool is_refused =
            has_text(responses, "scope_missing") || has_text(responses, "agent_mismatch");
        CHECK(is_refused == (!kind.scope.empty() && (kinds & kind.kinds) == 0));
        CHECK_FALSE(has_text(responses, "call_malformed"));
        for (const std::string& mark : token_kinds.back().sees) {
            if (!has_text(responses, "MARKED-" + mark)) continue;
            CAPTURE(mark);
            CHECK(kind.sees.contains(mark));
            seen.insert(mark);
        }
    }
    CHECK(seen == kind.sees);
    if (kind.scope.empty()) return;
    if ((kind.kinds & console) == 0) CHECK(shop.show("dead", 0).agent == "shop");
    for (std::uint16_t number = 128; number <= 510; ++number) {
        if (listed.contains(number)) continue;
        INFO("the call " << number << " must need the scope admin, or have a row in this table");
        CHECK(error_of(shop.answer<Done>(shop.as_vendor(number_bytes(number)))) == "scope_missing");
    }
}

TEST_CASE("the rights to read and to answer do not open a question's record", "[tokens]") {
    Shop shop("");
    const TokenCreateAsk create{{"vendor", {"read", "write:starling/question/"}, 1h}};
    shop.token = must(shop.reply(0, TokenUseAsk{must(shop.reply(0, create)).token})).id;
    CHECK(error_of(shop.vendor(GetAsk{"starling/question/asked", {}})) == "scope_missing");
}

TEST_CASE("an offer retries a dead letter with steps only with the right to requeue", "[tokens]") {
    const std::string scope = GENERATE("work", "console");
    const bool has_steps = GENERATE(true, false);
    const std::size_t nodes = GENERATE(1U, 3U);  // the last one coordinates the first life
    CAPTURE(scope, has_steps, nodes);
    TokenMesh mesh(nodes, scope);
    Worker own = mesh.serve(0, "shop");
    const Run first = mesh.begin(own, order("job", "shop"), nodes - 1);
    if (has_steps) mesh.record(first, "charge", 90);
    mesh.fail_for_good(first);
    REQUIRE(mesh.end_of("job", 0).state == TaskState::dead);
    mesh.run(50ms);
    CHECK(error_of(mesh.vendor(TaskOfferAsk{job()})) == "key_differs");
    TaskOffer again = order("job");
    again.if_dead = IfDead::restart;
    const CallId offer = mesh.as_vendor(request_bytes(TaskOfferAsk{again, true}));
    const bool is_spared = has_steps && scope == "work";
    CHECK(mesh.next_within(own, 500ms).has_value() == !is_spared);
    if (!is_spared) return;
    REQUIRE(mesh.answers(offer).size() == 2);
    CHECK(must(mesh.answer<TaskInfo>(offer, 1)).state == TaskState::dead);

    // Such offers do not swallow a requeue that meets them.
    mesh.call(0, DeadLetterRequeueAsk{"job"});
    for (int count = 0; count < 8; ++count) {
        mesh.as_vendor(request_bytes(TaskOfferAsk{order("job")}));
        mesh.run(1ms);
    }
    const Run second = mesh.next(own);
    CHECK(second.agent == "shop");
    CHECK(values_of(second.steps) == R"({"charge":90})");
}

TEST_CASE("a token's ask cancels its own task, but not that of another agent", "[tokens]") {
    TokenMesh mesh(1, "work");
    Worker own = mesh.serve(0, "shop");
    const std::string owner = GENERATE("shop", "vendor");
    mesh.call(0, AllAnswersAsk{"work", 1, {.agents = {"shop"}, .id = "quote", .agent = owner}});
    const Run running = mesh.next(own);
    Worker quick = mesh.serve(0, "ann");
    const AskAllOptions either{
        .agents = {"shop", "ann"}, .merge = AnswerMerge::first, .id = "quote"};
    mesh.as_vendor(request_bytes(AllAnswersAsk{"work", 1, either}));
    mesh.finish(mesh.next(quick));
    mesh.run(100ms);
    CHECK((mesh.show(running.award.task, 0).state == TaskState::cancelled) == (owner == "vendor"));
}

TEST_CASE("a worker's token wakes its own task, but not that of another agent", "[tokens]") {
    TokenMesh mesh(1, "work");
    const std::string owner = GENERATE("shop", "vendor");
    WorkerOptions options({"work"}, 1, owner, owner);
    options.build = "a";
    Worker own{0, mesh.call(0, TaskServeAsk{options})};
    const Run first = mesh.begin(own, order("job", "shop"));
    const RunChoices began{{{0, ChoiceKind::began, "go", TaskStepKind::event}}};
    const TaskSuspendAsk suspend{first.award, {}, TaskWait::event("go", {"go"}, "job"), began};
    REQUIRE(must(mesh.reply(0, suspend)).counts);
    mesh.run(100ms);
    const CallId wake = mesh.as_vendor(request_bytes(TaskWakeAsk{"job"}));
    const auto second = mesh.next_within(own, 2s);
    CHECK(second.has_value() == (owner == "vendor"));
    CHECK(has_text(mesh.answers(wake), "agent_mismatch") == (owner == "shop"));
    if (!second) return;
    mesh.finish(*second);
    REQUIRE(mesh.end_of("job", 0).state == TaskState::done);
    CHECK(must(mesh.vendor(TaskWakeAsk{"job"})).tasks.empty());
}

}  // namespace
}  // namespace starling::node::step_mesh::scopes_test
