import { BLOCK_DECODERS } from './block-decoders.ts'

export const ARENA_OUTPUT_BYTES = 4 * 1024 * 1024
export const ARENA_INPUT_BYTES = 1024 * 1024
/** The block decoders may read and overwrite this many bytes beyond their input and output. */
const SLACK_BYTES = 32
const WASM_PAGE_BYTES = 64 * 1024
/** The position of the input in the arena. The output begins at 0. */
export const INPUT_AT = ARENA_OUTPUT_BYTES + SLACK_BYTES

type Ranges = [at: number, end: number, to: number, limit: number]

/** The exports of block-decoders.wat. A decoder returns the end of its output, or -1 if it fails. */
interface BlockDecoders {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): void }
  lz4(...args: [...ranges: Ranges, window: number]): number
  snappy(...ranges: Ranges): number
}

// TypeScript declares WebAssembly only for browsers.
declare const WebAssembly: {
  readonly Module: new (binary: Uint8Array) => object
  readonly Instance: new (module: object) => { readonly exports: BlockDecoders }
}

/**
 * Reusable memory for decompression. It is not cleared between batches, so a decoder must copy only from the current
 * batch's input or output. Anything else would leak records of earlier batches.
 */
export interface Arena {
  readonly bytes: Uint8Array
  /** The decoders that work in `bytes`, or null if this process cannot run them. */
  readonly decoders: BlockDecoders | null
}

export function createArena(): Arena {
  try {
    const decoders = new WebAssembly.Instance(new WebAssembly.Module(Buffer.from(BLOCK_DECODERS, 'base64'))).exports
    decoders.memory.grow(Math.ceil((INPUT_AT + ARENA_INPUT_BYTES + SLACK_BYTES) / WASM_PAGE_BYTES))
    return { bytes: new Uint8Array(decoders.memory.buffer), decoders }
  } catch {
    // WebAssembly is disabled (`--jitless`), the CPU lacks SIMD, or the address space is limited (`ulimit -v`).
    return { bytes: new Uint8Array(ARENA_OUTPUT_BYTES), decoders: null }
  }
}

export function dataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
