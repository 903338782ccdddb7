// Logs each handled order to a file before the client can commit it, so that the log is complete even after a kill.
import { existsSync, openSync, readFileSync, writeSync } from 'node:fs'

/**
 * An order of the test. The orders of a customer have the numbers 0, 1, 2, …; the customer is the key of the record.
 */
export interface Order {
  readonly customer: string
  readonly number: number
}

/** An order that a worker has handled. Times are wall clock times in milliseconds. */
export interface Handling extends Order {
  readonly partition: number
  readonly offset: number
  readonly startedMs: number
  readonly endedMs: number
  /** Identifies the assignment: the worker process, and how many assignments it had received. */
  readonly assignment: string
}

/** Appends a worker's handled orders to its file. */
export class HandlingsWriter {
  private readonly file: number

  constructor(path: string) {
    this.file = openSync(path, 'a')
  }

  /** Writes synchronously, so that the data remains if the process is killed. */
  add(handling: Handling): void {
    writeSync(this.file, `${JSON.stringify(handling)}\n`)
  }
}

/** Returns the orders that a worker handled, in order of completion. */
export function readHandlings(path: string): Handling[] {
  if (!existsSync(path)) return []
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line) as Handling)
}
