// The editor's SQL session as the page sees it: whether it is busy, the state of its transaction, and reads of the past.

import { Refusal, cancel, reportOf, run, session } from './api.js';
import { literal } from './script.js';

/** @import { Outcome, Transaction } from './api.js' */

const LOOK_EVERY_MS = 1000;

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
   */
  async execute(asOf, send) {
    if (!asOf) return this.#note(send);
    // Another tab may have begun one.
    this.transaction = (await session().catch(() => null))?.transaction ?? this.transaction;
    if (this.transaction !== 'idle') {
      const message = 'a read of the past needs a transaction of its own';
      return failed(
        new Refusal({ severity: 'ERROR', code: '25001', message, hint: 'End the open one, or empty "As of".' }),
        this.transaction,
      );
    }

    const begun = await this.#note(() => run(`BEGIN AS OF SYSTEM TIME ${literal(asOf)}`));
    const outcome = begun.error ? { ...begun, error: { ...begun.error, position: null } } : await this.#note(send);
    if (this.transaction !== 'idle') await this.#note(() => run('ROLLBACK'));
    return outcome;
  }

  /** @param {() => Promise<Outcome>} send */
  async #note(send) {
    const outcome = await send().catch((error) => failed(error, this.transaction));
    this.transaction = outcome.transaction;
    return outcome;
  }
}
