"use strict";
// Shows the answer to the question behind the # of the address. It knows nothing about Dynamo: the engine answers in
// HTML, and these attributes say what to do with it.
//   data-ask=QUESTION   replace this element by the answer; with data-long, after all others
//   data-stop           a button that ends the search of its data-ask, and shows the template in there
//   data-fill=QUESTION  a button that puts the answer into the element after it
//   data-save=QUESTION  a link that saves the answer as a file
//   data-copy           a button that copies the link to what is shown
//   data-live=ABOUT     a form that asks again whenever a field changes
//   data-do=COMMAND     a button, or a form with more fields for the command, that does something
//   data-at-once        such a form acts whenever a field changes; a file that is dropped goes into its field for files
//   data-go=QUESTION    where a command leads to
//   data-page           what a command shows in place of the page
//   data-tick=QUESTION  asks again and again, with the milliseconds since the last time
//   data-part           these elements of an answer replace those with the same id; all others stay
//   data-field=NAME     a refusal that belongs to a field of the form
const main = document.querySelector("main");
const one = (selector, root = main) => root.querySelector(selector);
const all = (selector, root = main) => [...root.querySelectorAll(selector)];

let turn = new AbortController();
let shown = null;

function parsed(answer) {
  const template = document.createElement("template");
  template.innerHTML = answer;
  return template.content;
}

async function ask(question, signal = turn.signal) {
  try {
    return parsed(await engine.ask(question, signal));
  } catch (error) {
    if (signal.aborted) throw error;
    const refusal = parsed('<p class="refusal" role="alert"></p>');
    refusal.firstChild.textContent = `No answer: ${error.message}`;
    return refusal;
  }
}

// Answers the questions inside `root`, one after the other.
async function fill(root, signal = turn.signal) {
  // What may take long comes last.
  for (let part; (part = one("[data-ask]:not([data-long])", root) ?? one("[data-ask]", root)); ) {
    const answer = await ask(part.dataset.ask, signal);
    part.replaceWith(answer);
    marks();
  }
}

// Replaces the parts that have changed. What the reader writes in stays.
function merge(answer) {
  for (const part of all("[data-part]", answer)) {
    const old = document.getElementById(part.id);
    if (!old || old.isEqualNode(part) || old.querySelector("input:focus")) continue;
    // A button may have another name now: what kills a node starts it again.
    const place = all("[data-do]", old).indexOf(document.activeElement);
    if (part.matches("select") && old.selectedIndex < part.length) part.value = old.value;
    old.replaceWith(part);
    if (place >= 0) all("[data-do]", part)[place]?.focus();
  }
}

// Lets a cluster run: asks for its parts about twenty times a second, while the page can be seen. An answer that may be
// older than what the reader has done meanwhile is dropped.
let done = 0;
async function run(root) {
  const { signal } = turn;
  for (let last = performance.now(); root.isConnected && !signal.aborted; ) {
    await new Promise(requestAnimationFrame);
    const now = performance.now();
    if (now - last < 50) continue;
    const before = done;
    const answer = await ask(`${root.dataset.tick}&ms=${(now - last).toFixed(1)}`, signal);
    last = now;
    if (!one("[data-part]", answer)) return root.replaceWith(answer);
    if (before === done) merge(answer);
  }
}

const quiet = (error) => {
  if (error?.name !== "AbortError") throw error;
};

// Drops all questions that have no answer yet.
function nextTurn() {
  turn.abort();
  engine.stop();
  turn = new AbortController();
}

// Ends the searches, and shows what they have found.
function stopSearch() {
  nextTurn();
  ask("stop").catch(quiet);
  const part = one("[data-stop]")?.closest("[data-ask]");
  part?.replaceWith(one("template", part).content);
}
addEventListener("pagehide", stopSearch);
addEventListener("pageshow", ({ persisted }) => persisted && show().catch(quiet));

function numberLines() {
  const [text, lines] = [one("textarea"), one(".lines")];
  if (!lines) return;
  lines.textContent = text.value.split("\n").map((_, index) => index + 1).join("\n");
  text.onscroll = () => (lines.scrollTop = text.scrollTop);
  text.onscroll();
}

// Asks the question in the address. `form` is the form that has changed, if one has: it stays as it is.
async function show(form) {
  // What begins with ! is a command. A link must not give one.
  const question = location.hash.slice(1).replace(/^!+/, "") || "check";
  shown = location.hash.slice(1);
  nextTurn();
  main.setAttribute("aria-busy", "true");
  const answer = await ask(question);
  // A link inside the answers to a form changes its fields. The reader stays where he is.
  const stays = one("[data-live]") && one("[data-live]", answer);
  if (form && one("[data-part]", answer)) {
    merge(answer);
  } else if (form) {
    one("[data-part]:not(form *)").replaceChildren(answer);
  } else {
    document.documentElement.classList.remove("present");
    main.replaceChildren(answer);
    // The keyboard goes on in the new page.
    main.focus({ preventScroll: true });
    if (!stays) scrollTo(0, 0);
  }
  ready();
}

// Highlights the one tab that shows views of the kind `about`.
function markTab(about) {
  for (const link of all("nav a", document)) link.toggleAttribute("aria-current", link.dataset.shows.split(" ").includes(about));
}

// What is to be done when a new answer stands on the page.
function ready() {
  main.removeAttribute("aria-busy");
  markTab((location.hash.slice(1) || "check").split("?")[0]);
  problems();
  numberLines();
  // A table of a report scrolls where it is wider than the page: the keyboard must reach it.
  for (const table of all(".report table")) table.tabIndex = 0;
  if (one(".player")) play(one(".player"));
  if (one("[data-tick]")) run(one("[data-tick]")).catch(quiet);
  fill(main).catch(quiet);
}

// Writes each refusal beside the field that it is about.
function problems(form = main, answer = main) {
  for (const field of all(".field", form)) {
    const refusal = one(`[data-field="${field.dataset.name}"]`, answer);
    one(".problem", field).textContent = refusal?.textContent ?? "";
    one("input, select", field).toggleAttribute("aria-invalid", Boolean(refusal));
  }
}

// The steps after the point of no return.
function marks() {
  const mark = one("[data-mark]");
  if (mark) for (const row of all(".row")) row.classList.toggle("doomed", row.dataset.row > +mark.dataset.mark);
}

addEventListener("hashchange", () => {
  if (location.hash.slice(1) !== shown) show().catch(quiet);
});

let typing = 0;
main.addEventListener("input", ({ target }) => {
  const about = target.closest(".field")?.querySelector(".about");
  if (about) about.textContent = target.selectedOptions[0].title;
  const form = target.closest("[data-live]");
  if (!form) return;
  history.replaceState(null, "", `#${form.dataset.live}?${new URLSearchParams(new FormData(form))}`);
  numberLines();
  // A text is checked at a pause in the typing.
  clearTimeout(typing);
  if (target.matches("textarea")) typing = setTimeout(() => form.isConnected && show(form).catch(quiet), 300);
  else show(form).catch(quiet);
});

// Says something for a while.
function notice(text) {
  const place = Object.assign(document.createElement("p"), { className: "notice", textContent: text });
  place.setAttribute("role", "alert");
  document.body.append(place);
  setTimeout(() => place.remove(), 5000 + 60 * text.length);
}

function base64(file) {
  return new Promise((resolve, onerror) => {
    const onload = ({ target }) => resolve(target.result.split(",")[1] ?? "");
    Object.assign(new FileReader(), { onload, onerror }).readAsDataURL(file);
  });
}

// The fields of a form as a command takes them. A file becomes its bytes in Base64, so that the engine decodes it.
async function written(form) {
  const fields = new URLSearchParams();
  for (const [name, value] of new FormData(form)) fields.append(name, value instanceof File ? await base64(value) : value);
  // The same file may be chosen again.
  for (const field of all("input[type=file]", form)) field.value = "";
  return fields;
}

// Does what a button or a form says, and shows what has changed.
async function act(element, form) {
  // A double click must not start two clusters, nor merge siblings twice.
  const isOnce = element.dataset.do.startsWith("!start") || form?.closest("#replies");
  if (isOnce && element.hasAttribute("aria-busy")) return;
  element.setAttribute("aria-busy", "true");
  const fields = form ? `&${await written(form)}` : "";
  // A part is not replaced while a field in it has the focus, so the reply would not appear.
  if (form?.closest("[data-part]")) document.activeElement.blur();
  done += 1;
  const answer = await ask(element.dataset.do + fields);
  element.removeAttribute("aria-busy");
  done += 1;
  const refusal = one(".refusal", answer);
  if (form) problems(form, answer);
  const isShown = form && all(".field", form).some((field) => field.dataset.name === refusal?.dataset.field);
  if (refusal && !isShown) notice(refusal.textContent);
  merge(answer);
  const page = one("[data-page]", answer);
  if (page) {
    nextTurn();
    history.pushState(null, "", `#${(shown = "")}`);
    main.replaceChildren(page);
    markTab(null);
  }
  const place = one("[data-go]", answer)?.dataset.go;
  if (place) location.hash = place;
}
main.addEventListener("submit", (event) => {
  event.preventDefault();
  if (event.target.dataset.do) act(event.target, event.target).catch(quiet);
});
addEventListener("change", ({ target }) => {
  const form = target.closest("[data-at-once]");
  if (form) act(form, form).catch(quiet);
});
// A link of another machine can be pasted anywhere: what is behind its # means the same here.
addEventListener("paste", (event) => {
  const link = event.clipboardData.getData("text").match(/#!*([a-z-]+\?\S+)$/);
  if (!link || event.target.closest("input, textarea")) return;
  event.preventDefault();
  location.hash = link[1];
});
addEventListener("dragover", (event) => {
  if (event.dataTransfer.types.includes("Files")) event.preventDefault();
});
addEventListener("drop", (event) => {
  const field = one("[data-at-once] input[type=file]", document);
  if (!field || !event.dataTransfer.files.length) return;
  event.preventDefault();
  field.files = event.dataTransfer.files;
  field.dispatchEvent(new Event("change", { bubbles: true }));
});

main.addEventListener("click", async (event) => {
  if (event.target.closest("[data-stop]")) return stopSearch();
  const button = event.target.closest("[data-fill], [data-save], [data-copy], [data-do]:not(form)");
  if (!button) return;
  if (button.dataset.do) return act(button).catch(quiet);
  if (button.dataset.fill) {
    const place = button.nextElementSibling;
    place.innerHTML = '<p class="waiting">Exploring everything that can follow.</p>';
    place.firstChild.dataset.ask = button.dataset.fill;
    fill(place).catch(quiet);
  } else if (button.dataset.save) {
    event.preventDefault();
    const answer = await ask(button.dataset.save);
    const text = one(".file", answer)?.textContent;
    if (text === undefined) return notice(answer.textContent);
    const link = Object.assign(document.createElement("a"), {
      href: URL.createObjectURL(new Blob([text])),
      download: button.getAttribute("download"),
    });
    link.click();
  } else {
    await navigator.clipboard.writeText(location.href);
    notice("Copied. On another machine, paste it into this page there.");
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy link"), 1500);
  }
});

// Lets a run play: shows its steps up to one of them, and asks what else can happen there.
let player = null;
function play(root) {
  const { path, setup, whole, link } = root.dataset;
  const places = path.split(".").filter(Boolean);
  const [range, output] = [one("input[type=range]", root), one("output", root)];
  const last = +range.max;
  let [at, timer, asking] = [0, 0, new AbortController()];

  function go(to) {
    at = Math.max(0, Math.min(last, to));
    range.value = at;
    output.textContent = `step ${at} of ${last}`;
    for (const part of all(".diagram [data-step]", root)) {
      part.classList.toggle("later", +part.dataset.sent > at);
      part.classList.toggle("flying", +part.dataset.sent <= at && +part.dataset.step > at);
    }
    for (const row of all(".diagram .row", root)) row.classList.toggle("now", +row.dataset.row === at);
    for (const item of all(".story li", root)) {
      item.toggleAttribute("aria-current", +item.dataset.step === at);
      item.classList.toggle("later", +item.dataset.step > at);
    }
    root.classList.toggle("ended", at === last);
    revealStep();
    shown = `${whole}&at=${at}`;
    history.replaceState(null, "", `#${shown}`);
    one("#here")?.replaceChildren();
    asking.abort();
    asking = new AbortController();
    if (!timer) setTimeout(here, 150, asking.signal);
  }

  function revealStep() {
    reveal(one(".diagram", root), one(".row.now", root) ?? one(".row", root), 30);
    reveal(one(".story", root), one(".story [aria-current]", root), 0);
  }

  async function here(signal) {
    if (signal.aborted || !root.isConnected || at < +setup) return;
    const taken = at - setup;
    const answer = await ask(`${link}&steps=${places.slice(0, taken).join(".")}`, signal);
    one(`[data-place="${places[taken]}"]`, answer)?.classList.add("taken");
    one("#here")?.replaceChildren(answer);
  }

  function pause() {
    clearInterval(timer);
    timer = 0;
    one("[data-move=play]", root).textContent = "▶︎ Play";
  }

  // One step a screen. A browser that refuses the whole screen shows it in the window.
  function present(on) {
    document.documentElement.classList.toggle("present", on);
    const button = one("[data-move=present]", root);
    button.setAttribute("aria-pressed", on);
    button.textContent = on ? "Leave" : "Present";
    if (on) document.documentElement.requestFullscreen?.().catch(() => {});
    else if (document.fullscreenElement) document.exitFullscreen();
    go(at);
  }

  const moves = {
    present: () => present(!document.documentElement.classList.contains("present")),
    leave: () => present(false),
    first: () => go(0),
    back: () => go(at - 1),
    forward: () => go(at + 1),
    last: () => go(last),
    play() {
      if (timer) return pause(), go(at);
      if (at === last) go(0);
      one("[data-move=play]", root).textContent = "⏸︎ Pause";
      timer = setInterval(() => {
        if (!root.isConnected) return clearInterval(timer);
        if (at + 1 >= last) pause();
        go(at + 1);
      }, 1200);
    },
  };
  const move = (name) => {
    if (name !== "play") pause();
    moves[name]();
  };
  root.addEventListener("click", ({ target }) => {
    const [button, step] = [target.closest("[data-move]"), target.closest(".story li, .row, .caption [data-step]")];
    if (button) move(button.dataset.move);
    else if (step) pause(), go(+(step.dataset.step ?? step.dataset.row));
  });
  range.addEventListener("input", () => (pause(), go(+range.value)));
  // The names of clients and nodes stay in sight above a long run. The labels beneath them are hidden.
  one(".diagram", root).addEventListener("scroll", ({ target }) => {
    const svg = one("svg", target);
    const scrolled = target.scrollTop / svg.getScreenCTM().d;
    for (const label of all(".word", svg)) {
      const y = label.getAttribute("y") - svg.viewBox.baseVal.y - scrolled;
      label.style.display = y > 0 && y < 38 ? "none" : "";
    }
    for (const head of all(".client:not(.fold), .box, .name", svg)) {
      head.style.transform = `translateY(${scrolled}px)`;
      svg.append(head);
    }
  });
  for (const { dataset } of all(".caption [data-step]", root)) {
    const parts = all(`[data-row="${dataset.step}"], .story [data-step="${dataset.step}"]`, root);
    for (const part of parts) part.classList.add("named");
  }
  one(".diagram", root).style.setProperty("--width", `${one(".diagram svg", root).getAttribute("width")}px`);
  // Later answers take room from the story.
  const sizes = new ResizeObserver(revealStep);
  for (const box of all(".story, .diagram", root)) sizes.observe(box);
  player = { root, move };
  go(+range.value);
}

// Scrolls `part` into view inside `box`, below the `covered` pixels at its top.
function reveal(box, part, covered) {
  if (!part) return;
  const [outer, inner] = [box.getBoundingClientRect(), part.getBoundingClientRect()];
  const [above, below] = [inner.top - outer.top - covered, inner.bottom - outer.top - box.clientHeight];
  box.scrollTop += Math.min(above, Math.max(0, below));
}

addEventListener("fullscreenchange", () => {
  const shows = document.documentElement.classList.contains("present");
  if (shows && !document.fullscreenElement) player?.move("leave");
});

// A remote control for slides sends the keys PageUp and PageDown.
const KEYS = {
  ArrowLeft: "back",
  PageUp: "back",
  ArrowRight: "forward",
  PageDown: "forward",
  Home: "first",
  End: "last",
  " ": "play",
  p: "present",
};
addEventListener("keydown", (event) => {
  // What is drawn in a picture is no button to the browser.
  const drawn = event.target.closest("svg [data-do]");
  if (drawn && (event.key === "Enter" || event.key === " ")) {
    event.preventDefault();
    return act(drawn).catch(quiet);
  }
  // A button that has the focus takes the space bar, but not the arrows.
  const others = event.key === " " ? "input, select, button, a, summary" : "input, select";
  if (!player?.root.isConnected || event.target.closest(others)) return;
  if (KEYS[event.key] && !event.ctrlKey && !event.metaKey && !event.altKey) {
    event.preventDefault();
    player.move(KEYS[event.key]);
  }
});

// The page comes with the answer to the first question.
if (location.hash.length > 1) show().catch(quiet);
else ready();
