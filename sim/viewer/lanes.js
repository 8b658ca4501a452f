// Draws the picture: a lane for each machine, and below it the replicas' positions over time.
"use strict";

const LEFT = 128;
const AXIS = 24;
const CHART = 150;
const REPLICA_COLOURS = ["#2563c9", "#1a9870", "#b455c8", "#d99a12", "#2aa3bd"];

/** What the reader has chosen. */
const view = {
  from: run.from_ns,
  to: runEnd,
  /** @type {number | null} */
  moment: null,
  log: "",
  /** @type {"offsets" | "entries"} */
  unit: "offsets",
  picture: pictureOf(""),
};

const canvas = /** @type {HTMLCanvasElement} */ (element("lanes"));
const pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));

/** @param {string} name */
const colour = (name) => getComputedStyle(canvas).getPropertyValue(`--${name}`).trim();
const plotWidth = () => canvas.clientWidth - LEFT - 12;
/** @param {number} time */
const xOf = (time) => LEFT + ((time - view.from) / (view.to - view.from)) * plotWidth();
/** @param {number} x */
const timeAt = (x) => view.from + ((x - LEFT) / plotWidth()) * (view.to - view.from);
/** @param {number} node */
function laneHeight(node) {
  const { roles, faults } = view.picture.lanes[node];
  return roles.length > 0 ? 64 : faults.length > 0 ? 46 : 30;
}
/** @param {number} node */
function laneTop(node) {
  let top = AXIS;
  for (let above = 0; above < node; ++above) top += laneHeight(above);
  return top;
}
/** The line of a lane on which its steps and messages lie.
 * @param {number} node */
const baseline = (node) => laneTop(node) + laneHeight(node) - 14;

/** @param {number} ns @param {number} digits */
const seconds = (ns, digits = 3) => `${(ns / 1e9).toFixed(digits)} s`;

/** @param {number[]} points Pairs of x and y. @param {string} style */
function stroke(points, style, width = 1) {
  pen.beginPath();
  for (let i = 0; i < points.length; i += 2) pen.lineTo(points[i], points[i + 1]);
  pen.strokeStyle = style;
  pen.lineWidth = width;
  pen.stroke();
}

/** @param {string} text @param {number} x @param {number} y @param {string} style
 * @param {CanvasTextAlign} align */
function write(text, x, y, style, align = "left", font = "11px") {
  pen.font = `${font} system-ui, sans-serif`;
  pen.fillStyle = style;
  pen.textAlign = align;
  pen.textBaseline = "middle";
  pen.fillText(text, x, y);
}

/** A round step of which about `count` fit into `range`.
 * @param {number} range @param {number} count */
function roundStep(range, count) {
  const power = 10 ** Math.floor(Math.log10(Math.max(range / count, 1)));
  return power * ([1, 2, 5].find((factor) => factor * power * count >= range) ?? 10);
}

/** @param {number} height */
function drawAxis(height) {
  const step = roundStep(view.to - view.from, plotWidth() / 110);
  const digits = Math.max(0, 9 - Math.floor(Math.log10(step)));
  for (let time = Math.ceil(view.from / step) * step; time <= view.to; time += step) {
    stroke([xOf(time), AXIS - 4, xOf(time), height], colour("line"));
    write(seconds(time, digits), xOf(time) + 3, 10, colour("faint"));
  }
}

/** @param {Span[]} spans @param {number} top @param {number} height */
function drawBands(spans, top, height) {
  for (const span of spans) {
    if (span.to < view.from || span.from > view.to) continue;
    const left = Math.max(xOf(span.from), LEFT);
    const width = Math.max(Math.min(xOf(span.to), canvas.clientWidth) - left - 1, 1.5);
    pen.fillStyle = colour(span.kind);
    pen.fillRect(left, top, width, height);
    const ink = span.kind === "follower" ? colour("ink") : span.kind === "candidate" ? "#1b2230" : "#fff";
    pen.font = "11px system-ui, sans-serif";
    const fits = [span.label, span.label.split(",")[0]].find((text) => pen.measureText(text).width < width - 10);
    if (fits) write(fits, left + 5, top + height / 2 + 0.5, ink);
  }
}

/** A label is left out where it would cover the one before it.
 * @param {Span[]} spans @param {number} top */
function drawFaults(spans, top) {
  let free = 0;
  for (const span of spans) {
    if (span.to < view.from || span.from > view.to) continue;
    const left = Math.max(xOf(span.from), LEFT);
    pen.fillStyle = colour("fault");
    pen.fillRect(left, top + 16, Math.max(xOf(span.to) - left, 3), 3);
    if (left < free) continue;
    if (span.from >= view.from) pen.fillRect(left, top + 4, 1.5, 15);
    const label = span.label.length > 48 ? `${span.label.slice(0, 47)}\u2026` : span.label;
    write(label, left + 5, top + 10, colour("fault"));
    free = left + pen.measureText(label).width + 10;
  }
}

/** @param {number} node */
function drawLane(node) {
  const lane = view.picture.lanes[node];
  const top = laneTop(node);
  drawBands(lane.roles, top + 21, 17);
  drawBands(lane.absences, top + 21, lane.roles.length > 0 ? 17 : 6);
  drawFaults(lane.faults, top);
  pen.fillStyle = colour("faint");
  let drawn = -1;
  for (let i = firstAt(lane.steps, view.from); i < lane.steps.length; ++i) {
    if (lane.steps[i].at_ns > view.to) break;
    const x = Math.round(xOf(lane.steps[i].at_ns));
    if (x !== drawn) pen.fillRect(x, baseline(node) - 3, 1, 6);
    drawn = x;
  }
}

function drawMessages() {
  const shown = view.picture.messages.filter(({ sent, received }) =>
    sent.at_ns <= view.to && (received ?? sent).at_ns >= view.from);
  const stride = Math.ceil(shown.length / 2000);
  const ink = colour("ink");
  pen.globalAlpha = Math.min(0.55, Math.max(0.06, 30 / shown.length));
  for (let i = 0; i < shown.length; i += stride) {
    const { sent, to, received } = shown[i];
    const [x, y] = [xOf(sent.at_ns), baseline(sent.node)];
    if (!received) {
      pen.setLineDash([2, 2]);
      stroke([x, y, x + 4, y + Math.sign(baseline(to) - y) * 13], ink);
      pen.setLineDash([]);
      continue;
    }
    const [endX, endY] = [xOf(received.at_ns), baseline(to)];
    const angle = Math.atan2(endY - y, endX - x);
    /** @param {number} turn */
    const barb = (turn) => [endX - 6 * Math.cos(angle + turn), endY - 6 * Math.sin(angle + turn)];
    stroke([x, y, endX, endY, ...barb(0.4), ...barb(-0.4), endX, endY], ink);
  }
  pen.globalAlpha = 1;
}

/** The points of a series in view, beginning with the one in force at its left edge.
 * @param {Point[]} series */
function inView(series) {
  return series.slice(Math.max(firstAt(series, view.from) - 1, 0), firstAt(series, view.to + 1));
}

/** Returns the labels of the vertical axis.
 * @param {number} top */
function drawPositions(top) {
  const shown = view.picture.lanes.map((lane) =>
    ({ held: inView(lane[view.unit].held), safe: inView(lane[view.unit].safe) }));
  const levels = shown.flatMap(({ held, safe }) => held.concat(safe)).map((point) => point.level);
  if (levels.length === 0) return [];
  const low = levels.reduce((a, b) => Math.min(a, b));
  const high = levels.reduce((a, b) => Math.max(a, b), low + 1);
  /** @param {number} level */
  const yOf = (level) => top + CHART - 16 - ((level - low) / (high - low)) * (CHART - 36);
  const labels = [];
  const step = roundStep(high - low, 4);
  for (let level = Math.ceil(low / step) * step; level <= high; level += step) {
    stroke([LEFT, yOf(level), canvas.clientWidth, yOf(level)], colour("line"));
    labels.push({ level, y: yOf(level) });
  }
  shown.forEach(({ held, safe }, node) => {
    // Replicas that agree would hide each other, so each is drawn a little lower.
    const shift = (node - 1) * 2;
    for (const series of [safe, held]) {
      const points = series.flatMap((point, i) => [xOf(point.at_ns), yOf(point.level) + shift,
        xOf(series[i + 1]?.at_ns ?? view.to), yOf(point.level) + shift]);
      pen.setLineDash(series === safe ? [3, 3] : []);
      stroke(points, REPLICA_COLOURS[node % REPLICA_COLOURS.length], series === safe ? 1 : 1.75);
    }
  });
  return labels;
}

/** Where the number of each line of the explanation is drawn. */
function pins() {
  /** @type {Map<number, number>} */
  const free = new Map();
  return lines.flatMap((line, index) => {
    if (line.role === "wait" || line.at_ns < view.from || line.at_ns > view.to) return [];
    const named = machines.indexOf(line.who.split(" ")[0]);
    const node = line.note !== null ? notes[line.note].node : named;
    const y = node < 0 ? AXIS - 4 : baseline(node);
    const x = Math.max(xOf(line.at_ns), free.get(y) ?? 0);
    free.set(y, x + 18);
    return [{ index, x, y }];
  });
}

function drawPins() {
  for (const { index, x, y } of pins()) {
    const { role } = lines[index];
    pen.beginPath();
    pen.arc(x, y, 9, 0, 2 * Math.PI);
    pen.fillStyle = colour(role === "step" ? "ink" : role);
    pen.fill();
    write(String(index + 1), x, y + 0.5, colour("paper"), "center", "600 11px");
  }
}

/** Each machine's name, and its replica's position at the chosen moment. */
function drawNames() {
  const moment = view.moment ?? view.to;
  const [held, safe] = view.unit === "offsets" ? ["end", "watermark"] : ["last", "commit"];
  view.picture.lanes.forEach((lane, node) => {
    const top = laneTop(node);
    stroke([0, top, canvas.clientWidth, top], colour("line"));
    const series = lane[view.unit];
    const ink = series.held.length > 0 ? REPLICA_COLOURS[node % REPLICA_COLOURS.length] : colour("ink");
    write(lane.name, 2, top + 16, ink, "left", "600 14px");
    const state = [series.held, series.safe].map((points) => points[firstAt(points, moment + 1) - 1]);
    if (state[0]) write(`${held} ${state[0].level}`, 2, top + 34, colour("faint"));
    if (state[1]) write(`${safe} ${state[1].level}`, 2, top + 48, colour("faint"));
  });
  const top = laneTop(machines.length);
  stroke([0, top, canvas.clientWidth, top], colour("line"));
  write(view.unit, 2, top + 16, colour("ink"), "left", "600 14px");
  write(`\u2014 ${held}`, 2, top + 34, colour("faint"));
  write(`- - ${safe}`, 2, top + 48, colour("faint"));
}

function drawPicture() {
  const height = laneTop(machines.length) + CHART;
  canvas.style.height = `${height}px`;
  canvas.width = canvas.clientWidth * devicePixelRatio;
  canvas.height = height * devicePixelRatio;
  pen.scale(devicePixelRatio, devicePixelRatio);
  pen.save();
  pen.beginPath();
  pen.rect(LEFT, 0, canvas.clientWidth - LEFT, height);
  pen.clip();
  drawAxis(height);
  drawMessages();
  machines.forEach((_, node) => drawLane(node));
  const levels = drawPositions(laneTop(machines.length));
  pen.setLineDash([]);
  if (view.moment !== null) stroke([xOf(view.moment), AXIS - 4, xOf(view.moment), height], colour("fact"));
  pen.restore();
  for (const { level, y } of levels) write(String(level), LEFT - 6, y, colour("faint"), "right");
  drawNames();
  drawPins();
}
