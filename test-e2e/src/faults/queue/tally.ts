import type { Entry } from './journal.ts'

/** The result of analyzing the workers' journals. */
export interface Verdict {
  readonly done: number
  /**
   * The number of jobs whose acknowledgement the broker confirmed. A finished job stays unconfirmed if the response was
   * lost or the worker was killed first.
   */
  readonly confirmed: number
  /** The number of repeated jobs. A job may be repeated until its acknowledgement is confirmed. */
  readonly repeated: number
  readonly activeWorkers: number
  readonly neverDone: readonly number[]
  /** Violations: any handler start or second confirmation after a job's acknowledgement was confirmed. */
  readonly doneAgain: readonly string[]
}

/** Collects the entries of all journals, in any order. */
export class Tally {
  /** The numbers of the completed jobs. */
  readonly done = new Set<number>()
  private readonly workers = new Set<number>()
  /** For each record, the entries that report the start of a handler or a confirmed acknowledgement. */
  private readonly byPosition = new Map<string, Entry[]>()
  private completions = 0

  add(entry: Entry): void {
    const { event, position, job = -1, worker } = entry
    if (event !== 'done') return void this.byPosition.set(position, [...(this.byPosition.get(position) ?? []), entry])
    this.done.add(job)
    this.workers.add(worker)
    this.completions++
  }

  /** Checks the workers' journals. `written` lists, by job number, the jobs that were successfully produced. */
  verdict(written: readonly number[]): Verdict {
    const tails = [...this.byPosition.values()].map(fromConfirmation).filter(({ length }) => length > 0)
    return {
      done: this.done.size,
      confirmed: tails.length,
      repeated: this.completions - this.done.size,
      activeWorkers: this.workers.size,
      neverDone: written.filter((job) => !this.done.has(job)),
      doneAgain: tails.flatMap(([first, ...later]) => later.map((entry) => describeLate(entry, first as Entry))),
    }
  }
}

function fromConfirmation(entries: readonly Entry[]): Entry[] {
  const sorted = entries.toSorted((a, b) => a.atUs - b.atUs)
  const first = sorted.findIndex(({ event }) => event === 'confirmed')
  return first < 0 ? [] : sorted.slice(first)
}

function describeLate({ position, event, worker, atUs }: Entry, first: Entry): string {
  return `${position}: ${event} at worker ${worker}, ${(atUs - first.atUs) / 1_000} ms after worker ${first.worker} got its confirmation`
}
