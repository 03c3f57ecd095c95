// The votes, records, concurrent values and details on which a question is based.

import type { ReactNode } from "react";
import { isMap, member } from "../../api/json";
import type * as Api from "../../openapi";
import { quoted, words } from "../../text/format";
import { brief } from "../../text/values";
import { Card } from "../../ui/Card";
import { Strip } from "../../ui/Facts";
import { KeyLink } from "../../ui/Links";
import { Meter } from "../../ui/Meter";
import { num, Table } from "../../ui/Table";
import { Tag } from "../../ui/Tag";
import { Value } from "../../ui/Value";
import { contestedFields, ValueCard } from "../records/ValueCard";
import { CitedRows } from "./CitedRows";
import { detailOf } from "./questions";
import { Source } from "./Source";

function Votes({ votes, why, mark }: { votes: Api.CitedVote[]; why: string; mark: ReactNode }) {
  return (
    <Card title={why ? "The agents did not agree" : "Votes"} hint={words(why)} actions={mark}>
      <Table label="Votes" head={["Elector", "Vote", num("Confidence"), "Reason"]}>
        {votes.map((vote) => (
          <tr key={vote.agent}>
            <th scope="row">{vote.agent}</th>
            <td>{vote.option ? <Tag>{vote.option}</Tag> : <span className="faint">none</span>}</td>
            <td className="num">
              {vote.confidence !== null && (
                <Meter share={vote.confidence}>{Number(vote.confidence).toFixed(2)}</Meter>
              )}
            </td>
            <td className={vote.option ? "text" : "text faint"}>
              {vote.option ? quoted(vote.reason) : vote.reason}
            </td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

const FIELDS_MAX = 12;
const FIELD_LENGTH_MAX = 80;

/** A few short fields are shown side by side, and any other value as JSON. */
function Details({ value, mark }: { value: unknown; mark: ReactNode }) {
  const fields = isMap(value) ? Object.entries(value) : [];
  const rows = fields.map(([name, item]): [string, string] => [
    name,
    brief(item, FIELD_LENGTH_MAX + 2),
  ]);
  const short =
    rows.length <= FIELDS_MAX && rows.every(([, text]) => [...text].length <= FIELD_LENGTH_MAX);
  return (
    <Card title="Details" actions={mark}>
      <div className="body stack tight">
        {rows.length > 0 && short ? <Strip rows={rows} /> : <Value value={value} />}
      </div>
    </Card>
  );
}

export function Evidence({ question }: { question: Api.HumanQuestion }) {
  const { votes, keys, values, details, source } = question.evidence;
  const mark = <Source of={source} />;
  const fromVote = source !== "asker" && votes.length > 0 && detailOf(question, "decision") !== "";
  const contested = source !== "asker" && values.length > 0 ? detailOf(question, "key") : "";
  const rest = fromVote
    ? member(details, "data")
    : contested
      ? (member(details, "note") ?? member(details, "passed"))
      : details;
  const marked = contestedFields(values);
  return (
    <>
      {votes.length > 0 && (
        <Votes votes={votes} why={fromVote ? detailOf(question, "why") : ""} mark={mark} />
      )}
      {keys.length > 0 && (
        <Card title="Evidence" hint="records that the question names">
          <Table label="Evidence" head={["Record", "Field", "When asked", "Now"]}>
            {keys.map((cited) => (
              <CitedRows key={cited.key} cited={cited} />
            ))}
          </Table>
        </Card>
      )}
      {contested && (
        <p className="soft">
          These values were written to <KeyLink name={contested} /> at the same time.
        </p>
      )}
      {values.length > 0 && source !== "mesh" && <p>These values are {mark}</p>}
      {values.length > 0 && (
        <div className="two">
          {values.map((each, index) => (
            <ValueCard key={each.version} number={index + 1} write={each} marked={marked} />
          ))}
        </div>
      )}
      {rest != null && <Details value={rest} mark={fromVote ? <Source of="asker" /> : mark} />}
    </>
  );
}
