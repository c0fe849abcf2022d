"use strict";
// The engine of a page that `dynamo web` serves. `ask` resolves to the answer, or rejects when `signal` is aborted.
const engine = {
  // The server stops the work for earlier turns of the same page.
  page: Math.random().toString(36).slice(2),
  turn: 0,

  async ask(question, signal) {
    const headers = { "Dynamo-Page": `${this.page}.${this.turn}` };
    // This request must outlive a tab that closes.
    const keepalive = question === "stop";
    const answer = await fetch("ask", { method: "POST", body: question, headers, signal, keepalive }).catch((error) => {
      if (signal?.aborted) throw error;
      throw new Error("`dynamo web` does not run any more. Start it again, and reload this page.");
    });
    if (!answer.ok) throw new Error((await answer.text()) || "the terminal of `dynamo web` says why.");
    return answer.text();
  },

  // The reader has asked for something else: earlier questions need no answer.
  stop() {
    this.turn += 1;
  },
};
