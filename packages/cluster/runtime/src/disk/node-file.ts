import { fstatSync, futimesSync } from 'node:fs'
import { setImmediate } from 'node:timers'
import { IoError, totalLength } from '@millrace/base'
import type { Done, File, OpenMode } from '@millrace/base'
import { closedError, ioError } from '../io-error.ts'
import type { System } from '../system.ts'
import { DirectWriter, readDirect } from './direct-io.ts'
import type { FileCalls } from './file-calls.ts'
import { advise, deviceReadBytes } from './page-cache.ts'

const lastByte = Buffer.alloc(1)

/**
 * An open file. Appends and truncations only change the page cache, so they are made as synchronous system calls, which
 * is faster than going through the thread pool. Reads, syncs and durable writes may wait for the device, so they run on
 * the thread pool.
 */
export class NodeFile implements File {
  readonly path: string
  private readonly fd: number
  private readonly mode: OpenMode
  private readonly calls: FileCalls
  private readonly system: System
  private readonly closed: () => void
  private readonly directWriter: DirectWriter | null
  private length: number
  /** The error that fails all later writes, set after a failure that leaves the file's state on disk unknown. */
  private poison: IoError | null = null
  private inFlight = 0
  private closing: Done<void> | null = null

  // eslint-disable-next-line max-params -- called only by `NodeDisk`
  constructor(
    path: string,
    fd: number,
    size: number,
    mode: OpenMode,
    { calls, system, closed }: { calls: FileCalls; system: System; closed: () => void },
  ) {
    this.path = path
    this.fd = fd
    this.length = size
    this.mode = mode
    this.calls = calls
    this.system = system
    this.closed = closed
    this.directWriter = mode === 'overwrite' && system.hasDirectIo ? new DirectWriter(calls, fd) : null
  }

  get size(): number {
    return this.length
  }

  sizeBlocking(): number {
    if (this.closing !== null) throw closedError(this.path)
    try {
      // Reading the last byte is cheaper than `fstatSync`, which builds a `Stats` object.
      const isWhole = this.length === 0 || this.calls.readSync(this.fd, lastByte, 0, 1, this.length - 1) === 1
      return isWhole ? this.length : fstatSync(this.fd).size
    } catch (cause) {
      throw ioError(this.path, cause)
    }
  }

  appendBlocking(parts: readonly Uint8Array[]): void {
    this.checkWritable()
    const total = totalLength(parts)
    if (total === 0) return
    try {
      this.writeAll(parts, total)
    } catch (cause) {
      this.undoAppend()
      throw ioError(this.path, cause)
    }
    this.length += total
  }

  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void {
    const rejection = this.overwriteProblem()
    if (rejection !== null) return void setImmediate(() => done(rejection))
    this.inFlight++
    const ended: Done<void> = (error) => {
      this.writeEnded(error)
      done(error)
    }
    this.writePiece(at, parts, (error) => {
      if (error !== null || this.system.syncsOnWrite) ended(error)
      else this.calls.fdatasync(this.fd, (failed) => ended(failed === null ? null : ioError(this.path, failed)))
    })
  }

  read(at: number, into: Uint8Array, done: Done<number>): void {
    if (this.closing !== null) return void setImmediate(() => done(closedError(this.path), 0))
    this.inFlight++
    this.readPiece(at, into, 0, done)
  }

  readUncached(at: number, into: Uint8Array, done: Done<number>): void {
    if (this.closing !== null || !this.system.hasDirectIo) return this.read(at, into, done)
    this.inFlight++
    readDirect(this.calls, { fd: this.fd, at, into }, (error, count) => {
      if (error === null && count === null) return this.readPiece(at, into, 0, done)
      this.ended()
      done(error === null ? null : ioError(this.path, error), count ?? 0)
    })
  }

  readBlocking(at: number, into: Uint8Array): number {
    if (this.closing !== null) throw closedError(this.path)
    try {
      let filled = 0
      while (filled < into.length) {
        const count = this.calls.readSync(this.fd, into, filled, into.length - filled, at + filled)
        if (count === 0) break
        filled += count
      }
      return filled
    } catch (cause) {
      throw ioError(this.path, cause)
    }
  }

  disableReadahead(): boolean {
    return this.system.controlsReadahead && this.closing === null && advise(this.fd, 'random')
  }

  deviceReadBytes(): number {
    return this.system.controlsReadahead ? deviceReadBytes() : 0
  }

  truncateBlocking(size: number): void {
    this.checkWritable()
    try {
      this.calls.ftruncateSync(this.fd, size)
    } catch (cause) {
      throw ioError(this.path, cause)
    }
    this.length = size
  }

  setModifiedMs(timeMs: number): void {
    try {
      if (this.closing === null) futimesSync(this.fd, new Date(), new Date(timeMs))
    } catch {
      // The file keeps the time of its last write.
    }
  }

  sync(done: Done<void>): void {
    const rejection = this.closing !== null ? closedError(this.path) : this.poison
    if (rejection !== null) return void setImmediate(() => done(rejection))
    this.inFlight++
    this.calls.fdatasync(this.fd, (error) => {
      // Make the failure permanent. After a failed sync the kernel marks the pages as clean, so a later sync would
      // succeed although they are not on disk.
      if (error !== null) this.poison ??= ioError(this.path, error)
      this.ended()
      done(this.poison)
    })
  }

  evict(from: number, to: number): void {
    if (this.closing === null && from < to) advise(this.fd, 'dontNeed', { at: from, bytes: to - from })
  }

  close(done: Done<void>): void {
    if (this.closing !== null) return void setImmediate(() => done(closedError(this.path)))
    this.closing = done
    if (this.inFlight === 0) this.release()
  }

  closeBlocking(): void {
    if (this.closing !== null || this.inFlight > 0 || this.directWriter !== null) return this.close(() => undefined)
    this.closing = () => undefined
    this.closed()
    try {
      this.calls.closeSync(this.fd)
    } catch {
      // Ignore the error: the descriptor is released anyway, and nothing was left to write.
    }
  }

  private overwriteProblem(): IoError | null {
    if (this.closing !== null) return closedError(this.path)
    return this.mode === 'overwrite' ? this.poison : notOverwritable(this.path)
  }

  private writeEnded(error: IoError | null): void {
    // Only a write to a full disk may be retried. Any other error is permanent, because the kernel may have dropped
    // pages.
    if (error !== null && error.code !== 'ENOSPC') this.poison ??= error
    this.ended()
  }

  private checkWritable(): void {
    if (this.closing !== null) throw closedError(this.path)
    if (this.mode === 'read') throw new IoError('EACCES', this.path, 'the file is open for reading only')
    if (this.mode === 'overwrite') throw new IoError('EACCES', this.path, 'the file is open for overwriting only')
    if (this.poison !== null) throw this.poison
  }

  /**
   * Writes all parts, continuing after a short write. If an error caused the short write, the attempt to write the
   * remainder throws that error.
   */
  private writeAll(parts: readonly Uint8Array[], total: number): void {
    let written = this.calls.writevSync(this.fd, parts, this.length)
    while (written < total) {
      const more = this.calls.writevSync(this.fd, remainder(parts, written), this.length + written)
      if (more === 0) throw new IoError('EIO', this.path, 'the system wrote 0 bytes')
      written += more
    }
  }

  /** Truncates the partial data of a failed append, so that it does not end up in front of the next append. */
  private undoAppend(): void {
    try {
      this.calls.ftruncateSync(this.fd, this.length)
    } catch (cause) {
      this.poison = ioError(this.path, cause)
    }
  }

  private writePiece(at: number, parts: readonly Uint8Array[], done: (error: IoError | null) => void): void {
    const left = totalLength(parts)
    const written = (error: Error | null, count: number | null): void => {
      if (error !== null) return done(ioError(this.path, error))
      if (count === null) return this.calls.writev(this.fd, parts, at, written)
      this.length = Math.max(this.length, at + count)
      if (count === left) return done(null)
      if (count === 0) return done(new IoError('EIO', this.path, 'the system wrote 0 bytes'))
      this.writePiece(at + count, remainder(parts, count), done)
    }
    if (this.directWriter === null) written(null, null)
    else this.directWriter.write(at, parts, written)
  }

  private readPiece(at: number, into: Uint8Array, filled: number, done: Done<number>): void {
    this.calls.read(this.fd, into, filled, into.length - filled, at + filled, (error, count) => {
      const now = filled + count
      if (error === null && count > 0 && now < into.length && at + now < this.length) {
        return this.readPiece(at, into, now, done)
      }
      this.ended()
      if (error === null) done(null, now)
      else done(ioError(this.path, error), 0)
    })
  }

  private ended(): void {
    this.inFlight--
    if (this.closing !== null && this.inFlight === 0) this.release()
  }

  /**
   * Closes the file descriptor. All other calls on this file must have finished, because the operating system can
   * immediately reuse the descriptor for another file.
   */
  private release(): void {
    this.closed()
    const done = this.closing as Done<void>
    const close = (): void => this.calls.close(this.fd, (error) => done(error ? ioError(this.path, error) : null))
    if (this.directWriter === null) close()
    else this.directWriter.close(close)
  }
}

function notOverwritable(path: string): IoError {
  return new IoError('EACCES', path, 'the file is not open for overwriting')
}

function remainder(parts: readonly Uint8Array[], written: number): Uint8Array[] {
  const rest: Uint8Array[] = []
  let skip = written
  for (const part of parts) {
    if (skip < part.length) rest.push(skip === 0 ? part : part.subarray(skip))
    skip = Math.max(0, skip - part.length)
  }
  return rest
}
