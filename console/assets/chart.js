// A live chart of the console's samples, drawn by dygraphs.
import { clock, UNKNOWN } from "./format.js";
import { Component, h } from "./preact/preact.js";
import { sum } from "./widgets.js";

const SPAN_MIN_MS = 60000;

// The legend of dygraphs sets style attributes even when it is hidden, which the content security policy forbids.
Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend);

/**
 * @typedef {object} Props
 * @property {string} title
 * @property {number[]} time
 * @property {{label?: string, tone: Tone, values: Count[], partial?: Count[]}[]} series `partial` is 1 where a value leaves something out
 * @property {(value: Count) => string} format
 * @property {"bytes" | "steps"} [scale] bytes have ticks at powers of two, and steps at whole numbers
 */

/** @typedef {{pointed?: number}} ChartState */

/** @extends {Component<Props, ChartState>} */
class Chart extends Component {
  /** @type {Dygraph | undefined} */
  graph;

  componentDidMount() {
    this.draw();
  }

  /** @param {Props} before */
  componentDidUpdate(before) {
    if (before.time !== this.props.time) this.draw();
  }

  componentWillUnmount() {
    this.graph?.destroy();
  }

  draw() {
    const { time, series, format, scale } = this.props;
    const plot = this.base.querySelector(".plot");
    const end = time.at(-1);
    if (!plot || end === undefined) return;
    const rows = time.map((millis, index) => [new Date(millis), ...series.map(({ values }) => values[index])]);
    const highest = Math.max(0, ...series.flatMap(({ values }) => values.map((value) => value ?? 0)));
    const changing = {
      colors: [...this.base.querySelectorAll(".swatch")].map((swatch) => getComputedStyle(swatch).color),
      dateWindow: [Math.min(time[0], end - SPAN_MIN_MS), end],
      valueRange: [0, Math.max(highest * 1.15, 3.5)],
    };
    if (this.graph) {
      this.graph.updateOptions({ file: rows, ...changing });
      return;
    }
    // dygraphs writes labels as HTML, so it is given only numbers and times. The caption shows the values.
    this.graph = new Dygraph(plot, rows, {
      ...changing,
      labels: ["time", ...series.map((_, index) => String(index))],
      interactionModel: {},
      fillGraph: true,
      fillAlpha: 0.1,
      strokeWidth: 1.75,
      stepPlot: scale === "steps",
      gridLineColor: "#8b949e",
      gridLineWidth: 0.25,
      axisLineColor: "transparent",
      yRangePad: 4,
      axisLabelFontSize: 11,
      axes: {
        x: { drawGrid: false, pixelsPerLabel: 80, axisLabelFormatter: (/** @type {Date} */ date) => clock(date.getTime()) },
        y: { pixelsPerLabel: 20, axisLabelWidth: 52, labelsKMG2: scale === "bytes", axisLabelFormatter: format },
      },
      highlightCallback: (/** @type {Event} */ _, /** @type {number} */ pointed) => this.setState({ pointed }),
      unhighlightCallback: () => this.setState({ pointed: undefined }),
    });
  }

  render() {
    const { title, time, series, format } = this.props;
    const pointed = time.indexOf(this.state.pointed ?? -1);
    // A count of problems that has always been zero is drawn in gray, not in the color of an alarm.
    const readings = series.map(({ label, tone, values, partial }) =>
      h(
        "span",
        { class: "reading" },
        h("i", { class: `swatch ${tone === "busy" || values.some(Boolean) ? tone : "plain"}` }),
        h("b", null, values.length ? sum(format(values.at(pointed) ?? null), Boolean(partial?.at(pointed))) : UNKNOWN),
        label && ` ${label}`,
      ),
    );
    const caption = h("span", { class: "muted" }, pointed < 0 ? title : `${title} at ${clock(time[pointed])}`);
    return h("figure", { class: "card chart" }, h("figcaption", null, caption, h("span", null, readings)), h(Plot, {}));
  }
}

/** The element that dygraphs owns. Preact would remove its children in an update. @extends {Component<object>} */
class Plot extends Component {
  shouldComponentUpdate() {
    return false;
  }

  render() {
    return h("div", { class: "plot", "aria-hidden": "true" });
  }
}

/** @param {Props} props */
export function chart(props) {
  return h(Chart, { key: `chart ${props.title}`, ...props });
}
