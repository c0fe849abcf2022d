"use strict";
// The engine of a page without a server: a WebAssembly module in a worker. A worker that computes hears nothing, so to
// stop a long search is to end the worker, and to start another one. The module is compressed.
const engine = {
  worker: null,
  // For each question that the worker has not answered: what to do with the answer.
  waiting: new Map(),
  asked: 0,
  // When the next question may be sent, and what to call when the worker has nothing to do.
  ready: null,
  idle: null,

  start() {
    this.module ??= Uint8Array.from(atob(document.getElementById("module").textContent), (c) => c.charCodeAt(0));
    const source = new Blob([`(${inWorker})()`], { type: "text/javascript" });
    this.worker = new Worker(URL.createObjectURL(source));
    this.worker.onmessage = ({ data: { id, answer, error } }) => {
      this.waiting.get(id)?.(answer, error);
      this.waiting.delete(id);
      if (this.waiting.size === 0) this.idle?.();
    };
    this.worker.postMessage({ module: this.module });
  },

  async ask(question, signal) {
    await this.ready;
    signal?.throwIfAborted();
    if (!this.worker) this.start();
    const id = (this.asked += 1);
    return new Promise((resolve, reject) => {
      this.waiting.set(id, (answer, error) => (error ? reject(new Error(error)) : resolve(answer)));
      signal?.addEventListener("abort", () => reject(signal.reason));
      this.worker.postMessage({ id, question });
    });
  },

  // The reader has asked for something else. A short question is soon answered. What takes longer ends with the worker,
  // and with it the clusters that run there.
  stop() {
    if (this.waiting.size === 0) return;
    const idle = new Promise((resolve) => {
      this.idle = resolve;
      setTimeout(resolve, 250);
    });
    const ready = idle.then(() => {
      // A later stop has its own time.
      if (this.ready !== ready || this.waiting.size === 0) return;
      this.waiting.clear();
      this.worker.terminate();
      this.worker = null;
    });
    this.ready = ready;
  },
};

// Runs in the worker. It gets the module first, then questions.
function inWorker() {
  let bytes, lab;
  const answer = async (question) => {
    if (!lab) {
      const module = new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip")));
      lab = (await WebAssembly.instantiate(await module.arrayBuffer())).instance.exports;
    }
    const text = new TextEncoder().encode(question);
    // Memory may grow and move, so it is looked at anew after each call.
    const place = lab.room(text.length);
    new Uint8Array(lab.memory.buffer, place, text.length).set(text);
    const at = lab.answer();
    const length = new DataView(lab.memory.buffer).getUint32(at, true);
    return new TextDecoder().decode(new Uint8Array(lab.memory.buffer, at + 4, length));
  };
  let last = Promise.resolve();
  onmessage = ({ data }) => {
    if (data.module) return void (bytes = data.module);
    last = last.then(async () => {
      try {
        postMessage({ id: data.id, answer: await answer(data.question) });
      } catch (error) {
        lab = undefined;
        postMessage({ id: data.id, error: `The engine has stopped: ${error.message}.` });
      }
    });
  };
}
