// Next.js compiles the TypeScript. All settings are the defaults.
module.exports = require("next/jest")({ dir: __dirname })();
