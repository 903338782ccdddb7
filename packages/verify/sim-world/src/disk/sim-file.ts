import { concatBytes, IoError } from '@millrace/base'
import type { Done, File, OpenMode, Random } from '@millrace/base'
import { closedError } from '@millrace/runtime'
import type { Incarnation } from '../interfaces.ts'
import { type FileContent, PAGE_BYTES } from './file-content.ts'
import type { Call, Caller, DeviceRequest, Machine } from './machine.ts'

export interface Opened {
  readonly path: string
  readonly content: FileContent
  readonly how: OpenMode
}

/**
 * A process's open file. Each handle tracks its own end position, so two processes that append to one file overwrite
 * each other.
 */
export class SimFile implements File {
  readonly path: string
  private readonly machine: Machine
  readonly incarnation: Incarnation
  readonly content: FileContent
  private readonly caller: Caller
  private readonly how: OpenMode
  private length: number
  private poison: IoError | null = null
  private inFlight = 0
  private closing: Done<void> | null = null

  constructor(machine: Machine, incarnation: Incarnation, opened: Opened) {
    this.machine = machine
    this.incarnation = incarnation
    this.path = opened.path
    this.caller = { incarnation, path: opened.path }
    this.content = opened.content
    this.how = opened.how
    this.length = opened.content.size
    if (machine.system.openFilesBlockRenames) machine.handles.add(this)
  }

  get size(): number {
    return this.length
  }

  sizeBlocking(): number {
    return this.content.size
  }

  appendBlocking(parts: readonly Uint8Array[]): void {
    this.checkWritable()
    let total = 0
    for (const part of parts) total += part.length
    if (total === 0) return
    this.failWrite(parts)
    this.allocate(this.length + total)
    const { content, machine } = this
    machine.schedule.note('append', content.id)
    let at = this.length
    for (const part of parts) {
      content.write(at, part)
      machine.schedule.note('bytes', part)
      at += part.length
    }
    this.length = at
    content.modifiedMs = machine.wallMs
    machine.afterWrite(content)
  }

  read(at: number, into: Uint8Array, done: Done<number>): void {
    if (this.closing !== null) return this.refuse(done)
    this.start(
      done,
      () => this.readContent(at, into),
      (device) => device.read(this.content, at, into.length),
    )
  }

  readBlocking(at: number, into: Uint8Array): number {
    if (this.closing !== null || this.incarnation.over) throw closedError(this.path)
    // Virtual time cannot pass during a synchronous call, so this read returns at once. It is still queued on the
    // device, where it delays later requests.
    this.machine.deviceOf(this.path)?.read(this.content, at, into.length)
    return this.readContent(at, into)
  }

  truncateBlocking(size: number): void {
    this.checkWritable()
    this.machine.check('append', this.path)
    this.allocate(size)
    this.machine.schedule.note('truncate', this.content.id)
    this.machine.schedule.note('size', size)
    this.content.resize(size)
    this.content.modifiedMs = this.machine.wallMs
    this.length = size
  }

  /**
   * Writes at a position. The buffers are deliberately read only when the write completes. If a caller reuses them too
   * early, the bug shows up as wrong data.
   */
  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void {
    const refusal = this.overwriteError()
    if (refusal !== null)
      return this.machine.runAsync({ incarnation: this.incarnation, path: null }, done, () => throwError(refusal))
    this.inFlight++
    const { machine, caller } = this
    const ended = this.ending(done)
    const written: Done<void> = (error) =>
      error !== null || machine.system.syncsOnWrite ? ended(error) : machine.begin(caller, ended, this.syncCall())
    machine.begin(caller, written, this.writeCall(at, parts))
  }

  setModifiedMs(timeMs: number): void {
    this.content.modifiedMs = timeMs
  }

  sync(done: Done<void>): void {
    if (this.closing !== null) return this.refuse(done)
    if (this.poison !== null) {
      const { poison } = this
      return this.start(done, () => throwError(poison))
    }
    this.inFlight++
    this.machine.begin(this.caller, this.ending(done), this.syncCall())
  }

  evict(from: number, to: number): void {
    this.machine.deviceOf(this.path)?.dropPages(this.content, from, to)
  }

  private syncCall(): Call<void> {
    const { content, machine } = this
    const capture = content.capture()
    const work = (): void => {
      if (this.poison !== null) {
        content.cancelSync(capture)
        throw this.poison
      }
      try {
        machine.check('sync', this.path)
      } catch (error) {
        // A failed sync makes the handle unusable. The exception is ENOSPC in overwrite mode, where the caller retries
        // the whole write.
        if (this.how !== 'overwrite' || (error as IoError).code !== 'ENOSPC') this.poison = error as IoError
        content.failSync(capture, machine.backgroundRandom, machine.faults.survivesPercent)
        throw error
      }
      machine.schedule.note('synced', content.id)
      content.completeSync(capture)
    }
    // The kernel may still complete the sync after the process has died.
    const abandon = (random: Random): void => {
      if (random.below(2) === 0) content.completeSync(capture)
      else content.cancelSync(capture)
    }
    return { work, abandon, request: (device) => device.sync(content, capture) }
  }

  close(done: Done<void>): void {
    if (this.closing !== null) return this.refuse(done)
    this.closing = done
    if (this.inFlight === 0) this.closed()
  }

  private readContent(at: number, into: Uint8Array): number {
    this.machine.check('read', this.path)
    if (this.content.isUnreadable) throw new IoError('EIO', this.path, 'a sector is bad')
    return this.content.read(at, into)
  }

  private writeCall(at: number, parts: readonly Uint8Array[]): Call<void> {
    return {
      work: () => this.overwrite(at, concatBytes(parts)),
      abandon: (random) => this.writeSome(at, concatBytes(parts), random),
      request: (device) =>
        this.machine.system.syncsOnWrite ? device.request(parts.reduce((bytes, part) => bytes + part.length, 0)) : 0,
    }
  }

  private overwrite(at: number, bytes: Uint8Array): void {
    const { content, machine } = this
    try {
      machine.check('append', this.path)
      this.allocate(at + bytes.length)
    } catch (error) {
      this.writeSome(at, bytes, machine.backgroundRandom)
      // Reject further writes, because the failure may have lost earlier pages. ENOSPC is exempt, because it loses no
      // pages.
      if ((error as IoError).code !== 'ENOSPC') this.poison ??= error as IoError
      throw error
    }
    machine.schedule.note('write', content.id)
    machine.schedule.note('at', at)
    machine.schedule.note('bytes', bytes)
    if (machine.system.syncsOnWrite) content.writeThrough(at, bytes)
    else content.write(at, bytes)
    content.modifiedMs = machine.wallMs
    this.length = Math.max(this.length, at + bytes.length)
  }

  /**
   * Applies all of a write, or only its first pages, to the page cache. Used when the write fails or the process dies.
   */
  private writeSome(at: number, bytes: Uint8Array, random: Random): void {
    const { content, machine } = this
    const pages = Math.ceil(bytes.length / PAGE_BYTES)
    const written = random.below(2) === 0 ? bytes : bytes.subarray(0, random.below(pages + 1) * PAGE_BYTES)
    const grows = at + written.length - content.size
    if (written.length === 0 || (grows > 0 && content.named && grows > machine.freeBytes)) return
    if (grows > 0 && content.named) machine.usedBytes += grows
    machine.schedule.note('write in part', content.id)
    machine.schedule.note('bytes', written)
    content.write(at, written)
  }

  /**
   * Injects a failure into an append, if one is due. The failed append is usually undone. Sometimes the undo fails too,
   * in which case part of the data stays in the file and the handle accepts no more writes.
   */
  private failWrite(parts: readonly Uint8Array[]): void {
    const { machine, content } = this
    try {
      machine.check('append', this.path)
    } catch (error) {
      if (machine.backgroundRandom.below(4) === 0) {
        this.poison = error as IoError
        const some = concatBytes(parts)
        const left = some.subarray(0, machine.backgroundRandom.below(some.length + 1))
        if (content.named) machine.usedBytes += Math.max(0, this.length + left.length - content.size)
        content.write(this.length, left)
      }
      throw error
    }
  }

  private allocate(size: number): void {
    if (this.content.named) this.machine.allocate(size - this.content.size, this.path)
  }

  private refusal(): IoError | null {
    if (this.closing !== null || this.incarnation.over) return closedError(this.path)
    if (this.how === 'read' || this.how === 'overwrite')
      return new IoError('EACCES', this.path, `it is open to ${this.how} only`)
    return this.poison
  }

  private overwriteError(): IoError | null {
    if (this.closing !== null || this.incarnation.over) return closedError(this.path)
    return this.how === 'overwrite' ? this.poison : new IoError('EACCES', this.path, 'it is not open to overwrite')
  }

  private checkWritable(): void {
    const refusal = this.refusal()
    if (refusal !== null) throw refusal
  }

  private refuse<T>(done: Done<T>): void {
    this.machine.runAsync({ incarnation: this.incarnation, path: null }, done, () => throwError(closedError(this.path)))
  }

  private start<T>(done: Done<T>, work: () => T, request?: DeviceRequest): void {
    this.inFlight++
    this.machine.runAsync(this.caller, this.ending(done), work, request)
  }

  /** Wraps a call's callback, so that the call no longer counts as in flight when the callback runs. */
  private ending<T>(done: Done<T>): Done<T> {
    return (error, value) => {
      this.inFlight--
      if (this.closing !== null && this.inFlight === 0) this.closed()
      done(error, value)
    }
  }

  private closed(): void {
    this.machine.runAsync(this.caller, this.closing as Done<void>, () => void this.machine.handles.delete(this))
  }
}

function throwError(error: IoError): never {
  throw error
}
