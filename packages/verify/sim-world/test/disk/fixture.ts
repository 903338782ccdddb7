import { IoError } from '@millrace/base'
import type { Disk, Done, File, OpenMode, RaftStore, RaftWrite } from '@millrace/base'
import { SeededRandom, type System, SYSTEMS } from '@millrace/runtime'
import { createSchedule, type SimSchedule } from '../../src/schedule/schedule.ts'
import type { DiskFaults, FaultBudget, Incarnation, SimStorage } from '../../src/interfaces.ts'
import { createSimStorage } from '../../src/disk/sim-storage.ts'

export const FAULTLESS: DiskFaults = {
  delayMinUs: 20,
  delayMeanUs: 100,
  slowPer100k: 0,
  readErrorPer100k: 0,
  writeErrorPer100k: 0,
  syncErrorPer100k: 0,
  fullPer100k: 0,
  survivesPercent: 50,
  garbagePercent: 20,
}

/** A fault budget that allows all damage, and records it. */
export class UnlimitedFaultBudget implements FaultBudget {
  damagedNodes: number[] = []
  expectsHalt = false
  may = true

  mayDamage(): boolean {
    return this.may
  }
  mayFail(): boolean {
    return true
  }
  damaged(node: number): void {
    this.damagedNodes.push(node)
  }
  wiped(node: number): void {
    this.damagedNodes.push(node)
  }
  isCorrupt(node: number): boolean {
    return this.damagedNodes.includes(node)
  }
  wipeCount(): number {
    return 0
  }
  recovered(): void {}
}

export interface BenchOptions {
  readonly faults?: Partial<DiskFaults>
  readonly capacityBytes?: number
  readonly ignoresCase?: boolean
  readonly system?: System['name']
}

export const SYSTEM_NAMES = Object.values(SYSTEMS).map(({ name }) => name)

/** One machine and the process that runs on it. */
export class Bench {
  readonly schedule: SimSchedule
  readonly storage: SimStorage
  readonly faultBudget = new UnlimitedFaultBudget()
  incarnation: Incarnation

  constructor(seed: string, options: BenchOptions = {}) {
    const random = new SeededRandom(seed)
    this.schedule = createSchedule(random.fork('schedule'))
    this.storage = createSimStorage({
      system: options.system ?? 'linux',
      ...(options.ignoresCase === undefined ? {} : { ignoresCase: options.ignoresCase }),
      schedule: this.schedule,
      random: random.fork('storage'),
      node: 1,
      faults: { ...FAULTLESS, ...options.faults },
      faultBudget: this.faultBudget,
      ...(options.capacityBytes === undefined ? {} : { capacityBytes: options.capacityBytes }),
    })
    this.incarnation = this.schedule.newIncarnation('n1#1')
  }

  get disk(): Disk {
    return this.storage.disk(this.incarnation)
  }

  set faults(faults: Partial<DiskFaults>) {
    this.storage.faults = { ...FAULTLESS, ...faults }
  }

  /** Kills the process or cuts the power, then starts a new process. */
  restart(how: 'killed' | 'power-cut'): void {
    this.schedule.end(this.incarnation)
    if (how === 'killed') this.storage.killed()
    else this.storage.powerCut()
    this.incarnation = this.schedule.newIncarnation('n1')
  }

  until(condition: () => boolean, what = 'the condition'): void {
    while (!condition()) if (!this.step()) throw new Error(`${what} never came true`)
  }

  /** Runs one event; false when there is none. */
  step(): boolean {
    const { events } = this.schedule
    this.schedule.step()
    return this.schedule.events > events
  }

  /** Runs an asynchronous call to completion. Returns its result, or throws its error. */
  ask<T>(call: (done: Done<T>) => void): T {
    const answers: { error: IoError | null; value: T }[] = []
    call((error, value) => void answers.push({ error, value }))
    if (answers.length > 0) throw new Error('the answer came inside the call')
    this.until(() => answers.length > 0, 'the answer')
    const [{ error, value }] = answers as [{ error: IoError | null; value: T }]
    if (error !== null) throw error
    return value
  }

  file(path: string, how: OpenMode): File {
    return this.disk.openBlocking(path, how)
  }

  /** Creates a file whose name and content are already durable. */
  put(path: string, content: Uint8Array): void {
    const directory = path.slice(0, path.lastIndexOf('/'))
    this.ask<void>((done) => this.disk.mkdir(directory, done))
    const file = this.file(path, 'create')
    file.appendBlocking([content])
    this.sync(file)
    this.ask<void>((done) => file.close(done))
    for (let above = directory; ; above = above.slice(0, above.lastIndexOf('/'))) {
      this.ask<void>((done) => this.disk.syncDir(above, done))
      if (above === '') return
    }
  }

  sync(file: File): void {
    this.ask<void>((done) => file.sync(done))
  }

  /** The content of a file; null when there is none. */
  content(path: string): Uint8Array | null {
    let file: File
    try {
      file = this.file(path, 'read')
    } catch (error) {
      if (error instanceof IoError && error.code === 'ENOENT') return null
      throw error
    }
    const into = new Uint8Array(file.size)
    file.readBlocking(0, into)
    return into
  }

  text(path: string): string | null {
    const content = this.content(path)
    return content === null ? null : Buffer.from(content).toString('latin1')
  }

  store(path = '/raft'): RaftStore {
    return this.ask<RaftStore>((done) => this.storage.raftStores(this.incarnation).open(path, done))
  }

  write(store: RaftStore, change: Omit<RaftWrite, 'token'>): void {
    this.ask<void>((done) => store.write({ token: 1, ...change }, done))
  }
}

export function bytes(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}

/** Returns the code of the error that the call throws, or null if it succeeds. */
export function failure(call: () => unknown): string | null {
  try {
    call()
  } catch (error) {
    if (error instanceof IoError) return error.code
    throw error
  }
  return null
}

/** Returns the distinct results of `run` over many seeds. */
export function outcomes<T>(seeds: number, run: (seed: string) => T): Set<T> {
  return new Set(Array.from({ length: seeds }, (_, seed) => run(`seed ${seed}`)))
}
