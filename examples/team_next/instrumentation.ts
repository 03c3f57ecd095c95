export async function register() {
  if (process.env.NEXT_RUNTIME !== "nodejs") return;
  const { cheapMember } = await import("./lib/cheap");
  await cheapMember().agent.start();
}
