import { IoError, totalLength } from '@millrace/base'
import type { Done, File, OpenMode } from '@millrace/base'
import { closedError } from '../io-error.ts'
import type { MemoryNode, MemorySpace } from './memory-space.ts'

/** An open file of a memory disk. */
export class MemoryFile implements File {
  readonly path: string
  private readonly node: MemoryNode
  private readonly mode: OpenMode
  private readonly space: MemorySpace
  private closed = false

  constructor(path: string, node: MemoryNode, mode: OpenMode, space: MemorySpace) {
    this.path = path
    this.node = node
    this.mode = mode
    this.space = space
  }

  get size(): number {
    return this.node.bytes.size
  }

  appendBlocking(parts: readonly Uint8Array[]): void {
    this.checkWritable()
    const total = totalLength(parts)
    if (total === 0) return
    this.take(total)
    for (const part of parts) this.node.bytes.append(part)
    this.node.modifiedMs = this.space.clock.wallMs()
  }

  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void {
    const error = this.writeBlocking(at, parts)
    this.space.turns.later(() => done(error))
  }

  private writeBlocking(at: number, parts: readonly Uint8Array[]): IoError | null {
    if (this.closed) return closedError(this.path)
    if (this.mode !== 'overwrite') return new IoError('EACCES', this.path, 'the file is not open for overwriting')
    const total = totalLength(parts)
    if (at + total > this.size && !this.node.bytes.released && !this.space.take(at + total - this.size))
      return new IoError('ENOSPC', this.path, 'the disk is full')
    let to = at
    for (const part of parts) {
      this.node.bytes.write(to, part)
      to += part.length
    }
    this.node.modifiedMs = this.space.clock.wallMs()
    return null
  }

  read(at: number, into: Uint8Array, done: Done<number>): void {
    if (this.closed) return this.space.turns.later(() => done(closedError(this.path), 0))
    this.space.turns.later(() => done(null, this.node.bytes.read(at, into)))
  }

  readBlocking(at: number, into: Uint8Array): number {
    if (this.closed) throw closedError(this.path)
    return this.node.bytes.read(at, into)
  }

  truncateBlocking(size: number): void {
    this.checkWritable()
    this.take(size - this.size)
    this.node.bytes.truncate(size)
    this.node.modifiedMs = this.space.clock.wallMs()
  }

  setModifiedMs(timeMs: number): void {
    this.node.modifiedMs = timeMs
  }

  sync(done: Done<void>): void {
    const error = this.closed ? closedError(this.path) : null
    this.space.turns.later(() => done(error))
  }

  close(done: Done<void>): void {
    const error = this.closed ? closedError(this.path) : null
    this.closed = true
    this.space.turns.later(() => done(error))
  }

  private checkWritable(): void {
    if (this.closed) throw closedError(this.path)
    if (this.mode === 'read') throw new IoError('EACCES', this.path, 'the file is open for reading only')
    if (this.mode === 'overwrite') throw new IoError('EACCES', this.path, 'the file is open for overwriting only')
  }

  private take(bytes: number): void {
    if (this.node.bytes.released || this.space.take(bytes)) return
    throw new IoError('ENOSPC', this.path, 'the disk is full')
  }
}
