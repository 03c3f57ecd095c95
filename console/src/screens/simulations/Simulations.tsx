// What happened in a simulated run? The report is a file on the viewer's machine.

import type { ChangeEvent } from "react";
import { Store, useStore } from "../../api/store";
import { useWhere } from "../../shell/where";
import { Banner } from "../../ui/Banner";
import { Empty } from "../../ui/Empty";
import { Run } from "./Run";
import { type Report, readReport } from "./report";

// The report stays open during a visit to another screen.
const opened = new Store<{ name: string; report?: Report; problem?: string }>({ name: "" });

async function open({ target }: ChangeEvent<HTMLInputElement>): Promise<void> {
  const file = target.files?.[0];
  if (!file) return;
  try {
    opened.set({ name: file.name, report: await readReport(file) });
  } catch (error) {
    opened.set({
      name: file.name,
      problem: error instanceof Error ? error.message : String(error),
    });
  }
  target.value = ""; // The same file can be opened again after a new run.
}

function OpenFile() {
  return (
    <label className="button sim-file">
      Open a report file
      <input className="hidden" type="file" accept=".html,text/html" onChange={open} />
    </label>
  );
}

export function Simulations() {
  const { name, report, problem } = useStore(opened);
  useWhere(report ? name : "");
  if (report) return <Run report={report} action={OpenFile} />;
  return (
    <>
      {problem && (
        <div className="inset">
          <Banner tone="bad" role="alert">
            <b>Cannot open {name}.</b> {problem}
          </Banner>
        </div>
      )}
      <Empty
        icon="sim"
        title="No report is open"
        command="starling sim run --print-plan > my.plan && starling sim report my.plan"
        action={<OpenFile />}
      >
        The simulator writes a report of a run. This page reads the file in your browser, and does
        not upload it.
      </Empty>
    </>
  );
}
