// Decompresses with reusable zlib contexts. Node's public functions create a stream, a native context and an output
// buffer for each call, which costs more than decompressing a typical batch.
//
// This module uses a stream's undocumented handle, the only way to write into the caller's memory. With batches of
// 16 KiB, the public functions take four times the CPU time.
import type { Transform } from 'node:stream'
import { constants, createGunzip, createZstdDecompress, type Gunzip, type ZlibReset } from 'node:zlib'
import type { Arena } from './arena.ts'
import { isOneZstdFrame, windowBytes } from './zstd-frames.ts'

type Range = [bytes: Uint8Array, at: number, length: number]

interface Handle {
  writeSync(...args: [flush: number, ...input: Range, ...output: Range]): void
}

/**
 * A native decompression context that is reused across inputs. It is replaced whenever decompression stops before the
 * end of an input.
 */
class ZlibContext<Stream extends Transform> {
  stream: Stream | null = null
  private readonly create: () => Stream
  private readonly finish: number

  constructor(create: () => Stream, finish: number) {
    this.create = create
    this.finish = finish
  }

  inflate(bytes: Uint8Array, into: Uint8Array, limit: number): number | null {
    // Ignore the `error` event, which arrives too late. Errors are detected below through `stream.destroyed`.
    const stream = (this.stream ??= this.create().on('error', () => undefined))
    const handle = Reflect.get(stream, '_handle') as Handle
    const state = Reflect.get(stream, '_writeState') as Uint32Array
    handle.writeSync(this.finish, bytes, 0, bytes.length, into, 0, limit)
    const outputLeft = state[0] as number
    const inputLeft = state[1] as number
    if (!stream.destroyed && outputLeft > 0 && inputLeft === 0) return limit - outputLeft
    stream.destroy()
    this.stream = null
    return null
  }
}

const gzip = new ZlibContext(() => createGunzip() as Gunzip & ZlibReset, constants.Z_FINISH)
const zstd = new ZlibContext(() => createZstdDecompress(), constants.ZSTD_e_end)

/**
 * Decompresses gzip into the arena and returns the size. Returns null if the input is invalid or the output reaches
 * `limit`.
 */
export function inflateGzipInto(bytes: Uint8Array, arena: Arena, limit: number): number | null {
  gzip.stream?.reset()
  return gzip.inflate(bytes, arena.bytes, limit)
}

/**
 * Like {@link inflateGzipInto}, but for zstd.
 *
 * The context is not reset between inputs, because a reset would free its window buffer. The input must therefore be
 * exactly one complete frame. Node reports no error for an unfinished frame, and would decode the next client's batch
 * as the rest of that frame.
 */
export function inflateZstdInto(bytes: Uint8Array, arena: Arena, limit: number): number | null {
  if (!isOneZstdFrame(bytes)) return null
  // Cap the output at the window size. With more room, zstd would accept references beyond the window, which a
  // consumer's decoder cannot follow.
  return zstd.inflate(bytes, arena.bytes, Math.min(limit, windowBytes(bytes) + 1))
}
