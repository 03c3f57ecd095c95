// Read-only SQL over the node's data. The query is in the address, so a result can be linked to.

import { useEffect, useState } from "react";
import { type Failure, failureOf, request } from "../../api/client";
import { printJson } from "../../api/json";
import { useResource } from "../../api/resource";
import type * as Api from "../../openapi";
import { go, link, useAddress } from "../../shell/address";
import { command } from "../../text/command";
import { count, plural } from "../../text/format";
import { Banner, Problem } from "../../ui/Banner";
import { Card } from "../../ui/Card";
import { Empty } from "../../ui/Empty";
import { Shell } from "../../ui/Shell";
import { Scroll, Table } from "../../ui/Table";

const EXAMPLE = "select key, value, agent, time from state limit 100";
const ROWS_SHOWN = 500;
const CHARACTERS_SHOWN = 400;

type Outcome = { result?: Api.SqlResult; failure?: Failure };

function Cell({ cell }: { cell: unknown }) {
  if (cell === null) return <td className="faint">NULL</td>;
  const text = typeof cell === "string" ? cell : printJson(cell);
  return <td>{text.length > CHARACTERS_SHOWN ? `${text.slice(0, CHARACTERS_SHOWN)}…` : text}</td>;
}

// Rows and columns are identified by their position: two of them may be equal.
function numbered<T>(items: T[]): [number, T][] {
  return [...items.entries()];
}

function Rows({ result }: { result: Api.SqlResult }) {
  const rows = result.rows as unknown[][];
  return (
    <Card
      title="Result"
      hint={`${plural(rows.length, "row", "rows")} in ${Math.ceil(result.took_ms)} ms`}
      note={rows.length > ROWS_SHOWN && `The first ${count(ROWS_SHOWN)} rows are shown.`}
    >
      <Scroll label="Rows">
        <table className="query-rows">
          <thead>
            <tr>
              {numbered(result.columns).map(([place, name]) => (
                <th key={place}>{name}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {numbered(rows.slice(0, ROWS_SHOWN)).map(([row, cells]) => (
              <tr key={row}>
                {numbered(cells).map(([place, cell]) => (
                  <Cell key={place} cell={cell} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    </Card>
  );
}

function Tables() {
  const schema = useResource<Api.SqlSchema>("/v1/sql/schema", "").data;
  return (
    <Card
      title="Tables"
      note="Values are JSON text: read a field with value->>'$.status'. Times are in UTC."
    >
      <Table label="Tables and columns" head={["Table", "Columns"]}>
        {schema?.items.map(({ name, description, columns }) => (
          <tr key={name}>
            <th scope="row" title={description}>
              <code>{name}</code>
            </th>
            <td className="text soft">{columns.map((column) => column.name).join(", ")}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

/** The outcome of the query, or undefined while it runs. A change of `runs` repeats it. */
function useOutcome(query: string, runs: number): Outcome | undefined {
  const [last, setLast] = useState<Outcome & { query: string; runs: number }>();
  useEffect(() => {
    if (!query) return;
    const stop = new AbortController();
    const show = (outcome: Outcome) => stop.signal.aborted || setLast({ ...outcome, query, runs });
    request<Api.SqlResult>("POST", "/v1/sql", { query }, stop.signal).then(
      (result) => show({ result }),
      (error) => show({ failure: { ...failureOf(error), changed: "no" } }),
    );
    return () => stop.abort();
  }, [query, runs]);
  return last?.query === query && last.runs === runs ? last : undefined;
}

export function Query() {
  const query = useAddress().get("sql");
  const [draft, setDraft] = useState("");
  const [runs, setRuns] = useState(0);
  const outcome = useOutcome(query, runs);
  useEffect(() => setDraft(query || EXAMPLE), [query]);
  function run() {
    if (draft === query) setRuns(runs + 1);
    else go(link("query", { sql: draft }));
  }
  return (
    <div className="pad stack">
      <textarea
        className="mono"
        aria-label="SQL query"
        rows={5}
        spellCheck={false}
        value={draft}
        onChange={(event) => setDraft(event.target.value)}
        onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && run()}
      />
      <div className="line">
        <button className="button primary" type="button" onClick={run}>
          Run
        </button>
        <span className="faint small" aria-live="polite">
          {query && !outcome ? "Running…" : "or press Ctrl+Enter"}
        </span>
      </div>
      {!query && (
        <Empty icon="query" title="Ask a question in SQL">
          A query reads this node's data, and cannot change anything.
        </Empty>
      )}
      {outcome?.failure && <Problem failure={outcome.failure} />}
      {outcome?.result?.partial && (
        <Banner tone="warn">
          <b>Rows may be missing.</b> A node did not respond, or this one is catching up.
        </Banner>
      )}
      {outcome?.result && <Rows result={outcome.result} />}
      <Tables />
      {query && <Shell command={command("sql", [query], { output: "csv" })} />}
    </div>
  );
}
