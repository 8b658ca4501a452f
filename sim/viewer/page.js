// The explanation, the table of notes, and what the reader does. Text of the run reaches the page
// only through textContent and the canvas, so it is never taken for markup.
"use strict";

const ROW = 22;
const logChoice = /** @type {HTMLSelectElement} */ (element("log"));
const unitChoice = /** @type {HTMLSelectElement} */ (element("unit"));
const search = /** @type {HTMLInputElement} */ (element("search"));
const onlyLog = /** @type {HTMLInputElement} */ (element("only"));
const scroller = element("notes");

const table = {
  /** @type {Note[]} */
  rows: [],
  /** @type {Note | null} */
  chosen: null,
  /** @type {Subject | null} */
  subject: null,
};

/** @param {string} tag @param {string} className @param {(string | Node)[]} content */
function make(tag, className, ...content) {
  const made = document.createElement(tag);
  made.className = className;
  made.append(...content);
  return made;
}

/** Only the rows that are in sight exist. */
function drawRows() {
  const first = Math.floor(scroller.scrollTop / ROW);
  const shown = table.rows.slice(first, first + Math.ceil(scroller.clientHeight / ROW) + 1);
  element("rows").replaceChildren(...shown.map((note, i) => {
    const row = make("div", `row${FAULTS.has(note.kind) ? " fault" : ""}${note === table.chosen ? " chosen" : ""}`,
      make("span", "time", seconds(note.at_ns, 6)), make("span", "who", note.who),
      make("span", "kind", note.kind), make("span", "", note.text));
    row.style.top = `${(first + i) * ROW}px`;
    row.onclick = () => choose(note.at_ns, note, false);
    return row;
  }));
}

function scrollToMoment() {
  const exact = table.chosen ? table.rows.indexOf(table.chosen) : -1;
  const at = exact >= 0 ? exact : firstAt(table.rows, view.moment ?? view.from);
  scroller.scrollTop = at * ROW - scroller.clientHeight / 2;
  drawRows();
}

function filterRows() {
  const words = search.value.toLowerCase().split(" ").filter(Boolean);
  const { subject } = table;
  table.rows = notes.filter((note) => {
    if (subject && !note.subjects.some((one) => meets(one, subject))) return false;
    if (!subject && onlyLog.checked && view.log && logOf(note) !== view.log && !FAULTS.has(note.kind)) return false;
    const text = words.length > 0 ? `${note.who} ${note.kind} ${note.text}`.toLowerCase() : "";
    return words.every((word) => text.includes(word));
  });
  element("count").textContent = `${table.rows.length} of ${notes.length} notes`;
  element("rows").style.height = `${table.rows.length * ROW}px`;
  scrollToMoment();
}

/** The chosen note in full. Each of its subjects is a button that filters the table. */
function drawSubjects() {
  const { chosen, subject } = table;
  const all = chosen ? chosen.subjects : [];
  const buttons = (subject && !all.includes(subject) ? [subject, ...all] : all).map((one) => {
    const button = make("button", one === subject ? "chosen" : "", subjectText(one));
    button.title = one === subject ? "Stop filtering by this subject" : "Show only the notes about this subject";
    button.onclick = () => {
      table.subject = one === subject ? null : one;
      drawSubjects();
      filterRows();
    };
    return button;
  });
  const sentence = chosen ? [make("p", "", make("span", "who", chosen.who), ` ${chosen.text}`)] : [];
  element("subjects").replaceChildren(...sentence, ...buttons);
}

/** @param {string} log */
function showLog(log) {
  view.log = logChoice.value = log;
  view.picture = pictureOf(log);
  if (view.picture.lanes.every((lane) => lane[view.unit].held.length === 0))
    view.unit = unitChoice.value = view.unit === "offsets" ? "entries" : "offsets";
  drawPicture();
  filterRows();
}

/** @param {number} from @param {number} length */
function showTimes(from, length) {
  const kept = Math.min(Math.max(length, 1e4), runEnd * 1.04);
  view.from = Math.min(Math.max(from, 0), runEnd * 1.04 - kept);
  view.to = view.from + kept;
  drawPicture();
}

/** @param {number} factor @param {number} around */
function zoom(factor, around = view.moment ?? (view.from + view.to) / 2) {
  showTimes(around - (around - view.from) * factor, (view.to - view.from) * factor);
}

/** @param {number} moment @param {Note | null} note @param {boolean} scrolls */
function choose(moment, note, scrolls, line = lines.findIndex((one) => one.note !== null && notes[one.note] === note)) {
  view.moment = moment;
  table.chosen = note;
  Array.from(element("explanation").children).forEach((item, i) => item.classList.toggle("chosen", i === line));
  if (note && logOf(note) && logOf(note) !== view.log) showLog(logOf(note));
  const length = view.to - view.from;
  showTimes(moment < view.from || moment > view.to ? moment - length / 2 : view.from, length);
  drawSubjects();
  if (scrolls) scrollToMoment();
  else drawRows();
}

/** @param {number} index */
function chooseLine(index) {
  const { at_ns, note } = lines[index];
  choose(at_ns, note === null ? null : notes[note], true, index);
}

function drawExplanation() {
  element("why").hidden = lines.length === 0;
  element("explanation").append(...lines.map((line, index) => {
    const item = make("li", line.role, make("span", "pin", String(index + 1)),
      make("span", "time", line.role === "wait" ? "" : seconds(line.at_ns)), make("span", "who", line.who),
      make("span", "", line.text));
    item.tabIndex = 0;
    item.onclick = () => chooseLine(index);
    item.onkeydown = (event) => event.key === "Enter" && chooseLine(index);
    return item;
  }));
}

/** The step of a lane that is within a few pixels of the pointer.
 * @param {MouseEvent} event */
function stepAt({ offsetX, offsetY }) {
  const node = machines.findIndex((_, i) => offsetY >= laneTop(i) && offsetY < laneTop(i + 1));
  if (node < 0 || offsetX < LEFT) return null;
  const { steps } = view.picture.lanes[node];
  const next = firstAt(steps, timeAt(offsetX));
  /** @param {Note} note */
  const distance = (note) => Math.abs(xOf(note.at_ns) - offsetX);
  const near = steps.slice(Math.max(next - 1, 0), next + 1).sort((a, b) => distance(a) - distance(b));
  return near.length > 0 && distance(near[0]) < 8 ? near[0] : null;
}

function watchPointer() {
  const tip = element("tip");
  let dragged = 0;
  canvas.onpointerdown = () => { dragged = 0; };
  canvas.onpointerleave = () => { tip.hidden = true; };
  canvas.onpointermove = (event) => {
    const step = event.buttons === 0 ? stepAt(event) : null;
    tip.hidden = !step;
    if (step) {
      tip.textContent = `${seconds(step.at_ns, 6)}  ${step.who} ${step.text}`;
      tip.style.left = `${Math.min(event.offsetX + 12, canvas.clientWidth - tip.offsetWidth)}px`;
      tip.style.top = `${canvas.offsetTop + event.offsetY + 16}px`;
    }
    if (event.buttons !== 1) return;
    dragged += Math.abs(event.movementX);
    showTimes(timeAt(LEFT - event.movementX), view.to - view.from);
  };
  canvas.onclick = (event) => {
    if (dragged > 4 || event.offsetX < LEFT) return;
    const pin = pins().find(({ x, y }) => Math.hypot(x - event.offsetX, y - event.offsetY) <= 9);
    const step = stepAt(event);
    if (pin) chooseLine(pin.index);
    else choose(step ? step.at_ns : timeAt(event.offsetX), step, true);
  };
  canvas.ondblclick = (event) => zoom(0.25, timeAt(event.offsetX));
  canvas.addEventListener("wheel", (event) => {
    if (!event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    zoom(Math.exp(Math.max(-0.5, Math.min(0.5, event.deltaY / 200))), timeAt(event.offsetX));
  }, { passive: false });
}

/** The log that the explanation cites most often, or else the one with the most notes. An
 * application's own topics come first. */
function firstLog() {
  const cited = lines.map((line) => (line.note === null ? line.text.split(/[\s,;:]+/) : [logOf(notes[line.note])]));
  /** @param {string} log */
  const weight = (log) => cited.filter((words) => words.includes(log)).length * notes.length + (notesOfLog.get(log) ?? []).length;
  const logs = [...notesOfLog.keys()];
  const own = logs.filter((log) => run.application?.curves.some(({ name }) => log.startsWith(`${name}-`)));
  return (own.length > 0 ? own : logs).sort((a, b) => weight(b) - weight(a))[0] ?? "";
}

function openPage() {
  document.title = element("title").textContent = run.title;
  element("summary").textContent = run.summary;
  element("scenario").textContent = run.scenario.join("\n");
  if (run.application) drawApplication(run.application);
  drawExplanation();
  logChoice.append(...[...notesOfLog.keys()].sort().map((log) => new Option(log, log)));
  logChoice.onchange = () => showLog(logChoice.value);
  unitChoice.onchange = () => {
    view.unit = unitChoice.value === "offsets" ? "offsets" : "entries";
    drawPicture();
  };
  element("whole").onclick = () => showTimes(0, Infinity);
  element("closer").onclick = () => zoom(0.4);
  element("further").onclick = () => zoom(2.5);
  search.oninput = onlyLog.onchange = filterRows;
  scroller.onscroll = drawRows;
  window.onresize = matchMedia("(prefers-color-scheme: dark)").onchange = drawPicture;
  watchPointer();
  // A link may bring a search: run.html#raft.truncate
  search.value = new URLSearchParams(`q=${location.hash.slice(1)}`).get("q") ?? "";
  const times = lines.filter((line) => line.role !== "wait").map((line) => line.at_ns);
  if (times.length > 0 && run.from_ns === 0) {
    const [first, last] = [Math.min(...times), Math.max(...times)];
    const margin = Math.max((last - first) * 0.12, 2e7);
    [view.from, view.to, view.moment] = [Math.max(first - margin, 0), last + margin, last];
  }
  showLog(firstLog());
  document.body.dataset.openedMs = String(Math.round(performance.now()));
}

openPage();
