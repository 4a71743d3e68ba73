// A chart of some lines over time. The pointer and the arrow keys choose the moment whose values its legend shows.

import { html, replace, svg } from './dom.js';
import { timeOfDay } from './format.js';
import { colourOf } from './widgets.js';

/** @typedef {{ region: string, values: Map<number, number> }} Line By seconds since 1970. */

const STEPS_MIN = 6;
/** Of the drawing's own coordinates, which are stretched to its place. */
const SIZE = 1000;

/**
 * The next round number whose half is round too.
 * @param {number} value
 * @param {number} base 1,024 for bytes.
 */
function roundUp(value, base) {
  const unit = base ** Math.max(Math.floor(Math.log(value) / Math.log(base)), 0);
  const power = 10 ** Math.floor(Math.log10(value / unit));
  return unit * power * ([1, 2, 3, 4, 6, 8].find((step) => step * power * unit >= value) ?? 10);
}

export class Chart {
  /** @type {Line[]} */
  #lines = [];
  #start = 0;
  #end = 0;
  #step = 1;
  /** @type {number | undefined} */
  #chosen;
  #format;
  #options;
  #plot = html('div', {
    class: 'plot',
    tabindex: 0,
    role: 'slider',
    pointermove: (event) => this.#point(event),
    pointerleave: () => this.#choose(undefined),
    blur: () => this.#choose(undefined),
    keydown: (event) => this.#press(event),
  });
  #axis = html('div', { class: 'axis' });
  #legend = html('ul', { class: 'legend' });

  /**
   * @param {string} title
   * @param {(value: number) => string} format
   * @param {{ note?: string, top?: number, base?: number }} options
   */
  constructor(title, format, options = {}) {
    this.#format = format;
    this.#options = options;
    this.#plot.setAttribute('aria-label', title);
    const caption = html('figcaption', {}, title, options.note && html('span', {}, ` ${options.note}`));
    this.element = html('figure', { class: 'chart' }, caption, this.#plot, this.#axis, this.#legend);
  }

  /**
   * @param {Line[]} lines
   * @param {number} first
   * @param {number} last
   * @param {number} step The seconds between two samples.
   */
  show(lines, first, last, step) {
    this.#step = step;
    [this.#lines, this.#start, this.#end] = [lines, Math.min(first, last - STEPS_MIN * step), last];
    const highest = Math.max(0, ...lines.map((line) => Math.max(...line.values.values())));
    const top = this.#options.top ?? roundUp(highest || 1, this.#options.base ?? 1000);

    const paths = lines.map((line) => svg('path', { d: this.#path(line, top), style: colourOf(line.region) }));
    const marks = [html('span', { class: 'mark' }, this.#format(top)), html('span', { class: 'mark' })];
    replace(this.#plot, marks, svg('svg', { viewBox: `0 0 ${SIZE} ${SIZE}`, preserveAspectRatio: 'none' }, paths));
    this.#choose(this.#chosen);
  }

  /** @param {number} at */
  #share(at) {
    return (at - this.#start) / (this.#end - this.#start);
  }

  /**
   * A missing sample leaves a gap.
   * @param {Line} line
   * @param {number} top
   */
  #path({ values }, top) {
    const point = (/** @type {[number, number]} */ [at, value]) => {
      const place = `${(this.#share(at) * SIZE).toFixed(1)} ${(SIZE - (value / top) * SIZE).toFixed(1)}`;
      return values.has(at - this.#step) ? `L${place}` : `M${place}h0`;
    };
    return Array.from(values, point).join('');
  }

  /** @param {PointerEvent} event */
  #point({ clientX }) {
    const { left, width } = this.#plot.getBoundingClientRect();
    this.#choose(Math.round((this.#start + ((clientX - left) / width) * (this.#end - this.#start)) / this.#step) * this.#step);
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    const at = this.#chosen ?? this.#end;
    const wanted = {
      ArrowLeft: at - this.#step,
      ArrowRight: at + this.#step,
      PageUp: at - 6 * this.#step,
      PageDown: at + 6 * this.#step,
      Home: this.#start,
      End: this.#end,
    }[event.key];
    if (wanted === undefined) return;
    event.preventDefault();
    this.#choose(wanted);
  }

  /** @param {number | undefined} wanted Without it the legend has the newest values. */
  #choose(wanted) {
    this.#chosen = wanted && Math.min(Math.max(wanted, this.#start), this.#end);
    const at = this.#chosen ?? this.#end;
    this.#plot.classList.toggle('chosen', this.#chosen !== undefined);
    this.#plot.style.setProperty('--at', String(this.#share(at)));

    const texts = this.#lines.map(({ values }) => {
      // Processes take their newest samples a moment apart.
      const value = values.get(at) ?? (this.#chosen ? undefined : values.get(at - this.#step));
      return value === undefined ? '–' : this.#format(value);
    });
    const entries = this.#lines.map(({ region }, line) =>
      html('li', { style: colourOf(region) }, html('span', {}, region || 'no region'), html('b', {}, texts[line])),
    );
    replace(this.#legend, entries);
    replace(this.#axis, html('span', {}, timeOfDay(this.#start)), html('span', {}, timeOfDay(at)));

    const told = `${timeOfDay(at)}: ${this.#lines.map(({ region }, line) => `${region} ${texts[line]}`).join(', ')}`;
    const state = { 'aria-valuemin': this.#start, 'aria-valuemax': this.#end, 'aria-valuenow': at, 'aria-valuetext': told };
    Object.entries(state).forEach(([name, value]) => this.#plot.setAttribute(name, String(value)));
  }
}
