// Keeps the count, the histogram and the top values of one query in step with its list.
import { countByTime, limits } from "./buckets.js";
import { timesOf } from "./position.js";
import { Refresher } from "./refresh.js";
import { Total } from "./total.js";

/**
 * @typedef {object} Parts where the figures are shown
 * @property {ReturnType<typeof import("./histogram.js").histogram>} chart
 * @property {ReturnType<typeof import("./fields.js").fieldsPanel>} fields
 * @property {ReturnType<typeof import("./notes.js").notesPanel>} notes
 * @property {() => boolean} isLive
 */

/**
 * Starts to count. The end of the extent then moves with the list.
 * @param {API.Log} log @param {import("../route.js").Params} query @param {import("./position.js").Extent} extent
 * @param {AbortSignal} signal @param {Parts} parts
 */
export function trackFigures(log, query, extent, signal, { chart, fields, notes, isLive }) {
  const total = new Total(extent.to);
  let { times } = extent;

  const counts = new Refresher(signal, isLive, async () => {
    try {
      const counted = await total.recount((before) => countByTime(log, { ...query, before }, times, signal));
      times = limits([...times, ...counted.times]);
      chart.show(counted, query);
      chart.showTotal(total.value);
      notes.setCounted(counted.notes);
      return true;
    } catch (error) {
      if (!signal.aborted) chart.fail(error, () => counts.retry());
      return false;
    }
  });
  const loadFields = fields.start(query, signal, () => total.cursor);
  const values = new Refresher(signal, isLive, loadFields);

  function refresh() {
    counts.refresh();
    values.refresh();
  }
  refresh();

  return {
    refresh,

    /** The cursor before which the figures count. */
    before: () => total.cursor,

    /** Takes a page of the list, and reports whether it shows that the log has grown. @param {API.Page} page */
    advance(page) {
      if (!total.advance(page)) {
        // The server has answered, so a count that it has missed may now succeed.
        counts.retry();
        values.retry();
        return false;
      }
      times = limits([...times, ...timesOf(page.records)]);
      chart.showTotal(total.value);
      refresh();
      return true;
    },
  };
}
