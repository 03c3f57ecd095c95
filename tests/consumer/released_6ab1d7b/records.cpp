// Builds each struct that was new or longer in 6ab1d7b from its members by position, and reads them
// by name. This fails if a member is removed, renamed or inserted before the end, and a new member
// without a default does not compile.
#include "tests/consumer/released_6ab1d7b/check.hpp"

namespace second_release {
namespace {

using namespace starling;

void use_assignment() {
    const Assignment x{Award(), "b", Value(3), "d", "e", 6U, 7s, 8s, "i", 10s, true};
    check(x.skill == "b" && x.payload == Value(3) && x.key == "d" && x.trace == "e" &&
              x.attempt == 6U && x.deadline == 7s && x.run_limit == 8s && x.agent == "i" &&
              x.deadline_left == 10s && x.behind,
          "Assignment");
}

void use_claim() {
    const Claim x{"a", "b", std::vector<std::string>(3), "d", "e", "f", 7};
    check(x.id == "a" && x.agent == "b" && x.patterns.size() == 3 && x.reason == "d" &&
              x.project == "e" && x.under == "f" && x.since_ms == 7,
          "Claim");
}

void use_error() {
    const Error x{ErrorCode::failed, "b", "c", "d", Changed::unknown, "f", "g"};
    check(x.code == ErrorCode::failed && x.name == "b" && x.message == "c" && x.hint == "d" &&
              x.changed == Changed::unknown && x.agent == "f" && x.rule == "g",
          "Error");
}

void use_publication() {
    const Publication x{"a", Value(2), "c", "d", Value(5)};
    check(x.type == "a" && x.data == Value(2) && x.subject == "c" && x.id == "d" &&
              x.attributes == Value(5),
          "Publication");
}

void use_published() {
    const Published x{"a", 2U, "c"};
    check(x.id == "a" && x.copies == 2U && x.version == "c", "Published");
}

void use_cloud_event() {
    const CloudEvent x{"a", "b", "c", Value(4), Value(5), "f", "g", "h", "i", 10U, 11s, "l", true};
    check(x.type == "a" && x.subject == "b" && x.id == "c" && x.data == Value(4) &&
              x.attributes == Value(5) && x.node == "f" && x.agent == "g" && x.reason == "h" &&
              x.trace == "i" && x.published_ms == 10U && x.age == 11s && x.place == "l" && x.late,
          "CloudEvent");
}

void use_event_query() {
    const EventQuery x{"a", "b", 3U, 4U, 5s, true};
    check(x.type == "a" && x.after == "b" && x.since_ms == 3U && x.max == 4U && x.wait == 5s &&
              x.by_time,
          "EventQuery");
}

void use_event_page() {
    const EventPage x{std::vector<CloudEvent>(1), "b", true};
    check(x.events.size() == 1 && x.last == "b" && x.more, "EventPage");
}

void use_group_options() {
    const GroupOptions x{"a", "b", "c", "d", 5U, 6U, 7U, 8s};
    check(x.group == "a" && x.type == "b" && x.agent == "c" && x.out == "d" && x.batch == 5U &&
              x.slots == 6U && x.since_ms == 7U && x.limit == 8s,
          "GroupOptions");
}

void use_group_work() {
    const GroupWork x{"a", std::vector<CloudEvent>(2), 3U};
    check(x.id == "a" && x.events.size() == 2 && x.attempt == 3U, "GroupWork");
}

void use_work_report() {
    const WorkReport x{"a", WorkEnd::reject, Value(3), "d", 5s, true, Value(7)};
    check(x.id == "a" && x.end == WorkEnd::reject && x.output == Value(3) && x.reason == "d" &&
              x.after == 5s && x.agreed && x.set == Value(7),
          "WorkReport");
}

void use_work_reported() {
    const WorkReported x{true};
    check(x.counts, "WorkReported");
}

void use_group_info() {
    const GroupInfo x{"a", "b", 3U, 4s, 5U, 6U, 7U, 8U, true};
    check(x.group == "a" && x.type == "b" && x.lag == 3U && x.oldest == 4s && x.members == 5U &&
              x.repeated == 6U && x.dead == 7U && x.dropped == 8U && x.alarm,
          "GroupInfo");
}

void use_rejected_event() {
    const RejectedEvent x{"a", "b", CloudEvent()};
    check(x.group == "a" && x.reason == "b", "RejectedEvent");
}

void use_rejected_page() {
    const RejectedPage x{std::vector<RejectedEvent>(1), "b", true};
    check(x.events.size() == 1 && x.last == "b" && x.more, "RejectedPage");
}

void use_group_list() {
    const GroupList x{std::vector<GroupInfo>(1)};
    check(x.groups.size() == 1, "GroupList");
}

void use_seen_query() {
    const SeenQuery x{std::vector<std::string>(1), Publication(), "c", 4s};
    check(x.groups.size() == 1 && x.version == "c" && x.within == 4s, "SeenQuery");
}

void use_groups_unseen() {
    const GroupsUnseen x{std::vector<std::string>(1)};
    check(x.groups.size() == 1, "GroupsUnseen");
}

void use_group_changed() {
    const GroupChanged x{1U};
    check(x.events == 1U, "GroupChanged");
}

void use_invitation_options() {
    const InvitationOptions x{"a", std::vector<std::string>(2), "c", 4s};
    check(x.mesh == "a" && x.addresses.size() == 2 && x.bind == "c" && x.lasts == 4s,
          "InvitationOptions");
}

void use_newcomer() {
    const Newcomer x{"a", MeshMember()};
    check(x.id == "a", "Newcomer");
}

void use_guest_options() {
    const GuestOptions x{"a", std::vector<std::string>(2), 3U};
    check(x.data_dir == "a" && x.addresses.size() == 2 && x.port == 3U, "GuestOptions");
}

void use_joined() {
    const Joined x{"a", "b", "c", "d", true};
    check(x.id == "a" && x.mesh == "b" && x.mesh_name == "c" && x.mesh_file == "d" && x.before,
          "Joined");
}

void use_journal_check() {
    const JournalCheck x{1U, 2U, true};
    check(x.pages == 1U && x.without_sum == 2U && x.mended, "JournalCheck");
}

void use_log_field() {
    const LogField x{"a", "b"};
    check(x.name == "a" && x.value == "b", "LogField");
}

void use_log_record() {
    const LogRecord x{LogLevel::off, 2U, "c", std::vector<LogField>(4)};
    check(x.level == LogLevel::off && x.time_us == 2U && x.event == "c" && x.fields.size() == 4,
          "LogRecord");
}

void use_letter() {
    const Letter x{"a", Value(2), "c", "d", 5s};
    check(x.to == "a" && x.data == Value(2) && x.id == "c" && x.reply_to == "d" && x.keep == 5s,
          "Letter");
}

void use_mail() {
    const Mail x{"a", "b", "c", Value(4), "e", 6U, 7s, 8s, "i", "j", MailState::undeliverable};
    check(x.id == "a" && x.sender == "b" && x.to == "c" && x.data == Value(4) &&
              x.reply_to == "e" && x.sent_ms == 6U && x.age == 7s && x.keep == 8s &&
              x.trace == "i" && x.place == "j" && x.state == MailState::undeliverable,
          "Mail");
}

void use_member() {
    const Member x{"a",
                   "b",
                   MemberState::absent,
                   MemberMode::away,
                   std::vector<std::string>(5),
                   6U,
                   7U,
                   8U,
                   true,
                   false,
                   11s,
                   true};
    check(x.id == "a" && x.name == "b" && x.state == MemberState::absent &&
              x.mode == MemberMode::away && x.addresses.size() == 5 && x.boot == 6U &&
              x.incarnation == 7U && x.accusers == 8U && x.voter && !x.self &&
              x.last_heard == 11s && x.vacant,
          "Member");
}

void use_disturbance() {
    const Disturbance x{true, 2s, 3s};
    check(x.cut && x.delay == 2s && x.lasts == 3s, "Disturbance");
}

void use_options() {
    const Options x{"a",
                    "b",
                    "c",
                    std::vector<std::string>(4),
                    "e",
                    std::vector<std::string>(6),
                    LogLevel::off,
                    "h",
                    9U,
                    10s,
                    11s,
                    12s,
                    nullptr,
                    nullptr};
    check(x.data_dir == "a" && x.mesh_file == "b" && x.bind == "c" && x.advertise.size() == 4 &&
              x.name == "e" && x.join.size() == 6 && x.log_level == LogLevel::off &&
              x.log_file == "h" && x.history_bytes == 9U && x.history_age == 10s &&
              x.events_age == 11s && x.drain_within == 12s,
          "Options");
}

void use_lease() {
    const Lease x{RegisterOutcome::unknown, true, false, "d", "e", 6U, 7s, 8s, "i"};
    check(x.outcome == RegisterOutcome::unknown && x.held && !x.mine && x.node == "d" &&
              x.holder == "e" && x.fence == 6U && x.term == 7s && x.remaining == 8s &&
              x.session == "i",
          "Lease");
}

void use_lease_options() {
    const LeaseOptions x{"a", 2s, 3s, "d", 5U, 6s};
    check(x.holder == "a" && x.term == 2s && x.wait == 3s && x.session == "d" && x.fence == 5U &&
              x.timeout == 6s,
          "LeaseOptions");
}

void use_name_query() {
    const NameQuery x{"a", "b", 3U, 4s};
    check(x.prefix == "a" && x.after == "b" && x.max == 3U && x.timeout == 4s, "NameQuery");
}

void use_name_page() {
    const NamePage x{std::vector<std::string>(1), "b", true};
    check(x.names.size() == 1 && x.last == "b" && x.more, "NamePage");
}

void use_attached_agent() {
    const AttachedAgent x{"a", "b", std::vector<std::string>(3), "d"};
    check(x.agent == "a" && x.node == "b" && x.skills.size() == 3 && x.session == "d",
          "AttachedAgent");
}

void use_agent_page() {
    const AgentPage x{std::vector<AttachedAgent>(1), "b", true, false};
    check(x.agents.size() == 1 && x.last == "b" && x.more && !x.partial, "AgentPage");
}

void use_write_step() {
    const WriteStep x{"a", WriteAction::publish, Value(3), KeyType::strict, 5, "f", "g", "h"};
    check(x.key == "a" && x.action == WriteAction::publish && x.value == Value(3) &&
              x.type == KeyType::strict && x.amount == 5 && x.if_version == "f" &&
              x.condition == "g" && x.act == "h",
          "WriteStep");
}

void use_write_options() {
    const WriteOptions x{"a", "b", "c", 4U, 5s, "f", 7s, "h"};
    check(x.agent == "a" && x.reason == "b" && x.trace == "c" && x.copies == 4U && x.within == 5s &&
              x.id == "f" && x.waited == 7s && x.root_signature == "h",
          "WriteOptions");
}

void use_act() {
    const Act x{"a", "b", "c", 4U, true};
    check(x.id == "a" && x.agent == "b" && x.what == "c" && x.began_ms == 4U && x.runs, "Act");
}

void use_entry() {
    const Entry x{"a",
                  KeyType::strict,
                  std::vector<Value>(3),
                  4,
                  "e",
                  "f",
                  "g",
                  "h",
                  "i",
                  10U,
                  11s,
                  true,
                  std::vector<Act>(13),
                  false};
    check(x.key == "a" && x.type == KeyType::strict && x.values.size() == 3 && x.sum == 4 &&
              x.version == "e" && x.node == "f" && x.agent == "g" && x.reason == "h" &&
              x.trace == "i" && x.written_ms == 10U && x.age == 11s && x.conflicted &&
              x.acts.size() == 13 && !x.behind,
          "Entry");
}

void use_rival() {
    const Rival x{Value(1), "b", "c", "d", "e", 6U};
    check(x.value == Value(1) && x.version == "b" && x.node == "c" && x.agent == "d" &&
              x.reason == "e" && x.written_ms == 6U,
          "Rival");
}

void use_contest() {
    const Contest x{"a", KeyType::strict, std::vector<Rival>(3)};
    check(x.key == "a" && x.type == KeyType::strict && x.values.size() == 3, "Contest");
}

void use_contest_page() {
    const ContestPage x{std::vector<Contest>(1), true};
    check(x.contests.size() == 1 && x.more, "ContestPage");
}

void use_past_change() {
    const PastChange x{WriteAction::publish,
                       KeyType::strict,
                       Value(3),
                       4,
                       "e",
                       "f",
                       "g",
                       "h",
                       "i",
                       10U,
                       11s,
                       true,
                       "m"};
    check(x.action == WriteAction::publish && x.type == KeyType::strict && x.value == Value(3) &&
              x.amount == 4 && x.version == "e" && x.node == "f" && x.agent == "g" &&
              x.reason == "h" && x.trace == "i" && x.written_ms == 10U && x.age == 11s &&
              x.value_gone && x.act == "m",
          "PastChange");
}

void use_history_page() {
    const HistoryPage x{std::vector<PastChange>(1), "b", true, 4U};
    check(x.changes.size() == 1 && x.last == "b" && x.more && x.since_ms == 4U, "HistoryPage");
}

void use_status() {
    const Status x{"a",  "b",
                   "c",  "d",
                   "e",  std::vector<std::string>(6),
                   7U,   MemberMode::away,
                   true, false,
                   11U,  12U,
                   13U,  14U,
                   15U,  16U,
                   true, 18s,
                   19s,  20s,
                   21U,  22U,
                   23U,  24U,
                   false};
    check(x.id == "a" && x.name == "b" && x.mesh == "c" && x.mesh_name == "d" && x.bound == "e" &&
              x.addresses.size() == 6 && x.boot == 7U && x.mode == MemberMode::away && x.ready &&
              !x.voter && x.alive == 11U && x.suspect == 12U && x.dead == 13U && x.left == 14U &&
              x.absent == 15U && x.links == 16U && x.converged && x.as_of == 18s &&
              x.oldest_batch == 19s && x.last_turn == 20s && x.free_bytes == 21U &&
              x.history_bytes == 22U && x.history_limit == 23U && x.vacant_seats == 24U &&
              !x.unreached,
          "Status");
}

void use_task_offer() {
    const TaskOffer x{"a", Value(2), "c", 4s, 5U, 6s, 7s, 8U, "i", "j", 11s, 12s, "m"};
    check(x.skill == "a" && x.payload == Value(2) && x.key == "c" && x.estimate == 4s &&
              x.priority == 5U && x.deadline == 6s && x.run_limit == 7s && x.attempts == 8U &&
              x.agent == "i" && x.trace == "j" && x.backoff_min == 11s && x.backoff_max == 12s &&
              x.within == "m",
          "TaskOffer");
}

void use_task_info() {
    const TaskInfo x{"a",
                     "b",
                     "c",
                     TaskState::cancelled,
                     "e",
                     "f",
                     std::vector<std::string>(7),
                     8U,
                     "i",
                     "j",
                     std::vector<TaskAttempt>(11),
                     12U,
                     13U,
                     14U,
                     Value(15),
                     true,
                     "q",
                     "r",
                     19s,
                     TaskOffer(),
                     false};
    check(x.id == "a" && x.skill == "b" && x.key == "c" && x.state == TaskState::cancelled &&
              x.why == "e" && x.announcer == "f" && x.custodians.size() == 7 &&
              x.generation == 8U && x.epoch == "i" && x.winner == "j" && x.attempts.size() == 11 &&
              x.executions == 12U && x.stale_refused == 13U && x.offered_ms == 14U &&
              x.result == Value(15) && x.partial && x.agent == "q" && x.trace == "r" &&
              x.deadline_left == 19s && !x.behind,
          "TaskInfo");
}

void use_serve_options() {
    const ServeOptions x{std::vector<std::string>(1), 2U, "c", "d"};
    check(x.skills.size() == 1 && x.slots == 2U && x.agent == "c" && x.session == "d",
          "ServeOptions");
}

}  // namespace

void use_records() {
    for (const auto use :
         {use_assignment,    use_claim,          use_error,         use_publication,
          use_published,     use_cloud_event,    use_event_query,   use_event_page,
          use_group_options, use_group_work,     use_work_report,   use_work_reported,
          use_group_info,    use_rejected_event, use_rejected_page, use_group_list,
          use_seen_query,    use_groups_unseen,  use_group_changed, use_invitation_options,
          use_newcomer,      use_guest_options,  use_joined,        use_journal_check,
          use_log_field,     use_log_record,     use_letter,        use_mail,
          use_member,        use_disturbance,    use_options,       use_lease,
          use_lease_options, use_name_query,     use_name_page,     use_attached_agent,
          use_agent_page,    use_write_step,     use_write_options, use_act,
          use_entry,         use_rival,          use_contest,       use_contest_page,
          use_past_change,   use_history_page,   use_status,        use_task_offer,
          use_task_info,     use_serve_options})
        use();
}

}  // namespace second_release
