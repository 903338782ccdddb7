// What the workers of a process have done. It is written at once, so that a kill does not lose it.
import { closeSync, existsSync, fstatSync, openSync, readSync, writeSync } from 'node:fs'

/** A handler has begun or completed a job, or the broker has confirmed that the job is accepted. */
export interface Entry {
  readonly event: 'begun' | 'done' | 'confirmed'
  readonly worker: number
  /** `partition@offset`. */
  readonly position: string
  /** The number of the job; absent in a confirmation. */
  readonly job?: number
  /** By the monotonic clock, which all processes of a machine share. */
  readonly atUs: number
}

/** Returns a function that appends an entry with the current time. */
export function openJournal(path: string): (entry: Omit<Entry, 'atUs'>) => void {
  const file = openSync(path, 'a')
  // A kill may have left half a line.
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
