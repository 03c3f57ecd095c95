import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import typescript from "typescript-eslint";

const REPLACED = [
  "setTimeout", "clearTimeout", "setInterval", "setImmediate", "queueMicrotask", "performance",
  "structuredClone", "TextDecoder", "TextEncoder",
];
const message = "Fake timers or jsdom replace it; use host.ts, timing.ts or copyOf().";

export default defineConfig(
  { ignores: ["build", "dist"] },
  js.configs.recommended,
  typescript.configs.recommended,
  {
    // These rules need types, and a forgotten `await` matters most in the source.
    files: ["src/**/*.ts"],
    extends: [typescript.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { projectService: true } },
    rules: { "max-lines-per-function": ["error", 70] },
  },
  {
    files: ["src/**/*.ts"],
    ignores: ["src/host.ts"],
    rules: {
      "no-restricted-globals": ["error", ...REPLACED.map((name) => ({ name, message }))],
      "no-restricted-properties": [
        "error",
        { object: "Date", property: "now", message },
        { object: "process", property: "nextTick", message },
        { object: "AbortSignal", property: "timeout", message },
      ],
    },
  },
);
