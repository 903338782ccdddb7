import { constants, fstatSync } from 'node:fs'
import type { closeSync, openSync, writeSync } from 'node:fs'
import { MAX_BLOCKING_BYTES } from '@millrace/base'

/** Direct writes begin and end at multiples of this size, and so does their memory. Disks with larger blocks refuse them. */
const BLOCK_BYTES = 4096
const WASM_PAGE_BYTES = 65_536
/** Missing on macOS and Windows. */
const O_DIRECT = constants.O_DIRECT as number | undefined

/** Node has it, but only the types for browsers describe it. */
declare const WebAssembly: {
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
}

/** The functions of `node:fs` that direct writes use. */
export interface DirectCalls {
  readonly openSync: typeof openSync
  readonly writeSync: typeof writeSync
  readonly closeSync: typeof closeSync
}

/** One buffer serves all files of the process, because it is filled and written without a turn of the event loop in between. */
let staging: Uint8Array | null | undefined

/** WebAssembly's memory begins at a page, and Node's buffers do not. Null with `--jitless`, or if `ulimit -v` leaves no room for it. */
function alignedMemory(): Uint8Array | null {
  if (staging !== undefined) return staging
  const pages = MAX_BLOCKING_BYTES / WASM_PAGE_BYTES
  try {
    staging = new Uint8Array(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer)
  } catch {
    staging = null
  }
  return staging
}

/**
 * Durable writes past the page cache, through a second descriptor of an open file. The kernel keeps both descriptors consistent as long as
 * one write follows the other: a direct write first writes the dirty pages of its range, and then drops them from the cache.
 */
export class DirectWriter {
  private readonly path: string
  private readonly cachedFd: number
  private readonly calls: DirectCalls
  private fd: number | null = null
  private impossible = false

  /** `cachedFd` is the ordinary descriptor of the file. */
  constructor(path: string, cachedFd: number, calls: DirectCalls) {
    this.path = path
    this.cachedFd = cachedFd
    this.calls = calls
  }

  /** Whether a write has a position and a size that direct writes can have. */
  static fits(at: number, bytes: number): boolean {
    return bytes > 0 && bytes <= MAX_BLOCKING_BYTES && bytes % BLOCK_BYTES === 0 && at % BLOCK_BYTES === 0
  }

  /** Opens the descriptor if necessary. Returns false if there are no direct writes to this file, at least for now. */
  prepare(): boolean {
    if (this.impossible || O_DIRECT === undefined) return false
    // The descriptor comes first, so that a file system without direct writes costs no memory.
    this.fd ??= this.open(O_DIRECT)
    return this.fd !== null && alignedMemory() !== null
  }

  /**
   * Blocks until the parts are on disk. Call `prepare` first. Returns false if the system took only some of them, or refused their
   * alignment: then all must be written again in the ordinary way. Throws other errors.
   */
  write(at: number, parts: readonly Uint8Array[]): boolean {
    const memory = staging as Uint8Array
    let bytes = 0
    for (const part of parts) {
      memory.set(part, bytes)
      bytes += part.length
    }
    try {
      return this.calls.writeSync(this.fd as number, memory, 0, bytes, at) === bytes
    } catch (cause) {
      if (!isRefusal(cause)) throw cause
      this.impossible = true
      this.close()
      return false
    }
  }

  close(): void {
    if (this.fd !== null) this.release(this.fd)
    this.fd = null
  }

  private open(direct: number): number | null {
    let fd: number | null = null
    try {
      // O_DIRECT alone would leave the bytes in the disk's own cache.
      fd = this.calls.openSync(this.path, constants.O_WRONLY | constants.O_DSYNC | direct)
      if (isSameFile(fd, this.cachedFd)) return fd
      this.impossible = true
    } catch (cause) {
      // A lack of descriptors passes. If the disk has failed, the ordinary write reports it.
      this.impossible = isRefusal(cause)
    }
    if (fd !== null) this.release(fd)
    return null
  }

  private release(fd: number): void {
    try {
      this.calls.closeSync(fd)
    } catch {
      // Each write has reported its own result, and the descriptor is free also after an error.
    }
  }
}

/** The file system has no direct writes, or none with this alignment. */
function isRefusal(cause: unknown): boolean {
  return (cause as NodeJS.ErrnoException).code === 'EINVAL'
}

/** The name may belong to another file by now, as after a mount over its folder. */
function isSameFile(one: number, other: number): boolean {
  const [a, b] = [fstatSync(one, { bigint: true }), fstatSync(other, { bigint: true })]
  return a.dev === b.dev && a.ino === b.ino
}
