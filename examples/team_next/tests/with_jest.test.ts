import { test } from "@jest/globals";
import { cases } from "./cases";

for (const [name, run] of Object.entries(cases)) test(name, run);
