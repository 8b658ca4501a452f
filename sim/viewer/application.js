// The top of the page for a run with a real application: the verdict, the damaged records, and how
// far it had read, written and committed at each moment.
"use strict";

/**
 * @typedef {{deed: string, name: string, points: Point[]}} Curve
 * @typedef {{cause: string, conclusion: string[], curves: Curve[],
 *   damage: {kind: string, name: string, id: string, count: number}[]}} Application
 */

/** @type {Record<string, string>} */
const DEEDS = { read: "input read from", acknowledged: "output acknowledged in", committed: "offsets committed for" };

/** @param {string} tag @param {Record<string, string | number>} attributes */
function shape(tag, attributes, text = "") {
  const made = document.createElementNS(element("course").namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
  made.textContent = text;
  return made;
}

/** @param {Curve[]} curves */
function drawCourse(curves) {
  const { clientWidth: width, clientHeight: height } = element("course");
  const points = curves.flatMap((curve) => curve.points);
  const times = [...points, ...lines].map((one) => one.at_ns).sort((a, b) => a - b);
  const margin = Math.max((times[times.length - 1] - times[0]) * 0.04, 1e8);
  const [from, to] = [times[0] - margin, times[times.length - 1] + margin];
  const top = points.reduce((most, point) => Math.max(most, point.level), 1);
  /** @param {number} at */
  const x = (at) => 44 + ((at - from) / (to - from)) * (width - 52);
  /** @param {number} level */
  const y = (level) => height - 22 - (level / top) * (height - 56);
  const shapes = [];
  for (const level of new Set([0, Math.round(top / 2), top]))
    shapes.push(shape("line", { x1: 44, x2: width, y1: y(level), y2: y(level) }),
      shape("text", { x: 38, y: y(level) + 4, "text-anchor": "end" }, String(level)));
  for (let i = 0; i < 6; ++i) {
    const at = from + ((to - from) * i) / 6;
    shapes.push(shape("text", { x: x(at), y: height - 5 }, seconds(at)));
  }
  // The numbers are those of the explanation. Close ones stand side by side.
  let free = 0;
  lines.forEach((line, i) => {
    free = Math.max(x(line.at_ns), free + 15);
    shapes.push(shape("text", { x: free, y: 11, class: line.role, "text-anchor": "middle" }, String(i + 1)),
      shape("line", { x1: free, x2: x(line.at_ns), y1: 14, y2: 28, class: line.role }),
      shape("line", { x1: x(line.at_ns), x2: x(line.at_ns), y1: 28, y2: y(0), class: line.role }));
  });
  for (const curve of curves) {
    const steps = curve.points.map((point) => `H${x(point.at_ns)}V${y(point.level)}`).join("");
    const path = shape("path", { d: `M44,${y(0)}${steps}H${width}`, class: curve.deed });
    path.append(shape("title", {}, `${DEEDS[curve.deed]} ${curve.name}`));
    shapes.push(path);
  }
  element("course").replaceChildren(...shapes);
}

/** @param {Application} application */
function drawApplication({ cause, conclusion, damage, curves }) {
  element("application").hidden = element("brokers").hidden = false;
  element("conclusion").append(...conclusion.map((sentence) => make("p", "", sentence)));
  if (cause) element("conclusion").append(make("p", "kind", `Cause: ${cause}`));
  element("damage").hidden = damage.length === 0;
  for (const { kind, name, id, count } of damage)
    element("damage").append(make("div", "", make("b", "", kind), ` ${name}  ${id}${count > 1 ? `  (${count} times)` : ""}`));
  for (const { deed, name, points } of curves)
    element("curves").append(make("span", deed, make("i", ""), `${DEEDS[deed]} ${name}: ${points[points.length - 1].level}`));
  if (curves.length === 0) return element("course").remove();
  window.addEventListener("resize", () => drawCourse(curves));
  drawCourse(curves);
}
