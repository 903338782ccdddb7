import { constants } from 'node:fs'
import type { FileCalls } from './file-calls.ts'

/** `O_DIRECT` needs positions, lengths and addresses that are multiples of the device's block size. */
const BLOCK_BYTES = 4096
const WASM_PAGES = 3

declare const WebAssembly: {
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
}

/** The idle buffers. There is at most one for each log directory, because each makes one direct read at a time. */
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
  const buffer = length > WASM_PAGES * 2 ** 16 ? null : (buffers.pop() ?? alignedBuffer())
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

/** The memory of WebAssembly is the only memory that JavaScript can get at a page boundary. */
function alignedBuffer(): Uint8Array | null {
  try {
    return new Uint8Array(new WebAssembly.Memory({ initial: WASM_PAGES, maximum: WASM_PAGES }).buffer)
  } catch {
    return null
  }
}
