// A line plot of recent samples, whose legend shows the newest values or those under the cursor.
import { h, patch, svg } from './dom.js';
import { NONE, clock, duration } from './format.js';
import { HISTORY_MS, SAMPLE_MS, samples } from './metrics.js';

const GAP_MS = 3 * SAMPLE_MS;
const SPAN_MIN_MS = 30000;

/** @param {number} max @param {number} base 1024 for sizes @returns {number} a round top */
function ceiling(max, base) {
  const unit = base ** Math.floor(Math.log(max) / Math.log(base));
  const power = unit * 10 ** Math.floor(Math.log10(max / unit));
  const top = power * ([1, 2, 3, 4, 6, 8].find(step => step * power >= max) || 10);
  return top >= unit * 999 ? unit * base : top;
}

/**
 * A line is interrupted where samples are missing, instead of pretending to know.
 * @param {string} name @param {(time: number) => number} x @param {number} top
 * @returns {string[][][]} runs of points
 */
function runsOf(name, x, top) {
  /** @type {string[][][]} */
  const runs = [];
  samples.forEach((sample, i) => {
    const before = samples[i - 1];
    if (!Number.isFinite(sample[name])) return;
    if (!before || !Number.isFinite(before[name]) || sample.time - before.time > GAP_MS)
      runs.push([]);
    runs[runs.length - 1].push([x(sample.time), 100 - 100 * sample[name] / top]
      .map(n => n.toFixed(2)));
  });
  return runs;
}

/** @param {PlotSpec} spec */
export function plot({ id, title, subtitle, series, format, floor, base = 1000 }) {
  const legend = h('dl', { class: 'legend' });
  const axis = h('div', { class: 'axis', 'aria-hidden': 'true' });
  const times = h('div', { class: 'times' });
  const canvas = svg('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none' });
  const area = h('div', {
    class: 'area', tabindex: 0, role: 'img', onpointermove: point, onkeydown: step,
    'aria-label': `Plot: ${title}. The arrow keys select a time.`,
    onpointerleave: () => pick(undefined), onblur: () => pick(undefined),
  }, canvas);
  /** @type {Sample | undefined} */
  let cursor;
  let [end, span] = [0, 0];

  /** @param {Sample | undefined} sample */
  function pick(sample) {
    cursor = sample;
    draw();
  }

  /** @param {PointerEvent} event */
  function point(event) {
    const box = area.getBoundingClientRect();
    const time = end - span * (box.right - event.clientX) / box.width;
    pick(samples.find(sample => Math.abs(sample.time - time) < SAMPLE_MS * 0.7));
  }

  /** @param {KeyboardEvent} event */
  function step(event) {
    const by = event.key === 'ArrowLeft' ? -1 : event.key === 'ArrowRight' ? 1 : 0;
    if (by) pick(samples[Math.max(0, (cursor ? samples.indexOf(cursor) : samples.length) + by)]);
  }

  function draw() {
    const newest = samples[samples.length - 1];
    const isLive = newest && Date.now() - newest.time < GAP_MS;
    const shown = cursor || (isLive ? newest : {});
    end = isLive ? newest.time : Date.now();
    span = Math.min(HISTORY_MS, Math.max(SPAN_MIN_MS, newest ? end - samples[0].time : 0));
    /** @param {number} time */
    const x = time => Math.max(0, 100 - 100 * (end - time) / span);
    const values = series.flatMap(([name]) => samples.map(s => s[name])).filter(Number.isFinite);
    const top = ceiling(Math.max(floor, ...values), base);
    area.classList.toggle('is-empty', values.length === 0);

    patch(legend, series.map(([name, label], i) => h('div', { class: `series-${i}` },
      h('dt', {}, label), h('dd', {}, Number.isFinite(shown[name]) ? format(shown[name]) : NONE))));
    patch(axis, [format(top), format(top / 2), '0'].map(text => h('span', {}, text)));
    patch(times, h('span', {}, `${duration(span / 1000)} ago`),
      h('span', {}, cursor ? `values at ${clock(cursor.time)}` : 'now'));
    patch(canvas, svg('path', { class: 'grid', d: 'M0 0H100M0 50H100M0 100H100' }),
      series.map(([name], i) => {
        const runs = runsOf(name, x, top);
        return svg('g', { class: `series-${i}` },
          svg('path', { class: 'under', d: runs.map(run =>
            `M${run[0][0]},100L${run.join(' ')}V100z`).join('') }),
          svg('path', { class: 'line', d: runs.map(run => `M${run.join(' ')}h0`).join('') }));
      }),
      cursor && svg('path', { class: 'cursor', d: `M${x(cursor.time)} 0V100` }));
  }

  const element = h('figure', { id, class: 'card plot' },
    h('figcaption', {}, h('h2', {}, title), h('small', {}, subtitle)), legend, axis, area, times);
  return { element, draw };
}
