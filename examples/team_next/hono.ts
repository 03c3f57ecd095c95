import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { cheapMember } from "./lib/cheap";
import { ask, follow } from "./lib/questions";

const app = new Hono()
  .put("/questions/:id", (c) => ask(c.req.param("id"), c.req.raw))
  .get("/questions/:id", (c) => follow(c.req.param("id"), c.req.raw));

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) });
void cheapMember().agent.run().then(() => process.exit()); // SIGTERM drains the agent first
