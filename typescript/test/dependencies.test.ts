import assert from "node:assert/strict";
import { test } from "node:test";
import { Build } from "../src/deploys/build.js";

/** `«old¦new»` is an edit, and `⟦...⟧` the step's function, unless that is `compiled`. */
function verdictOn(body: string, modules: string[] = [""], compiled?: string): string {
  const [old, now] = ["$1", "$2"].map((version) => {
    const pick = (text: string) => text.replace(/«([^]*?)¦([^]*?)»/g, version);
    const [, run] = /⟦([^]*)⟧/.exec(pick([body, ...modules].join("\n"))) ?? [];
    const handler = `async (input, task) => { ${body} }`;
    const [own, ...others] = modules;
    const texts =
      [handler, `${own}\nagent.skill("s", { «¦attempts: 2» }, ${handler});`, ...others];
    return new Build(texts.map((text) => pick(text).replace(/[⟦⟧]/g, "")))
      .digestOfFunction(compiled ?? run);
  });
  return !old || !now ? "unknown" : old === now ? "same" : "edited";
}

type Case = Parameters<typeof verdictOn>;

function expect(verdict: string, cases: Case[]): void {
  assert.deepEqual(cases.filter((each) => verdictOn(...each) !== verdict), []);
}

const STEP = 'await task.step("q", ⟦() => price(input)⟧);';

test("the digest of a step changes with the code that gives its names their values", () => {
  expect("edited", [
    [STEP, ["const RATE = «1¦2»\nfunction price(x) { return x * RATE }"]],
    [STEP, ["const a = 1, { rate: [r] } = «one¦two», price = (x) => `${x} at ${r}`;"]],
    [STEP, ["const rates = []; rates.push(«1¦2»); const price = () => rates;"]],
    [STEP, ['import { cost as price } from "./a.js";', "export const cost = () => «1¦2»;"]],
    [STEP, ['import price from "./a.js";', "export default () => «1¦2»;"]],
    [STEP, ["const price = (x) => lib.cost(x);", "export function cost() { return «1¦2»; }"]],
    [STEP, ["class Till { at() { return «1¦2»; } sum() { return this.at(); } }\n" +
      "const price = () => new Till().sum();"]],
    [STEP, ['const quote = /["/]/, price = () => «1¦2»; // "']],
    [`let price; if (input) price = «one¦two»; ${STEP}`],
    [`input.cents *= «1¦100»; ${STEP}`],
    [`for (const price of [«one¦two»]) { ${STEP} }`],
    [`await Promise.all([«one¦two»].map(async (price) => { ${STEP} }));`],
    [`await (async (price) => { ${STEP} })(«one¦two»);`],
    ["await ask(task, «one¦two»);", [`async function ask(task, price = none) { ${STEP} }`]],
    ["await desk.ask(«one¦two»);", [`const desk = { async ask(price) { ${STEP} } };`]],
    ["await ask(task, 5);", ["const RATE = «1¦2»;\n" +
      "async function ask(task: Task, n: number): Promise<{ a: 1 }> {\n" +
      '  return task.step("q", async (): Promise<number> => (n as Cents) * RATE);\n}'],
    "async()=>n*RATE"],
  ]);
});

test("the digest of a step stays when other code changes", () => {
  const price = "const price = (x) => x * 2;";
  expect("same", [
    [`«¦const x = await task.step("a", () => audit(input));» ${STEP} «¦return x;»`, [price]],
    [STEP, [`«¦// Doubles.\n»${price} const other = (x, input) => «1¦2»;`]],
    [STEP, ['import { price«¦, tax» } from "./a.js";', `export ${price} «¦export let tax;»`]],
    [STEP, [`${price} «¦agent.skill("t", (input, task) => { const price = 3; });»`]],
    ['«¦await task.step("a", () => 1);» await ask(task, input);',
      [`${price} async function ask(task, input) { «¦await task.sleep("b", 1);» ${STEP} }`]],
    ["", ["const a = { execute: ({ n }: In) => f(n, 1) }, b = { execute: () => «1¦2» };"],
      "({n})=>f(n,1)"],
  ]);
});

test("a step has no digest if the sources do not show what it does", () => {
  expect("unknown", [
    [STEP, [""], "function () { [native code] }"],
    [STEP, [""], "() => retry(work)"],
    ['await task.step("q", ⟦() => this.price()⟧);'],
    ["await make()(«1¦2»);", [`function make() { return (price) => { ${STEP} }; }`]],
    [STEP, [`var ${"price = 1, ".repeat(20_000)}last;`]],
    [STEP, [" ".repeat(1_000_000)]],
  ]);
});
