import { assert } from '@millrace/base'
import type { Disk, IoErrorCode, RaftStoreFactory, Random } from '@millrace/base'
import { type System, SYSTEMS } from '@millrace/runtime'
import type {
  PersistentFault,
  DiskCopy,
  DiskFaults,
  DiskSpeed,
  FaultBudget,
  Incarnation,
  RaftMirror,
  Schedule,
  SimStorage,
  Corruption,
} from '../interfaces.ts'
import { Damager, type DamageKind } from '../faults/damage.ts'
import { FileContent } from './file-content.ts'
import type { Operation } from '../faults/disk.ts'
import { Machine } from './machine.ts'
import { type Entry, filesWithin, Directory, mixWithEarlier } from './file-tree.ts'
import { SimDisk } from './sim-disk.ts'
import { SimRaftStores } from './sim-raft-store.ts'

const CAPACITY_BYTES = 2 ** 38
/** The wall clock at the start, in milliseconds since the Unix epoch. */
const BEGIN_MS = 1_700_000_000_000

export interface SimStorageOptions {
  readonly schedule: Schedule
  /** A random source for this storage's exclusive use. */
  readonly random: Random
  /** The id of the node in the fault budget. */
  readonly node: number
  readonly faults: DiskFaults
  readonly faultBudget: FaultBudget
  /** The size of the disk. The default is 256 GiB. */
  readonly capacityBytes?: number
  /** The disks' mount points, which let nodes detect an unmounted disk. By default, nodes cannot see mount points. */
  readonly mounts?: readonly string[]
  /** The operating system whose file system semantics the disk simulates. The default is Linux. */
  readonly system?: System['name']
  /** Whether file names are case-insensitive. The default is that of the operating system. */
  readonly ignoresCase?: boolean
  /** The machine's wall clock, for file times. The default is the virtual time. */
  readonly wallMs?: () => number
}

/** Creates the disk and the Raft stores of one machine. */
export function createSimStorage(options: SimStorageOptions): SimStorage {
  return new MachineStorage(options)
}

class MachineStorage implements SimStorage {
  private readonly machine: Machine
  private damager: Damager
  private readonly random: Random

  constructor(options: SimStorageOptions) {
    const { schedule, random, node, faultBudget, faults } = options
    const system = SYSTEMS[options.system ?? 'linux']
    this.random = random
    this.machine = new Machine(
      {
        schedule,
        random,
        node,
        faultBudget,
        capacityBytes: options.capacityBytes ?? CAPACITY_BYTES,
        system,
        ignoresCase: options.ignoresCase ?? system.ignoresCase,
        mounts: options.mounts === undefined ? null : new Set(options.mounts),
        wallMs: options.wallMs ?? (() => BEGIN_MS + Math.floor(schedule.nowUs / 1000)),
      },
      faults,
    )
    this.damager = this.newDamager()
  }

  get faults(): DiskFaults {
    return this.machine.faults
  }

  set faults(faults: DiskFaults) {
    this.machine.faults = faults
  }

  get intact(): boolean {
    return this.damager.intact
  }

  get raftMirrors(): readonly RaftMirror[] {
    const stores = this.machine.names.raftStores().filter(({ raft }) => raft.opening > 0)
    const [last] = stores.sort((a, b) => b.raft.opening - a.raft.opening)
    return last === undefined ? [] : [last.raft]
  }

  disk(incarnation: Incarnation): Disk {
    return new SimDisk(this.machine, incarnation)
  }

  raftStores(incarnation: Incarnation): RaftStoreFactory {
    return new SimRaftStores(this.machine, incarnation)
  }

  killed(): void {
    this.checkIdle()
    this.machine.schedule.note('killed', this.machine.node)
  }

  powerCut(): void {
    this.checkIdle()
    this.machine.schedule.note('power cut', this.machine.node)
    this.machine.powerCut()
  }

  wipe(): void {
    this.checkIdle()
    this.machine.schedule.note('wiped', this.machine.node)
    this.machine.wipe()
    this.damager = this.newDamager()
    this.machine.faultBudget.wiped(this.machine.node)
  }

  copy(): DiskCopy | null {
    // Do not back up a damaged disk. Restoring a backup should bring back stale data, but no corruption.
    if (!this.intact || !this.machine.broken.none) return null
    const { names } = this.machine
    let files = names.clone()
    const peek = (path: string, at: number, into: Uint8Array): number => {
      const found = names.find(path, files)
      return found instanceof FileContent ? found.read(at, into) : -1
    }
    const recopySome = (): void => {
      if (!this.intact || !this.machine.broken.none) return
      const later = names.clone()
      mixWithEarlier(later, files, this.random.fork('backup'))
      files = later
    }
    return { peek, recopySome, restore: (onto = this) => (onto as MachineStorage).restore(files) }
  }

  addForeign(path: string, original?: string): boolean {
    const { names, wallMs, schedule } = this.machine
    const directory = original === undefined ? null : names.find(original)
    if (directory !== null && !(directory instanceof Directory)) return false
    const entry = directory === null ? textFile('not written by a node') : names.clone(directory)
    if (!names.put(path, entry, wallMs)) return false
    schedule.note(`foreign ${path}`)
    for (const file of filesWithin(entry)) {
      file.isForeign = true
      this.machine.usedBytes += file.size
    }
    return true
  }

  removeForeign(path: string): boolean {
    const { names, schedule } = this.machine
    const entry = names.find(path)
    if (entry === undefined || !filesWithin(entry).some(({ isForeign }) => isForeign)) return false
    schedule.note(`removed ${path}`)
    names.drop(names.resolve(path))
    this.machine.freeUnlinked(filesWithin(entry))
    return true
  }

  get foreignFiles(): readonly string[] {
    return this.machine.names.allFiles().flatMap(({ path, content }) => (content.isForeign ? path : []))
  }

  get files(): readonly string[] {
    const own = this.machine.names.allFiles().filter(({ content }) => content.size > 0 && !content.isForeign)
    return own.map(({ path }) => path).sort()
  }

  get foreignChanges(): readonly string[] {
    return this.machine.foreignChanges
  }

  unmount(path: string): (() => void) | null {
    const { machine } = this
    const { schedule, node, faultBudget, names } = machine
    const directory = names.find(path)
    if (!this.intact || !machine.broken.none || !(directory instanceof Directory)) return null
    this.checkIdle()
    const content = names.clone(directory)
    const isMount = machine.mounts?.delete(path) === true
    const replace = (what: string, by: Directory | null): void => {
      this.checkIdle()
      schedule.note(`${what} ${path}`, node)
      machine.replaceDirectory(path, by)
      this.damager = this.newDamager()
      faultBudget.damaged(node)
    }
    replace('unmounted', null)
    return () => {
      if (isMount) machine.mounts?.add(path)
      replace('mounted', content)
    }
  }

  private restore(files: Directory): void {
    this.checkIdle()
    const { schedule, node, faultBudget } = this.machine
    schedule.note('restored', node)
    this.machine.restore(files)
    this.damager = this.newDamager()
    faultBudget.damaged(node)
  }

  damage(kind: DamageKind): string | null {
    const { faultBudget, node, schedule } = this.machine
    if (!faultBudget.mayDamage(node)) return null
    const what = this.damager.damage(kind)
    if (what === null) return null
    schedule.note(what)
    faultBudget.damaged(node)
    return what
  }

  corrupt(path: string, how: Corruption): boolean {
    const { faultBudget, node, schedule } = this.machine
    if (!this.damager.corruptFile(path, how)) return false
    schedule.note(`${how} ${path}`, node)
    faultBudget.damaged(node)
    return true
  }

  setSpeed(speed: DiskSpeed | null, path = ''): void {
    this.machine.setSpeed(speed, path)
  }

  setPersistentFault(persistentFault: PersistentFault | null): void {
    this.machine.schedule.note('ailment', this.machine.node)
    this.machine.setPersistentFault(persistentFault)
  }

  limitFreeSpace(bytes: number): void {
    this.machine.maxFreeBytes = bytes
  }

  failDirectory(path: string): void {
    this.machine.schedule.note(`broken ${path}`, this.machine.node)
    this.machine.broken.add(path)
  }

  repairDirectory(path: string, how: 'whole' | 'empty'): void {
    const { schedule, faultBudget, node, broken } = this.machine
    schedule.note(`mended ${path} ${how}`, node)
    broken.delete(path)
    if (how === 'whole') return
    this.checkIdle()
    this.machine.replaceDirectory(path, null)
    faultBudget.damaged(node)
  }

  isUnreadable(path: string): boolean {
    const found = this.machine.names.find(path)
    return found instanceof FileContent && found.isUnreadable
  }

  peek(path: string, at: number, into: Uint8Array): number {
    const found = this.machine.names.find(path)
    return found instanceof FileContent ? found.read(at, into) : -1
  }

  directories(path: string): readonly string[] {
    const { names } = this.machine
    const directory = names.find(path)
    if (!(directory instanceof Directory)) return []
    const isOwn = (entry: Entry): boolean =>
      entry instanceof Directory && !filesWithin(entry).some(({ isForeign }) => isForeign)
    return [...directory.entries].flatMap(([name, entry]) => (isOwn(entry) ? [name] : [])).sort()
  }

  isEmpty(path: string): boolean {
    return this.machine.names.list(path).length === 0
  }

  failNext(operation: Operation, code: IoErrorCode, within = ''): void {
    this.machine.failNext(operation, code, within)
  }

  private newDamager(): Damager {
    return new Damager(this.machine, this.random.fork('damage'))
  }

  private checkIdle(): void {
    assert(this.machine.idle, 'a process still runs on this machine')
  }
}

function textFile(text: string): FileContent {
  const content = new FileContent(0)
  content.writeThrough(0, Buffer.from(text))
  return content
}
