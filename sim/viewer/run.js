// The recorded run, and what the page derives from its notes. Times are in nanoseconds.
"use strict";

/**
 * @typedef {{kind: string, name: string, first?: number, last?: number}} Subject
 * @typedef {{at_ns: number, node: number, who: string, kind: string, text: string,
 *   subjects: Subject[], values: Record<string, number | undefined>}} Note
 * @typedef {{role: string, at_ns: number, who: string, text: string, note: number | null}} Line
 * @typedef {{title: string, summary: string, scenario: string[], from_ns: number,
 *   application: Application | null,
 *   recording: {machines: string[], explanation: Line[], notes: Note[]}}} Run
 * @typedef {{at_ns: number, level: number}} Point
 * @typedef {{from: number, to: number, kind: string, label: string}} Span
 * @typedef {{sent: Note, to: number, received: Note | null}} Message
 */

/** @param {string} id */
function element(id) {
  const found = document.getElementById(id);
  if (!found) throw new Error(`the page has no element ${id}`);
  return found;
}

/** @type {Run} */
const run = JSON.parse(element("run").textContent || "");
const { machines, notes } = run.recording;
const lines = run.recording.explanation.filter((line) => line.role !== "violation");
const runEnd = Math.max(1e6, notes.length ? notes[notes.length - 1].at_ns : 0,
  ...lines.map((line) => line.at_ns));

const LOG_SUBJECTS = new Set(["log", "entries", "offsets"]);
const ROLES = ["follower", "candidate", "leader"];
const DEATHS = new Set(["world.kill", "world.stop", "world.power_cut", "world.wipe"]);
const FAULTS = new Set([...DEATHS, "world.fault", "world.pause", "world.disk_fault", "world.loss"]);

/** The log that a note is about, or "".
 * @param {Note} note */
function logOf(note) {
  const subject = note.subjects.find((one) => LOG_SUBJECTS.has(one.kind));
  return subject ? subject.name : "";
}

/** @type {Map<string, Note[]>} */
const notesOfLog = new Map();
for (const note of notes) {
  const log = logOf(note);
  const known = notesOfLog.get(log);
  if (known) known.push(note);
  else if (log) notesOfLog.set(log, [note]);
}
const worldNotes = notes.filter((note) => note.kind.startsWith("world."));

/** @param {Subject} a @param {Subject} b */
function meets(a, b) {
  return a.kind === b.kind && a.name === b.name &&
    (a.first ?? -Infinity) <= (b.last ?? Infinity) && (b.first ?? -Infinity) <= (a.last ?? Infinity);
}

/** @param {Subject} subject */
function subjectText({ kind, name, first, last }) {
  if (first === undefined && last === undefined) return `${kind} ${name}`;
  return `${kind} ${name} ${first === last ? first : `${first ?? ""}..${last ?? ""}`}`;
}

/** The index of the first item at or after `time`.
 * @param {{at_ns: number}[]} items @param {number} time */
function firstAt(items, time) {
  let low = 0;
  for (let high = items.length; low < high;) {
    const middle = (low + high) >> 1;
    if (items[middle].at_ns < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Joins a machine's notes into spans. `begins` returns null for a note that ends the open span,
 * and undefined for one that has no effect.
 * @param {Note[]} own @param {(note: Note) => {kind: string, label: string} | null | undefined} begins */
function spansOf(own, begins) {
  /** @type {Span[]} */
  const spans = [];
  /** @type {Span | null} */
  let open = null;
  for (const note of own) {
    const next = begins(note);
    if (next === undefined || (open && next && next.label === open.label)) continue;
    if (open) open.to = note.at_ns;
    open = next && { from: note.at_ns, to: runEnd, ...next };
    if (open) spans.push(open);
  }
  return spans;
}

/** The times at which a machine is down or paused.
 * @param {Note[]} own */
function absences(own) {
  return spansOf(own, (note) => {
    if (DEATHS.has(note.kind)) return { kind: "down", label: "down" };
    if (note.kind === "world.pause") return { kind: "down", label: "paused" };
    return note.kind === "world.start" || note.kind === "world.resume" ? null : undefined;
  });
}

/** @param {Note[]} own */
function roles(own) {
  return spansOf(own, (note) => {
    const { role, term } = note.values;
    if (DEATHS.has(note.kind)) return null;
    if (role === undefined) return undefined;
    const kind = ROLES[role] ?? "follower";
    return { kind, label: term === undefined ? kind : `${kind}, term ${term}` };
  });
}

/** Each fault of a machine lasts until the note of its end, or until all faults heal.
 * @param {Note[]} own */
function faults(own) {
  /** @type {Span[]} */
  const spans = [];
  /** @type {Map<number, Span>} */
  const open = new Map();
  for (const note of own) {
    const id = note.values.fault;
    if (note.kind === "world.heal") {
      for (const span of open.values()) span.to = note.at_ns;
      open.clear();
    } else if (note.kind === "world.fault_end" && id !== undefined) {
      const span = open.get(id);
      if (span) span.to = note.at_ns;
      open.delete(id);
    } else if (FAULTS.has(note.kind)) {
      const lasts = note.kind === "world.fault" && id !== undefined;
      const span = { from: note.at_ns, to: lasts ? runEnd : note.at_ns, kind: "fault", label: note.text };
      spans.push(span);
      if (lasts) open.set(id, span);
    }
  }
  return spans;
}

/** Pairs each note that has the value "to" with the next one of that node that has "from" and the
 * same number in "message". A message without a partner was lost or ignored.
 * @param {Note[]} ofLog */
function messages(ofLog) {
  /** @type {Message[]} */
  const all = [];
  /** @type {Map<string, Message>} */
  const underWay = new Map();
  for (const note of ofLog) {
    const { to, from, message } = note.values;
    if (message === undefined) continue;
    if (from !== undefined) {
      const key = `${machines.indexOf(`n${from}`)} ${note.node} ${message}`;
      const sent = underWay.get(key);
      if (sent) sent.received = note;
      underWay.delete(key);
    } else if (to !== undefined && machines.includes(`n${to}`)) {
      const sent = { sent: note, to: machines.indexOf(`n${to}`), received: null };
      all.push(sent);
      underWay.set(`${note.node} ${sent.to} ${message}`, sent);
    }
  }
  return all;
}

/** How far a replica's log reaches over time, and how much of it is safe. A log that loses its end
 * takes the safe position along.
 * @param {Note[]} steps @param {string} heldValue @param {string} safeValue */
function positions(steps, heldValue, safeValue) {
  /** @type {{held: Point[], safe: Point[]}} */
  const { held, safe } = { held: [], safe: [] };
  for (const { at_ns, values } of steps) {
    const [end, mark] = [values[heldValue], values[safeValue]];
    if (end !== undefined) held.push({ at_ns, level: end });
    if (mark !== undefined) safe.push({ at_ns, level: mark });
    else if (end !== undefined && end < (safe[safe.length - 1]?.level ?? 0)) safe.push({ at_ns, level: end });
  }
  return { held, safe };
}

/** All that the picture shows of one log.
 * @param {string} log */
function pictureOf(log) {
  const ofLog = notesOfLog.get(log) ?? [];
  const both = ofLog.length ? notes.filter((n) => n.kind.startsWith("world.") || logOf(n) === log)
    : worldNotes;
  const lanes = machines.map((name, node) => {
    const own = both.filter((note) => note.node === node || note.kind === "world.heal" ||
      (note.node < 0 && note.subjects.some((one) => one.kind === "machine" && one.name === name)));
    const steps = own.filter((note) => note.node === node);
    return {
      name, steps, roles: roles(own), absences: absences(own), faults: faults(own),
      offsets: positions(steps, "end", "high_watermark"),
      entries: positions(steps, "last", "commit"),
    };
  });
  return { lanes, messages: messages(ofLog) };
}
