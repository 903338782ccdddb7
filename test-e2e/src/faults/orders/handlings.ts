// Logs each handled order to a file before the client can commit it, so that the log is complete even after a kill.
import { existsSync, openSync, readFileSync, writeSync } from 'node:fs'

/** A test order. Each customer's orders are numbered from 0, and the customer is the record key. */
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
  /**
   * Identifies the partition assignment under which the order was handled. Consists of the worker process and the
   * number of assignments that the process had received so far.
   */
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
