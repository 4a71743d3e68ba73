// The editor's SQL session as the page sees it: whether it is busy, the state of its transaction, and reads of the past.

import { Refusal, cancel, reportOf, run, session } from './api.js';
import { literal } from './script.js';

/** @import { Outcome, Transaction } from './api.js' */

const LOOK_EVERY_MS = 1000;
const DATA_EXCEPTION_CLASS = '22';

/**
 * @param {unknown} error
 * @param {Transaction} transaction
 * @returns {Outcome}
 */
function failed(error, transaction) {
  const report = reportOf(error);
  const hint = error instanceof Refusal ? report.hint : 'The statement may have run, or may still be running.';
  return { columns: [], rows: [], is_cut: false, tag: null, notices: [], error: { ...report, hint }, transaction, milliseconds: 0 };
}

/**
 * Resolves a time such as `-10m` or `yesterday` by the router's clock and the session's time zone. A number of nanoseconds stays as it is,
 * and so does a text that is no time, which BEGIN then refuses.
 * @param {string} text
 */
async function absoluteTime(text) {
  if (/^[\d.]+$/.test(text)) return text;

  for (const time of [`${literal(text)}::timestamptz`, `now() + ${literal(text)}::interval`]) {
    const { rows, error } = await run(`SELECT to_char((${time}) AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US"+00"')`);
    if (!error) return rows[0][0] ?? text;
    if (!error.code.startsWith(DATA_EXCEPTION_CLASS)) throw new Refusal(error);
  }
  return text;
}

export class EditorSession {
  /** @type {Transaction} */
  transaction = 'idle';
  isBusy = false;
  /** The rest of a script is not run. */
  isCancelled = false;
  #changed;

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed;
  }

  /** Takes up the session as another tab, or this one before it was loaded again, has left it. */
  async catchUp() {
    await this.occupy(async () => {
      for (let found = await session(); found; found = await session()) {
        if (found.transaction) return void (this.transaction = found.transaction);
        await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
      }
    });
  }

  /** @param {() => Promise<unknown>} work Is left out while other work runs. */
  async occupy(work) {
    if (this.isBusy) return;
    [this.isBusy, this.isCancelled] = [true, false];
    this.#changed();
    try {
      await work();
    } finally {
      this.isBusy = false;
      this.#changed();
    }
  }

  async cancel() {
    this.isCancelled = true;
    await cancel().catch(() => undefined);
  }

  /**
   * @param {string} asOf Unless it is empty, the statement gets a transaction of its own that reads at this time.
   * @param {() => Promise<Outcome>} send
   * @returns {Promise<Outcome & { asOf: string }>} `asOf` is absolute, so another statement can read the same state.
   */
  async execute(asOf, send) {
    if (!asOf) return { ...(await this.#note(send)), asOf };
    // Another tab may have begun one.
    this.transaction = (await session().catch(() => null))?.transaction ?? this.transaction;
    if (this.transaction !== 'idle') {
      const message = 'a read of the past needs a transaction of its own';
      const refusal = new Refusal({ severity: 'ERROR', code: '25001', message, hint: 'End the open one, or empty "As of".' });
      return { ...failed(refusal, this.transaction), asOf };
    }

    let time = asOf;
    const begun = await this.#note(async () => {
      time = await absoluteTime(asOf);
      return run(`BEGIN AS OF SYSTEM TIME ${literal(time)}`);
    });
    const outcome = begun.error ? { ...begun, error: { ...begun.error, position: null } } : await this.#note(send);
    if (this.transaction !== 'idle') await this.#note(() => run('ROLLBACK'));
    return { ...outcome, asOf: time };
  }

  /** @param {() => Promise<Outcome>} send */
  async #note(send) {
    const outcome = await send().catch((error) => failed(error, this.transaction));
    this.transaction = outcome.transaction;
    return outcome;
  }
}
