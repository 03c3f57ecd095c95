import { type ChangeEvent, useState } from "react";
import { Banner } from "../../ui/Banner";
import { Empty } from "../../ui/Empty";
import { Run } from "./Run";
import { type Report, readReport } from "./report";

type Opened = { name: string; report?: Report; problem?: string };

export function Simulations() {
  const [opened, setOpened] = useState<Opened>();

  async function open({ target }: ChangeEvent<HTMLInputElement>) {
    const file = target.files?.[0];
    if (!file) return;
    try {
      setOpened({ name: file.name, report: await readReport(file) });
    } catch (error) {
      setOpened({
        name: file.name,
        problem: error instanceof Error ? error.message : String(error),
      });
    }
    target.value = ""; // The same file can be opened again after a new run.
  }

  return (
    <div className="pad stack">
      <div className="line">
        <label className="button sim-file">
          Open a report file
          <input className="hidden" type="file" accept=".html,text/html" onChange={open} />
        </label>
        <span className="faint small cut">{opened?.name}</span>
      </div>
      {opened?.problem && (
        <Banner tone="bad" role="alert">
          <b>Cannot open {opened.name}.</b> {opened.problem}
        </Banner>
      )}
      {opened?.report ? (
        <Run report={opened.report} />
      ) : (
        <Empty
          icon="sim"
          title="No report is open"
          command="starling sim report my.plan --out my.html"
        >
          The simulator writes a report of a run. This page reads the file in your browser, and does
          not upload it.
        </Empty>
      )}
    </div>
  );
}
