// Reads and writes that bypass the page cache, on Linux.
import { constants } from 'node:fs'
import { concatInto, totalLength } from '@millrace/base'
import type { FileCalls } from './file-calls.ts'

/** `O_DIRECT` needs positions, lengths and addresses that are multiples of the device's block size. */
const BLOCK_BYTES = 4096
const WASM_PAGES = 3
const BUFFER_BYTES = WASM_PAGES * 2 ** 16

declare const WebAssembly: {
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
}

/** The idle buffers. A log directory needs two, because it makes one direct read and one write at a time. */
const buffers: Uint8Array[] = []

/**
 * Reads an open file from its device on Linux, which neither uses nor changes the page cache. `done` receives null if
 * the file system or the process cannot do that.
 */
export function readDirect(
  calls: FileCalls,
  { fd, at, into }: { readonly fd: number; readonly at: number; readonly into: Uint8Array },
  done: (error: Error | null, count: number | null) => void,
): void {
  const skipped = at % BLOCK_BYTES
  const length = Math.ceil((skipped + into.length) / BLOCK_BYTES) * BLOCK_BYTES
  const buffer = length > BUFFER_BYTES ? null : (buffers.pop() ?? alignedBuffer())
  if (buffer === null) return done(null, null)
  const finish: typeof done = (error, count) => {
    buffers.push(buffer)
    done(error, count)
  }
  calls.open(`/proc/self/fd/${fd}`, constants.O_RDONLY | constants.O_DIRECT, 0, (refused, direct) => {
    if (refused !== null) return finish(null, null)
    calls.read(direct, buffer, 0, length, at - skipped, (error, count) =>
      calls.close(direct, () => {
        if (error !== null) return finish(error.code === 'EINVAL' ? null : error, null)
        const bytes = buffer.subarray(skipped, Math.min(count, skipped + into.length))
        into.set(bytes)
        finish(null, bytes.length)
      }),
    )
  })
}

/**
 * Makes the small durable writes of one file, through a second descriptor. A write through the page cache must dirty
 * its pages, write them back and wait for that, which takes the kernel more CPU time.
 */
export class DirectWriter {
  private readonly calls: FileCalls
  private readonly fd: number
  private direct: number | 'unopened' | 'unsupported' = 'unopened'

  constructor(calls: FileCalls, fd: number) {
    this.calls = calls
    this.fd = fd
  }

  /**
   * `done` receives the number of bytes written, or null if nothing was written because the write is large or
   * unaligned, or the file system or the process cannot make it. Only one write may be in progress.
   */
  write(at: number, parts: readonly Uint8Array[], done: (error: Error | null, count: number | null) => void): void {
    const { direct } = this
    const bytes = totalLength(parts)
    const isAligned = at % BLOCK_BYTES === 0 && bytes % BLOCK_BYTES === 0
    if (direct === 'unsupported' || !isAligned || bytes > BUFFER_BYTES) return done(null, null)
    if (direct === 'unopened') return this.open(() => this.write(at, parts, done))
    const buffer = buffers.pop() ?? alignedBuffer()
    if (buffer === null) return this.giveUp(done)
    this.calls.writev(direct, [concatInto(buffer.subarray(0, bytes), parts)], at, (error, count) => {
      buffers.push(buffer)
      if (error?.code === 'EINVAL') this.giveUp(done)
      else done(error, count)
    })
  }

  /** Call it when no write is in progress. */
  close(done: () => void): void {
    const { direct } = this
    this.direct = 'unsupported'
    if (typeof direct === 'number') this.calls.close(direct, done)
    else done()
  }

  private open(done: () => void): void {
    const flags = constants.O_WRONLY | constants.O_DSYNC | constants.O_DIRECT
    this.calls.open(`/proc/self/fd/${this.fd}`, flags, 0, (refused, direct) => {
      this.direct = refused === null ? direct : 'unsupported'
      done()
    })
  }

  private giveUp(done: (error: null, count: null) => void): void {
    this.close(() => done(null, null))
  }
}

/** The memory of WebAssembly is the only memory that JavaScript can get at a page boundary. */
function alignedBuffer(): Uint8Array | null {
  try {
    return new Uint8Array(new WebAssembly.Memory({ initial: WASM_PAGES, maximum: WASM_PAGES }).buffer)
  } catch {
    return null
  }
}
