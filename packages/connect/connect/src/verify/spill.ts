import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'

/** Temporary storage for text, which is appended and later read back. */
export interface Scratch {
  append(text: string): Promise<void>
  read(): AsyncIterable<string>
  close(): Promise<void>
}

export interface SpillOptions {
  readonly scratch: () => Scratch
  /** The number of characters that are buffered before they are written. */
  readonly bufferSize: number
  /** A bucket larger than this is split before it is read. */
  readonly bucketSize: number
}

export const ON_DISK: SpillOptions = { scratch: temporaryFile, bufferSize: 2 << 20, bucketSize: 6 << 20 }

const BITS = 6
/**
 * How many times a bucket can be split. Each split uses more bits of the key hash. If a bucket is still too large after
 * that, most of its data belongs to a few keys, so another split would not help.
 */
const LEVELS = 4

/** Lines in the order in which they were added. */
export class Lines {
  size = 0
  private readonly options: SpillOptions
  private waiting: string[] = []
  private file: Scratch | null = null

  constructor(options: SpillOptions) {
    this.options = options
  }

  add(line: string): void {
    this.waiting.push(line)
    this.size += line.length
  }

  async flush(): Promise<void> {
    if (this.waiting.length === 0) return
    const text = `${this.waiting.join('\n')}\n`
    this.waiting = []
    this.file ??= this.options.scratch()
    await this.file.append(text)
  }

  async *read(): AsyncGenerator<readonly string[]> {
    let rest = ''
    for await (const text of this.file?.read() ?? []) {
      const lines = (rest + text).split('\n')
      rest = lines.pop() ?? ''
      yield lines
    }
    yield this.waiting
  }

  async close(): Promise<void> {
    const { file } = this
    this.waiting = []
    this.file = null
    await file?.close()
  }
}

/**
 * Sorts lines into buckets by the hash of their keys, so that the keys of one bucket fit into memory. The lines of a
 * key stay in order.
 */
export class Spill {
  private readonly options: SpillOptions
  private readonly level: number
  private readonly buckets: readonly Lines[]
  private waiting = 0

  constructor(options: SpillOptions, level = 0) {
    this.options = options
    this.level = level
    this.buckets = Array.from({ length: 1 << BITS }, () => new Lines(options))
  }

  add(key: string, line: string): void {
    this.buckets[(crc32(key) >>> (this.level * BITS)) & ((1 << BITS) - 1)]?.add(line)
    this.waiting += line.length
  }

  /** Writes out the buffered lines if the buffer is full. Call this after each batch. */
  async drain(): Promise<void> {
    if (this.waiting < this.options.bufferSize) return
    this.waiting = 0
    for (const bucket of this.buckets) await bucket.flush()
  }

  /** Yields the buckets one at a time. Each is discarded when the next is requested. */
  async *take(keyOf: (line: string) => string): AsyncGenerator<Lines> {
    for (const bucket of this.buckets) {
      if (bucket.size > this.options.bucketSize && this.level < LEVELS) yield* this.splitBucket(bucket, keyOf)
      else if (bucket.size > 0) yield bucket
      await bucket.close()
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.buckets.map((bucket) => bucket.close()))
  }

  private async *splitBucket(bucket: Lines, keyOf: (line: string) => string): AsyncGenerator<Lines> {
    const finer = new Spill(this.options, this.level + 1)
    try {
      for await (const lines of bucket.read()) {
        for (const line of lines) finer.add(keyOf(line), line)
        await finer.drain()
      }
      await bucket.close()
      yield* finer.take(keyOf)
    } finally {
      await finer.close()
    }
  }
}

const READ_BYTES = 256 << 10

/** Creates a temporary file and unlinks it immediately, so that even a killed worker leaves nothing behind. */
function temporaryFile(): Scratch {
  const path = join(tmpdir(), `millrace-verify-${randomUUID()}`)
  const opening = open(path, 'ax+', 0o600).then(async (file): Promise<FileHandle> => {
    await unlink(path)
    return file
  })
  return {
    append: (text) => opening.then((file) => file.appendFile(text)).catch(unwritable),
    async *read() {
      const [file, buffer, decoder] = [await opening, Buffer.allocUnsafe(READ_BYTES), new TextDecoder()]
      for (let position = 0; ;) {
        const { bytesRead } = await file.read({ buffer, position })
        if (bytesRead === 0) return
        position += bytesRead
        yield decoder.decode(buffer.subarray(0, bytesRead), { stream: true })
      }
    },
    close: async () => (await opening.catch(() => null))?.close(),
  }
}

function unwritable(cause: Error): never {
  throw new Error(
    `A temporary file in ${tmpdir()} cannot be written: ${cause.message}. Free up space there, or give the worker another TMPDIR.`,
    { cause },
  )
}
