"use client";
import { useState } from "react";

export default function Page() {
  const [reply, setReply] = useState("");

  async function ask(form: FormData) {
    const url = `/questions/${crypto.randomUUID()}`;
    const response = await fetch(url, { method: "PUT", body: String(form.get("question")) });
    if (!response.ok) return setReply(await response.text());
    const [source, words] = [new EventSource(url), [] as string[]];
    source.onmessage = (event) => {
      const chunk = JSON.parse(event.data);
      if (chunk.question) return setReply("Waiting for a person");
      if (chunk.failure) return;
      words.length = chunk.index; // a void marker takes back the chunks from its index on
      if (!chunk.void) words.push(chunk.data);
      setReply(words.join(""));
    };
    source.addEventListener("end", (event) => {
      const answer = JSON.parse(event.data);
      setReply(answer && !answer.rejected_by ? `${answer.text} (${answer.by})` : "No answer");
      source.close();
    });
  }

  return (
    <form action={ask}>
      <input name="question" aria-label="Question" defaultValue="What is a starling?" />
      <button>Ask</button>
      <p role="status">{reply}</p>
    </form>
  );
}
