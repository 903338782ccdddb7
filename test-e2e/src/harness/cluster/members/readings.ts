// Keeps a file of the records that a member reads. Each record is written to the file before the client can commit its
// offset, so the file is complete even after a kill.
import { closeSync, existsSync, openSync, readSync, writeSync } from 'node:fs'

/** A record that a member has read. Times are wall clock times in milliseconds. */
export interface Reading {
  readonly atMs: number
  /** The record's append time. These tests use `message.timestamp.type=LogAppendTime`. */
  readonly appendedMs: number
  readonly partition: number
  readonly offset: number
  readonly value: string
}

/** Logs the records that a member reads. Runs in the member's process. */
export class ReadingsWriter {
  private readonly file: number

  constructor(path: string) {
    this.file = openSync(path, 'a')
  }

  /** Writes synchronously, so that the data remains if the process is killed. */
  add({ atMs, appendedMs, partition, offset, value }: Reading): void {
    writeSync(this.file, `${atMs} ${appendedMs} ${partition} ${offset} ${value}\n`)
  }
}

const CHUNK_BYTES = 1 << 20

/** The test's view of the records that a member has read, in order. */
export class ReadingsFile {
  readonly all: Reading[] = []
  private readonly path: string
  private readonly chunk = Buffer.alloc(CHUNK_BYTES)
  private position = 0
  private partial = ''

  constructor(path: string) {
    this.path = path
  }

  /** Loads new readings from the file. */
  refresh(): readonly Reading[] {
    if (!existsSync(this.path)) return this.all
    const file = openSync(this.path, 'r')
    try {
      for (;;) {
        const size = readSync(file, this.chunk, 0, CHUNK_BYTES, this.position)
        if (size === 0) return this.all
        this.position += size
        this.take(this.chunk.toString('latin1', 0, size))
      }
    } finally {
      closeSync(file)
    }
  }

  private take(text: string): void {
    const lines = (this.partial + text).split('\n')
    this.partial = lines.pop() ?? ''
    for (const line of lines) {
      const [atMs, appendedMs, partition, offset, value = ''] = line.split(' ')
      this.all.push({
        atMs: Number(atMs),
        appendedMs: Number(appendedMs),
        partition: Number(partition),
        offset: Number(offset),
        value,
      })
    }
  }
}
