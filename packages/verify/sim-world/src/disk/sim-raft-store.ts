import { assert, IoError } from '@millrace/base'
import type { Done, Entry, HardState, RaftStore, RaftStoreFactory, RaftStoreState, RaftWrite } from '@millrace/base'
import { closedError } from '@millrace/runtime'
import type { LogExtent } from '@millrace/runtime'
import type { Incarnation } from '../interfaces.ts'
import { DurableRaft } from './durable-raft.ts'
import type { Caller, Machine } from './machine.ts'
import { Directory } from './file-tree.ts'

/** The delay before a write to a full disk is retried. */
const RETRY_US = 1_000_000
/** The size of a write without its entries. */
const WRITE_BYTES = 256

/**
 * A placeholder for the store's state file, whose content is kept in `DurableRaft`. A store without this file is
 * damaged.
 */
const STATE_FILE = 'quorum-state'

/**
 * Opens a machine's Raft stores for one process. Each store belongs to a directory on the simulated disk, and is lost
 * if that directory is lost.
 */
export class SimRaftStores implements RaftStoreFactory {
  private readonly machine: Machine
  private readonly incarnation: Incarnation

  constructor(machine: Machine, incarnation: Incarnation) {
    this.machine = machine
    this.incarnation = incarnation
    machine.watch(incarnation)
  }

  open(path: string, done: Done<RaftStore>): void {
    this.machine.runAsync({ incarnation: this.incarnation, path }, done, () => {
      if (this.machine.freeBytes < WRITE_BYTES) throw new IoError('ENOSPC', path, 'the disk is full')
      const durable = this.findStore(path) ?? this.create(path)
      if (durable.openIn?.over === false) throw new IoError('EACCES', path, 'another process has the raft store open')
      this.readAll(durable)
      durable.openIn = this.incarnation
      durable.opening = ++this.machine.openedStores
      return new SimRaftStore(this.machine, this.incarnation, durable)
    })
  }

  private findStore(path: string): DurableRaft | null {
    const directory = this.machine.names.find(path)
    if (!(directory instanceof Directory) || directory.raft === null) return null
    if (!directory.entries.has(STATE_FILE) && directory.raft.written)
      directory.raft.corruptLog(`${STATE_FILE} is missing`, 'kept')
    this.createStateFile(directory)
    return directory.raft
  }

  private create(path: string): DurableRaft {
    const { names, wallMs, schedule } = this.machine
    schedule.note(`raft store ${path}`)
    names.makeDirectories(path, wallMs)
    names.sync(names.resolve(path).directory)
    const directory = names.directory(path)
    directory.raft = new DurableRaft(path)
    this.createStateFile(directory)
    return directory.raft
  }

  private createStateFile(directory: Directory): void {
    const { names, wallMs } = this.machine
    if (directory.entries.has(STATE_FILE)) return
    names.create({ directory, name: STATE_FILE }, wallMs)
    names.sync(directory)
  }

  /** Simulates reading the store on open. A read error counts as log damage, and other errors are passed on. */
  private readAll(durable: DurableRaft): void {
    try {
      this.machine.check('open', durable.path)
    } catch (error) {
      if (!(error instanceof IoError) || error.code !== 'EIO') throw error
      if (durable.written) durable.corruptLog('the log cannot be read', 'kept')
    }
    durable.detectDamage()
  }
}

/**
 * A Raft store that is open in one process. As in production, all pending changes are written as one atomic batch, and
 * after a failed batch the store accepts no more changes. On a full disk the batch is retried.
 */
class SimRaftStore implements RaftStore {
  private readonly machine: Machine
  private readonly incarnation: Incarnation
  private readonly caller: Caller
  private readonly durable: DurableRaft
  /** The extent of the log after all pending changes. */
  private readonly extent: LogExtent
  private hardState: HardState | null
  private changes: RaftWrite[] = []
  private waiting: (() => void)[] = []
  private running = false
  private scheduled = false
  private failed: IoError | null = null
  private closing: Done<void> | null = null
  waitsForSpace = false

  constructor(machine: Machine, incarnation: Incarnation, durable: DurableRaft) {
    this.machine = machine
    this.incarnation = incarnation
    this.caller = { incarnation, path: durable.path }
    this.durable = durable
    this.extent = durable.extent.copy()
    this.hardState = durable.hardState
  }

  load(done: Done<RaftStoreState>): void {
    this.whenWritten((error) => done(error, this.durable.state()))
  }

  write(change: RaftWrite, done: Done<void>): void {
    if (this.closing === null && this.failed === null && !this.incarnation.over) this.collect(change)
    this.whenWritten((error) => done(error))
  }

  read(from: number, to: number, maxBytes: number, done: Done<readonly Entry[]>): void {
    const last = Math.min(to, this.extent.lastIndex)
    this.whenWritten((error) => {
      if (error !== null) return done(error, [])
      this.machine.runAsync(this.caller, done, () => this.entries(from, last, maxBytes))
    })
  }

  close(done: Done<void>): void {
    if (this.closing !== null) return this.whenWritten(done)
    this.closing = done
    this.schedule()
  }

  private collect(change: RaftWrite): void {
    const term = this.hardState?.term ?? 0
    if (change.hardState !== undefined) {
      assert(change.hardState.term >= term, `term ${change.hardState.term} follows term ${term}`)
      this.hardState = change.hardState
    }
    this.extent.cut(change)
    for (const entry of change.append ?? []) this.extent.add(entry.index, entry.term)
    const append = change.append?.map((entry) => ({ ...entry, payload: entry.payload.slice() })) ?? []
    this.changes.push({ ...change, append })
  }

  /** Calls `run` in a later event, after all earlier writes are durable or have failed. */
  private whenWritten(run: (error: IoError | null) => void): void {
    if (this.closing !== null) {
      const refusal = closedError(this.durable.path)
      return this.machine.runAsync<void>(
        { incarnation: this.incarnation, path: null },
        () => run(refusal),
        () => {},
      )
    }
    if (this.changes.length === 0 && !this.running)
      return this.machine.runAsync<void>(
        { incarnation: this.incarnation, path: null },
        () => run(this.failed),
        () => {},
      )
    this.waiting.push(() => run(this.failed))
    this.schedule()
  }

  private schedule(): void {
    if (this.running || this.scheduled) return
    this.scheduled = true
    this.machine.schedule.endOfTurn(this.incarnation, () => {
      this.scheduled = false
      this.round()
    })
  }

  private round(): void {
    this.running = true
    const { changes, waiting } = this
    this.changes = []
    this.waiting = []
    const ended: Done<void> = (error) => {
      this.waitsForSpace = error?.code === 'ENOSPC' && this.closing === null
      if (this.waitsForSpace) this.machine.schedule.post(RETRY_US, this.incarnation, () => this.attempt(changes, ended))
      else this.ended(error, waiting)
    }
    this.attempt(changes, ended)
  }

  private attempt(changes: readonly RaftWrite[], ended: Done<void>): void {
    if (changes.length === 0)
      return this.machine.runAsync<void>({ incarnation: this.incarnation, path: null }, ended, () => {})
    const work = (): void => this.execute(changes)
    // If the process dies, the batch is written completely or not at all.
    this.machine.begin(this.caller, ended, {
      work,
      abandon: () => this.maybeApply(changes),
      request: (device) => device.request(writtenBytes(changes)),
    })
  }

  private execute(changes: readonly RaftWrite[]): void {
    const { machine, durable } = this
    if (this.failed !== null) throw this.failed
    if (writtenBytes(changes) > machine.freeBytes) throw new IoError('ENOSPC', durable.path, 'the disk is full')
    try {
      machine.check('append', durable.path)
      machine.check('sync', durable.path)
    } catch (error) {
      this.maybeApply(changes)
      throw error
    }
    this.apply(changes)
  }

  /** Randomly applies or drops a batch whose write failed. */
  private maybeApply(changes: readonly RaftWrite[]): void {
    if (this.failed === null && this.machine.backgroundRandom.below(2) === 0) this.apply(changes)
  }

  private apply(changes: readonly RaftWrite[]): void {
    const { schedule } = this.machine
    for (const change of changes) {
      this.durable.apply(change)
      schedule.note('raft write', this.durable.lastIndex)
      if (change.hardState !== undefined)
        schedule.note(`vote ${change.hardState.votedFor?.id ?? -1}`, change.hardState.term)
      for (const { payload } of change.append ?? []) schedule.note('entry', payload)
    }
  }

  private ended(error: IoError | null, waiting: readonly (() => void)[]): void {
    this.running = false
    if (error !== null) this.failed ??= error
    if (this.changes.length > 0 || this.waiting.length > 0) this.schedule()
    for (const run of waiting) if (!this.incarnation.over) run()
    if (this.closing !== null && !this.running && !this.scheduled) this.closed(this.closing)
  }

  private closed(done: Done<void>): void {
    this.machine.runAsync(this.caller, done, () => {
      this.durable.openIn = null
    })
  }

  private entries(from: number, to: number, maxBytes: number): Entry[] {
    const { durable, machine } = this
    if (from < durable.firstIndex || from > to)
      throw new IoError('ENOENT', durable.path, `the log does not hold entry ${from}`)
    machine.check('read', durable.path)
    const findStore: Entry[] = []
    let bytes = 0
    for (let index = from; index <= to; index++) {
      const entry = durable.entry(index)
      if (entry === undefined) throw new IoError('EIO', durable.path, `entry ${index} is missing`)
      bytes += entry.payload.length
      if (bytes > maxBytes && findStore.length > 0) break
      if (durable.isCorrupt(index, index)) throw new IoError('EIO', durable.path, `entry ${index} is corrupt`)
      findStore.push({ ...entry, payload: entry.payload.slice() })
    }
    return findStore
  }
}

function writtenBytes(changes: readonly RaftWrite[]): number {
  let bytes = WRITE_BYTES
  for (const { append } of changes) for (const { payload } of append ?? []) bytes += payload.length
  return bytes
}
