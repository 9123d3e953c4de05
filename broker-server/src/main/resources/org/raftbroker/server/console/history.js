// The cluster's rates and latencies of the last five minutes, calculated from the nodes' counters, which are read once
// per second.

export const KEPT_MILLIS = 5 * 60 * 1000;
// Latencies are computed over this window, because a single second has too few publishes for a percentile.
const WINDOW_MILLIS = 5000;

const COUNTERS = ["published", "publishedBytes", "delivered", "deliveredBytes", "fetched", "errors"];

export function sum(items, valueOf) {
  return items.reduce((total, item) => total + Number(valueOf(item)), 0);
}

export class History {
  constructor() {
    this.nodes = [];
    this.steps = []; // each element holds two successive readings of one node
    this.points = [];
  }

  /** Adds the descriptions of the nodes that responded. `at` is this browser's time. */
  add(nodes, at) {
    const steps = nodes.flatMap((node) => {
      // Skip nodes that restarted since the last sample, because a restart resets their counters.
      const last = this.nodes.find((old) => old.nodeId === node.nodeId && old.startedAtMillis === node.startedAtMillis);
      const seconds = (node.activity?.atMillis - last?.activity?.atMillis) / 1000;
      return seconds > 0 ? [{at, seconds, before: last.activity, after: node.activity}] : [];
    });
    this.nodes = nodes;
    this.steps = [...this.steps.filter((step) => at - step.at < WINDOW_MILLIS), ...steps];
    const point = {at};
    if (steps.length) {
      for (const name of COUNTERS) point[name] = sum(steps, ({before, after, seconds}) => (after[name] - before[name]) / seconds);
      point.p50 = quantile(0.5, this.steps, "publishes");
      point.p99 = quantile(0.99, this.steps, "publishes");
      point.fetchP99 = quantile(0.99, this.steps, "fetches");
    }
    this.points = [...this.points.filter((old) => at - old.at <= KEPT_MILLIS), point];
  }

  /** Returns the newest values; a missing value is undefined. */
  now() {
    return this.points.at(-1) ?? {};
  }
}

/**
 * Returns a quantile of the values added to a histogram during the given sampling intervals, calculated as in
 * Prometheus. Returns undefined if there are no values.
 */
function quantile(q, steps, name) {
  const added = (countOf) => sum(steps, ({before, after}) => countOf(after[name]) - countOf(before[name]));
  const wanted = q * added((histogram) => histogram.count);
  if (wanted <= 0) return undefined;
  let lowerBound = 0;
  let lowerCount = 0;
  for (const [i, {seconds}] of steps[0].after[name].buckets.entries()) {
    const upTo = added((histogram) => histogram.buckets[i].count);
    if (upTo >= wanted) return lowerBound + (seconds - lowerBound) * ((wanted - lowerCount) / (upTo - lowerCount));
    lowerBound = seconds;
    lowerCount = upTo;
  }
  return lowerBound; // above the highest bucket: its bound is the best estimate
}
