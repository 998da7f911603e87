// Repeats a read of a whole log when its result is out of date, without keeping the server busy all the time.
import { delay } from "../api.js";
import { visible } from "../dom.js";

const minRest = 1000; // Milliseconds between two reads during a live tail.
const restFactor = 10; // A live tail also rests this many times as long as the last read took.

export class Refresher {
  #stale = false;
  #running = false;
  #restUntil = 0;
  #signal;
  #isLive;
  #read;

  /**
   * @param {AbortSignal} signal @param {() => boolean} isLive
   * @param {() => Promise<boolean>} read reports whether it has succeeded
   */
  constructor(signal, isLive, read) {
    this.#signal = signal;
    this.#isLive = isLive;
    this.#read = read;
  }

  /** Reads again. Calls that come before the next read starts share it. */
  refresh() {
    this.#stale = true;
    this.retry();
  }

  /** Reads again if the last read has failed. */
  async retry() {
    if (this.#running) return;
    this.#running = true;
    while (this.#stale) {
      await this.#rest();
      await visible(this.#signal); // A read holds one of the six connections that all tabs share.
      if (this.#signal.aborted) break;
      this.#stale = false;
      const started = performance.now();
      const succeeded = await this.#read();
      this.#restUntil = performance.now() + Math.max(restFactor * (performance.now() - started), minRest);
      if (succeeded) continue;
      this.#stale = true;
      break;
    }
    this.#running = false;
  }

  /** Waits in short steps, so that a pause of the live tail ends the rest. */
  async #rest() {
    while (this.#isLive() && performance.now() < this.#restUntil && !this.#signal.aborted) await delay(100, this.#signal);
  }
}
