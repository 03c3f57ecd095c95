// The official MCP client for TypeScript, for test_mcp_clients.py: node mcp_client.js COMMAND..
// It prints the list of tools, and then one result for each line [name, arguments] of its input.
const readline = require("node:readline");
const { Client } = require("@modelcontextprotocol/client");
const { StdioClientTransport } = require("@modelcontextprotocol/client/stdio");

async function main() {
  const [command, ...args] = process.argv.slice(2);
  const client = new Client({ name: "typescript", version: "1" });
  await client.connect(new StdioClientTransport({ command, args, env: process.env }));
  console.log(JSON.stringify((await client.listTools()).tools));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, given] = JSON.parse(line);
    console.log(JSON.stringify(await client.callTool({ name, arguments: given })));
  }
  await client.close();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
