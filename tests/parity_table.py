"""Each capability of a node, with its name in each interface. parity_test.py checks every cell.

A cell lists names, separated by commas, or is a Gap with the reason why the interface has none.
"""
from typing import NamedTuple


class Gap(NamedTuple):
    reason: str


class Row(NamedTuple):
    name: str
    requests: str       # the structs of node/calls, separated by spaces
    node: str | Gap     # functions of starling::calls, or Node::method
    agent: str | Gap    # functions of starling::calls, or Ctx::method
    http: str | Gap
    cli: str | Gap      # a command, perhaps with one option
    python: str | Gap   # in both Mesh and SyncMesh, or Task.x, Message.x or starling.X
    mcp: str | Gap


def row(name, requests, calls, *others):
    """Node and Ctx both accept the functions of starling::calls."""
    return Row(name, requests, calls, calls, *others)


OPERATOR = Gap("This is an operator's task. Python can call the route with `mesh.request`.")
NOT_FOR_MODELS = Gap("This is an operator's task, which a model is not given.")
NO_STREAMS = Gap("A tool call cannot stream. A model polls the tool that reads it.")
NO_HANDLERS = Gap("It needs a handler that keeps running, and a model only makes calls.")
RARE_FOR_MODELS = Gap("Models rarely need it, and every tool costs tokens in every conversation.")
BY_SIGNAL = Gap("The process that owns the node drains it on SIGTERM.")
BY_STRICT_KEYS = Gap("A strict key with `if_version` does the same for a model.")
INBOX_TOOLS = Gap("The MCP tools for asking a human are not built yet.")
LIMIT_TOOLS = Gap("The MCP tools for limits are not built yet.")
NO_FILES = Gap("A simulated node has no files.")
ON_DISCONNECT = Gap("The node does this when a worker that has drained disconnects.")
REPLACED = Gap("It remains for C++ programs of 6ab1d7b, which acknowledged messages with it.")
FEATURE_TOOLS = Gap("The tools for features come in a later release.")

# Requests, routes and tools that are no capability of the node.
OUTSIDE = {
    "SlotLendAsk": "one service of the node sends it to another",
    "ConsultAsk": "one service of the node sends it to another",
    "POST /v1/connect": "the transport of starling::connect()",
    "POST /v1/console/codes": "the login of the web console",
    "POST /v1/console/login": "the login of the web console",
    "GET /v1/tools": "the transport of the tools",
    "POST /v1/tools/{tool}": "the transport of the tools",
    "result_read": "reads on in the truncated result of another tool",
}

TABLE = [
    # ---- the node and its mesh
    row("Status of the node", "StatusAsk", "status",
        "GET /v1/status, GET /healthz", "status", "status", "mesh_status"),
    row("Readiness", "ReadyAsk", "when_ready",
        "GET /v1/ready, GET /readyz", "status --wait", "status", "mesh_status"),
    row("Metrics", "MetricsAsk", "metrics", "GET /metrics", "metrics", "metrics", NOT_FOR_MODELS),
    row("Check the node and its mesh", "DiagnoseAsk", "diagnose",
        "GET /v1/doctor", "doctor", OPERATOR, NOT_FOR_MODELS),
    row("Explain why something happened", "WhyAsk", "why",
        "GET /v1/why/{thing}", "why", "why", "why"),
    row("Map which agents affect which", "CauseMapAsk", "cause_map",
        "GET /v1/map", "map", "cause_map", RARE_FOR_MODELS),
    row("Begin a trace", "TraceBeginAsk", "begin_trace", "POST /v1/traces", "trace", "trace",
        Gap("An MCP client passes its own traceparent in `_meta`.")),
    row("Verify the stored history", "AuditAsk", "verify_audit",
        "GET /v1/audit", "audit verify", OPERATOR, NOT_FOR_MODELS),
    row("Overview of the mesh", "OverviewAsk", "overview",
        "GET /v1/overview", "overview", "overview", NOT_FOR_MODELS),
    row("Follow what changes", "FeedAsk", "feed", "GET /v1/feed", "feed", "feed", NO_STREAMS),
    row("List members", "MembersAsk", "members",
        "GET /v1/members", "members", "members", "mesh_status"),
    row("List the endpoints for remote clients", "MembersAsk", "members",
        "GET /v1/endpoints", "endpoints", "members", NOT_FOR_MODELS),
    row("Watch members", "MemberEventsAsk", "watch_members",
        "GET /v1/events", "members --watch", "watch_members", NO_STREAMS),
    row("Attach an agent", "AgentAttachAsk", "attach", "GET /v1/session", "mcp --as",
        "starling.connect", Gap("`starling mcp` attaches the model by itself.")),
    row("List agents", "AgentsAsk", "agents", "GET /v1/agents", "agents", "agents", "agent_list"),
    row("Admit a node", "AdmitAsk", "admit",
        "POST /v1/admit", "mesh admit, invite", OPERATOR, NOT_FOR_MODELS),
    row("Manage access tokens", "TokenCreateAsk TokenRecordAsk TokenListAsk TokenRevokeAsk",
        "create_token, record_token, list_tokens, revoke_token",
        "POST /v1/tokens, GET /v1/tokens, DELETE /v1/tokens/{token}",
        "token create, token ls, token revoke", OPERATOR, NOT_FOR_MODELS),
    row("Verify an access token", "TokenUseAsk", "use_token", "GET /v1/token",
        Gap("A command presents its token with each request."),
        Gap("The client presents its token with each request."), NOT_FOR_MODELS),
    row("Remove a member", "RemoveMemberAsk", "remove_member",
        "POST /v1/members/remove", "member remove", OPERATOR, NOT_FOR_MODELS),
    row("Rotate the cluster secret", "AuthorityAsk RotateAuthorityAsk",
        "authority, rotate_authority", "GET /v1/mesh/authority, POST /v1/mesh/authority",
        "cluster rotate-secret", OPERATOR, NOT_FOR_MODELS),
    row("Leave for ever", "LeaveForeverAsk", "leave_forever",
        "POST /v1/leave/forever", "leave --forever", OPERATOR, NOT_FOR_MODELS),
    row("Leave the mesh", "LeaveAsk", "leave", "POST /v1/leave", "leave", OPERATOR, NOT_FOR_MODELS),
    row("Drain the node", "DrainAsk", "drain",
        BY_SIGNAL, "node --drain", BY_SIGNAL, NOT_FOR_MODELS),
    Row("Get the mesh file", "MeshAsk", "Node::mesh_file", NO_FILES,
        "GET /v1/mesh", "mesh admit, invite", OPERATOR, NOT_FOR_MODELS),
    Row("Back up the node", "BackupPrepareAsk", "Node::backup", NO_FILES,
        "POST /v1/backup", "backup", OPERATOR, NOT_FOR_MODELS),
    row("Recover from a lost majority", "RecoverAsk", "recover",
        "POST /v1/recover", "mesh recover", OPERATOR, NOT_FOR_MODELS),
    Row("Inject network faults", "", "Node::disturb", Gap("The simulator injects the faults."),
        "POST /v1/disturb", "dev cut, dev slow", OPERATOR, NOT_FOR_MODELS),

    # ---- state
    row("Set and delete a key", "WriteAsk", "set, del",
        "PUT /v1/state/{key}, DELETE /v1/state/{key}", "set, del", "set, delete",
        "state_set, state_delete"),
    row("Patch a key", "WriteAsk", "write",
        "PATCH /v1/state/{key}", "update", "patch", "state_patch"),
    row("Counters and sets", "WriteAsk", "add, insert, remove",
        "POST /v1/state", "add, insert, remove", "add, insert, remove", "state_add, state_delete"),
    row("Write several keys atomically", "WriteAsk", "write", "POST /v1/state",
        Gap("A batch is a JSON document, which curl posts to the route as it is."), "write",
        RARE_FOR_MODELS),
    row("Read a key", "GetAsk", "get", "GET /v1/state/{key}", "get", "get", "state_get"),
    row("Read from a quorum", "LatestAsk", "latest", "GET /v1/state/{key}", "get --latest", "get",
        "act_begin"),
    row("List keys", "ListAsk", "list", "GET /v1/state", "ls", "ls", "state_list"),
    row("Watch keys", "WatchAsk", "watch", "GET /v1/watch", "watch", "watch", NO_STREAMS),
    row("History of a key", "HistoryAsk", "history",
        "GET /v1/history/{key}", "history", "history", "state_history"),
    row("Export keys", "ExportAsk", "export_keys",
        "POST /v1/export", "export", OPERATOR, NOT_FOR_MODELS),
    row("Import keys", "ImportAsk", "import_keys",
        "POST /v1/import", "import", OPERATOR, NOT_FOR_MODELS),
    row("List conflicts", "ContestsAsk", "contests", "GET /v1/conflicts", "conflict ls",
        "conflicts", Gap("`state_get` marks a key that has a conflict.")),
    row("List prefixes with counts", "PrefixesAsk", "prefixes", "GET /v1/state", "prefixes",
        "prefixes", RARE_FOR_MODELS),
    row("Show the rule of a key", "KeyRuleAsk", "key_rule", "GET /v1/rules/{key}", "rule",
        "key_rule", RARE_FOR_MODELS),
    row("Find by name", "FindAsk", "find", "GET /v1/find", "find", "find", RARE_FOR_MODELS),
    row("List escalated conflicts", "EscalationsAsk", "escalations", "GET /v1/escalations",
        "conflict show, conflict ls --escalated", "escalations", Gap("It has no tool yet.")),
    row("Resolve a conflict", "ConflictResolveAsk", "resolve_conflict",
        "POST /v1/resolutions/{key}", "conflict resolve", "resolve_conflict",
        Gap("It has no tool yet. `state_set` ends a conflict too.")),
    row("Read and apply the policy", "GetAsk WriteAsk", "get, set",
        "GET /v1/state/{key}, PUT /v1/state/{key}", "policy show, apply", "policy, apply_policy",
        "state_get, state_set"),
    row("Validate a policy", "PolicyCheckAsk", "check_policy",
        "POST /v1/policy/check", "policy diff", "check_policy", NOT_FOR_MODELS),
    row("Push a contract", "ContractPushAsk", "push_contract",
        "POST /v1/contracts/{contract}", "contract push", "push_contract", NOT_FOR_MODELS),
    row("Read contracts", "ContractFindAsk ContractListAsk", "find_contract, list_contracts",
        "GET /v1/contracts/{contract}, GET /v1/contracts", "contract show, contract ls",
        "contract, contracts", "state_get"),
    row("Check a value against a contract", "ContractFindAsk", "check_contract",
        "POST /v1/contracts/{contract}/check", "contract check", "check_contract",
        Gap("The refusal of a write tells the model which rule it broke.")),

    # ---- locks and agreement
    row("Acts", "ActAsk ActEndAsk", "act, end_act",
        "POST /v1/acts/{key}/begin, POST /v1/acts/{key}/end", "act", "act", "act_begin, act_end"),
    row("Claim paths", "ClaimAsk ClaimAddAsk ClaimEndAsk", "claim, add_claim, end_claim",
        "POST /v1/claims/{claim}/hold, POST /v1/claims, DELETE /v1/claims/{claim}", "claim",
        "claim", "claim_acquire, claim_release"),
    row("Set and remove limits", "LimitSetAsk LimitRemoveAsk", "set_limit, remove_limit",
        "POST /v1/limits/{limit}, DELETE /v1/limits/{limit}", "limit set, limit rm",
        "set_limit, remove_limit", NOT_FOR_MODELS),
    row("Read limits", "LimitShowAsk LimitListAsk", "limit, list_limits",
        "GET /v1/limits/{limit}, GET /v1/limits", "limit show, limit ls", "limit, limits",
        LIMIT_TOOLS),
    row("Reserve", "ReserveAsk", "reserve, try_reserve", "POST /v1/limits/{limit}/reserve",
        "limit reserve", "reserve", LIMIT_TOOLS),
    row("Settle and return", "SettleAsk", "settle, end_hold, return_amount",
        "POST /v1/reservations/{reservation}/settle, POST /v1/reservations/{reservation}/end, "
        "POST /v1/reservations/{reservation}/return", "limit settle, limit return",
        "settle, return_amount", LIMIT_TOOLS),
    row("Reconcile a share", "LimitReconcileAsk", "reconcile_limit",
        "POST /v1/limits/{limit}/reconcile", "limit reconcile", "reconcile_limit", NOT_FOR_MODELS),
    row("List claims", "ClaimListAsk", "claims", "GET /v1/claims", "claim ls", "claims",
        "claim_list"),
    row("Ask a human", "QuestionOpenAsk QuestionWaitAsk QuestionWithdrawAsk",
        "ask_human, wait_for_answer, withdraw_question",
        "POST /v1/questions, GET /v1/questions/{id}/end, POST /v1/questions/{id}/withdraw",
        "inbox ask, inbox withdraw", "ask_human, withdraw_question", INBOX_TOOLS),
    row("Read and answer the human inbox", "QuestionListAsk QuestionFindAsk QuestionAnswerAsk",
        "list_questions, find_question, answer_question",
        "GET /v1/questions, GET /v1/questions/{id}, POST /v1/questions/{id}/answer",
        "inbox, inbox ls, inbox show, inbox answer", "questions, question, answer_question",
        Gap("The inbox is for people; a model must not answer in their place.")),
    row("Acquire, renew and release a lease", "LeaseAcquireAsk LeaseRenewAsk LeaseReleaseAsk",
        "lease_acquire, lease_await, lease_renew, lease_release",
        "POST /v1/leases/{lease}/acquire, POST /v1/leases/{lease}/renew, "
        "POST /v1/leases/{lease}/release", "lease acquire, lease renew, lease release", "lease",
        "lease_acquire, lease_renew, lease_release"),
    row("Hold a lease while running", "LeaseHoldAsk", "lease_hold",
        "GET /v1/holds/{lease}", "lease run", "lease", NO_HANDLERS),
    row("Show and list leases", "LeaseShowAsk LeaseListAsk", "lease_show, leases",
        "GET /v1/leases/{lease}, GET /v1/leases", "lease show, lease ls", "lease_info, leases",
        Gap("The refusal of `lease_acquire` names the holder.")),
    row("Watch a lease", "LeaseWatchAsk", "watch_lease", "GET /v1/watch/leases/{lease}",
        "lease watch", "watch_lease", Gap("`lease_acquire` waits for a lease.")),
    row("Registers", "RegisterGetAsk RegisterCasAsk RegisterSettleAsk RegisterListAsk",
        "register_get, register_cas, register_settle, registers",
        "GET /v1/registers/{register}, POST /v1/registers/{register}, "
        "POST /v1/registers/{register}/settle, GET /v1/registers",
        "register get, register cas, register settle, register ls",
        "register_get, register_cas, register_settle, registers",
        BY_STRICT_KEYS),
    row("Watch a register", "RegisterWatchAsk", "watch_register",
        "GET /v1/watch/registers/{register}", "register watch", "watch_register", BY_STRICT_KEYS),
    row("Decisions", "DecideProposeAsk DecideVoteAsk DecideShowAsk DecideListAsk",
        "propose, vote, decision, decisions",
        "POST /v1/decisions/{decision}, POST /v1/decisions/{decision}/votes, "
        "GET /v1/decisions/{decision}, GET /v1/decisions",
        "decide propose, decide vote, decide show, decide ls",
        "propose, vote, decision, decisions", RARE_FOR_MODELS),
    row("Votes of agents", "VoteAsk", "decide, vote_requests, cast_vote", "POST /v1/votes",
        "decide ask, run --vote", "decide, vote", Gap("The tools for votes are not written yet.")),

    # ---- events and messages
    row("Publish an event", "WriteAsk", "publish",
        "POST /v1/events", "event publish", "publish", "event_publish"),
    row("Wait until groups have handled it", "GroupSeenAsk", "seen_by",
        "POST /v1/events", "event publish --seen-by", "publish", RARE_FOR_MODELS),
    row("Read events", "EventsAsk", "events",
        "GET /v1/events/list, GET /v1/events/stream", "event tail", "events, on", "event_list"),
    row("Consume in a group", "GroupServeAsk GroupReportAsk", "serve_group, report",
        "GET /v1/groups/{group}/serve, POST /v1/groups/{group}/report", "run --group", "on",
        NO_HANDLERS),
    row("Drain a consumer", "GroupDrainAsk", "drain_consumer",
        "POST /v1/groups/{group}/drain", "run --grace", "run", NO_HANDLERS),
    row("List, reset and remove groups", "GroupsAsk GroupResetAsk GroupRemoveAsk",
        "groups, reset_group, remove_group",
        "GET /v1/groups, POST /v1/groups/{group}/reset, DELETE /v1/groups/{group}",
        "group ls, group reset, group rm", "groups, reset_group, remove_group", NOT_FOR_MODELS),
    row("Dead letters of events", "DeadEventsAsk GroupRequeueAsk DeadEventAsk",
        "dead_events, requeue_events, requeue_event, drop_dead_event",
        "GET /v1/dead-events, POST /v1/groups/{group}/requeue, POST /v1/groups/{group}/drop",
        "dead ls, dead requeue, dead drop", "dead_events, requeue_events, drop_dead_event",
        NOT_FOR_MODELS),
    row("Acknowledge an event by its offset", "GroupFinishAsk", "finish_event", *[REPLACED] * 4),
    row("Send a message", "MailSendAsk", "send", "POST /v1/mail", "send", "send", "mail_send"),
    row("Show a message and its state", "MailFindAsk", "find_message",
        "GET /v1/mail/{id}, GET /v1/mail/receipts", "mail show", "message", "mail_show"),
    row("List messages", "MailListAsk", "list_messages",
        "GET /v1/mail", "mail ls", "messages", "mail_list"),
    row("Acknowledge a message by its id", "MailReadAsk", "acknowledge_message",
        "POST /v1/mail/{id}/read", "mail read", "acknowledge", "mail_ack"),
    row("Receive messages", "MailReceiveAsk MailReportAsk",
        "receive_messages, report_delivery, acknowledge_delivery, redeliver",
        "GET /v1/inbox, POST /v1/inbox/done",
        "run --on-mail", "mail, on_mail, Message.done, Message.reply", NO_STREAMS),

    # ---- features
    row("Get the value of a feature", "FeatureGetAsk", "get_feature, await_feature",
        "GET /v1/features/{feature}/value", "feature get", "get_feature", FEATURE_TOOLS),
    row("Serve a feature", "FeatureServeAsk FeatureReportAsk FeatureDrainAsk",
        "serve_feature, finish_computation, fail_computation, drain_feature",
        "GET /v1/features/{feature}/serve, POST /v1/computations/{computation}/finish, "
        "POST /v1/computations/{computation}/fail, POST /v1/features/{feature}/drain",
        "feature serve", "feature", NO_HANDLERS),
    row("List features and their values", "FeatureListAsk FeatureValuesAsk",
        "features, feature_values", "GET /v1/features, GET /v1/features/{feature}/values",
        "feature ls", "features, feature_values", FEATURE_TOOLS),
    row("Remove a feature or a value", "FeatureRemoveAsk", "remove_feature, remove_feature_value",
        "DELETE /v1/features/{feature}, DELETE /v1/features/{feature}/value", "feature rm",
        "remove_feature, remove_feature_value", NOT_FOR_MODELS),

    # ---- tasks
    row("Offer a task", "TaskOfferAsk", "offer, offer_and_wait",
        "POST /v1/tasks", "task offer", "offer", "task_offer"),
    row("Show and list tasks", "TaskShowAsk TaskListAsk", "task, tasks",
        "GET /v1/tasks/{task}, GET /v1/tasks", "task show, task ls", "task, tasks",
        "task_show, task_list"),
    row("Filter and count tasks", "TaskSearchAsk", "tasks", "GET /v1/tasks",
        "task ls --skill, task count", "tasks, task_counts", "task_list"),
    row("Wait for a result", "TaskWatchAsk", "task_result",
        "GET /v1/tasks/{task}/result", "task result", "result", "task_show"),
    row("Watch a task", "TaskWatchAsk", "watch_task",
        "GET /v1/tasks/{task}/watch", "task watch", "watch_task", NO_STREAMS),
    row("Cancel a task", "TaskCancelAsk", "cancel",
        "DELETE /v1/tasks/{task}", "task cancel", "cancel", "task_cancel"),
    Row("Serve a skill", "TaskServeAsk", "Node::serve", "Ctx::serve",
        "GET /v1/serve", "run --skill", "skill", "task_take"),
    row("Finish or fail a task", "TaskFinishAsk TaskFailAsk", "finish, fail",
        "POST /v1/tasks/{task}/finish, POST /v1/tasks/{task}/fail", "run --skill",
        "skill, starling.Retry, starling.Reject", "task_finish, task_fail"),
    row("Report progress", "TaskProgressAsk", "progress", "POST /v1/tasks/{task}/progress",
        Gap("A program under `starling run` has one output, which is its result."),
        "Task.progress", RARE_FOR_MODELS),
    row("Decline a task", "TaskDeclineAsk", "decline_task",
        "POST /v1/tasks/{task}/decline", "run --skill", "starling.Decline", "task_fail"),
    row("Drain workers", "WorkersDrainAsk", "drain_workers",
        "POST /v1/session/drain", "run --grace", "run", NO_HANDLERS),
    row("Hand one task back", "TaskHandBackAsk", "hand_back", *[ON_DISCONNECT] * 3, NO_HANDLERS),
    row("Ask one agent", "OneAnswerAsk", "ask", "POST /v1/ask", "ask", "ask",
        Gap("The tools for asks come in a later release. A model can offer a task.")),
    row("Ask several agents", "AllAnswersAsk", "ask_all", "POST /v1/ask-all", "ask --answers",
        "ask_all", Gap("The tools for asks come in a later release.")),
    row("Set and remove schedules", "ScheduleSetAsk ScheduleRemoveAsk",
        "set_schedule, remove_schedule",
        "POST /v1/schedules/{schedule}, DELETE /v1/schedules/{schedule}",
        "schedule set, schedule rm", "schedule, unschedule", NOT_FOR_MODELS),
    row("Pause, resume or run a schedule", "SchedulePauseAsk ScheduleRunAsk",
        "pause_schedule, resume_schedule, run_schedule",
        "POST /v1/schedules/{schedule}/pause, POST /v1/schedules/{schedule}/resume, "
        "POST /v1/schedules/{schedule}/run", "schedule pause, schedule resume, schedule run",
        "pause_schedule, resume_schedule, run_schedule", NOT_FOR_MODELS),
    row("Read schedules", "ScheduleFindAsk ScheduleListAsk", "find_schedule, list_schedules",
        "GET /v1/schedules/{schedule}, GET /v1/schedules", "schedule show, schedule ls",
        "schedule_info, schedules", RARE_FOR_MODELS),
    row("Collect bids", "BidsAsk", "bids", "POST /v1/bids", "task quote", "bids", "task_bids"),
    row("Bid with a function", "BidAnswerAsk BidAnswersAsk", "answer_bid, fail_bid, answer_bids",
        "POST /v1/bids/{request}, POST /v1/bids/{request}/fail, POST /v1/bid-answers",
        "run --bid-with", "skill", NO_HANDLERS),
    row("Answer requests to an agent", "ConsultServeAsk ConsultAnswerAsk ConsultDrainAsk",
        "consultations, answer_consultation, fail_consultation, drain_consultations",
        "GET /v1/consultations, POST /v1/consultations/{consultation}, "
        "POST /v1/consultations/{consultation}/fail, POST /v1/session/drain-consultations",
        "run --on-conflict", "on_conflict", NO_HANDLERS),
    row("Dead letters of tasks", "DeadLetterListAsk DeadLetterShowAsk", "dead_letters, dead_letter",
        "GET /v1/dead-letters, GET /v1/dead-letters/{task}", "dead ls, dead show",
        "dead_letters, dead_letter", "task_list, task_show"),
    row("Requeue or drop one", "DeadLetterRequeueAsk DeadLetterDropAsk",
        "requeue_dead_letter, drop_dead_letter",
        "POST /v1/dead-letters/{task}/requeue, DELETE /v1/dead-letters/{task}",
        "dead requeue, dead drop", "requeue_dead_letter, drop_dead_letter", NOT_FOR_MODELS),
]
