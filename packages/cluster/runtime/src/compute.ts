import { setImmediate } from 'node:timers'
import { compress, compressAsync, inflateAsync, inflateStored, InvalidBatch } from '@millrace/records'
import { errorMessage, IoError } from '@millrace/base'
import type { Codec, Compute, Done } from '@millrace/base'

/**
 * The limit on concurrent calls, equal to the default size of Node's thread pool. A higher limit would not be faster,
 * and would keep more partial output in memory.
 */
const MAX_CONCURRENT = 4

/**
 * Compresses and decompresses data. gzip and zstd run on the thread pool. Snappy and LZ4 run on this thread in a later
 * event loop turn, because they take less time than moving the bytes to another thread. Decompression never produces
 * more than `limit` bytes, whatever size the input claims to have.
 */
export class NodeCompute implements Compute {
  private running = 0
  private readonly waiting: (() => void)[] = []

  inflate(codec: Codec, bytes: Uint8Array, limit: number, done: Done<Uint8Array>): void {
    if (codec !== 'gzip' && codec !== 'zstd') return void setImmediate(() => inflateBlocking(codec, bytes, limit, done))
    this.run((ended) =>
      inflateAsync(codec, bytes, limit, (error, inflated) => {
        ended()
        if (error === null) done(null, inflated)
        else done(failed(codec, error), NOTHING)
      }),
    )
  }

  compress(codec: Codec, bytes: Uint8Array, done: Done<Uint8Array>): void {
    if (codec !== 'gzip' && codec !== 'zstd') return void setImmediate(() => done(null, compress(codec, bytes)))
    this.run((ended) =>
      compressAsync(codec, bytes, undefined, (error, packed) => {
        ended()
        if (error === null || error === undefined) done(null, packed)
        else done(failed(codec, error), NOTHING)
      }),
    )
  }

  private run(start: (ended: () => void) => void): void {
    if (this.running === MAX_CONCURRENT) return void this.waiting.push(() => this.run(start))
    this.running++
    start(() => {
      this.running--
      this.waiting.shift()?.()
    })
  }
}

const NOTHING = new Uint8Array(0)

/** Decompresses on this thread, and calls `done` before it returns. */
// eslint-disable-next-line max-params -- the parameters of `Compute.inflate`
export function inflateBlocking(codec: Codec, bytes: Uint8Array, limit: number, done: Done<Uint8Array>): void {
  let inflated: Uint8Array
  try {
    inflated = inflateStored(codec, bytes, limit)
    if (inflated.length > limit) throw new InvalidBatch(10, `more than ${limit} bytes`)
  } catch (error) {
    return done(failed(codec, error), NOTHING)
  }
  done(null, inflated)
}

function failed(codec: Codec, cause: unknown): IoError {
  const message = errorMessage(cause)
  return new IoError(isOutOfMemory(cause) ? 'ENOMEM' : 'EIO', codec, message, cause)
}

const NO_MEMORY: ReadonlySet<unknown> = new Set([
  'Z_MEM_ERROR',
  'ZSTD_error_memory_allocation',
  'ERR_MEMORY_ALLOCATION_FAILED',
])

function isOutOfMemory(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code, message, cause } = error as NodeJS.ErrnoException
  return NO_MEMORY.has(code) || message === 'Array buffer allocation failed' || isOutOfMemory(cause)
}
