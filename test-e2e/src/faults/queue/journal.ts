// A log of what a process's workers have done. Entries are written immediately, so that they survive a kill.
import { closeSync, existsSync, fstatSync, openSync, readSync, writeSync } from 'node:fs'

/** An event for a job: its handler started or finished, or the broker confirmed its acknowledgement. */
export interface Entry {
  readonly event: 'begun' | 'done' | 'confirmed'
  readonly worker: number
  /** The record's position, as `partition@offset`. */
  readonly position: string
  /** The number of the job; absent in a confirmation. */
  readonly job?: number
  /** The time on the monotonic clock, which all processes on a machine share. */
  readonly atUs: number
}

/** Returns a function that appends an entry with the current time. */
export function openJournal(path: string): (entry: Omit<Entry, 'atUs'>) => void {
  const file = openSync(path, 'a')
  // Start a new line, because a kill may have left a partial one.
  writeSync(file, '\n')
  return (entry) =>
    void writeSync(file, `${JSON.stringify({ ...entry, atUs: Number(process.hrtime.bigint() / 1_000n) })}\n`)
}

/** Follows a journal while it grows. */
export class JournalReader {
  private readonly path: string
  private position = 0

  constructor(path: string) {
    this.path = path
  }

  /** The entries since the last call. */
  next(): Entry[] {
    if (!existsSync(this.path)) return []
    const file = openSync(this.path, 'r')
    const bytes = Buffer.alloc(fstatSync(file).size - this.position)
    readSync(file, bytes, { position: this.position })
    closeSync(file)
    const end = bytes.lastIndexOf('\n') + 1
    this.position += end
    const lines = bytes.toString('utf8', 0, end).split('\n')
    return lines.filter((line) => line.endsWith('}')).map((line) => JSON.parse(line) as Entry)
  }
}
