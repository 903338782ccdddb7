import type { Random } from '@millrace/base'
import type { SimStorage, Corruption } from '../interfaces.ts'
import type { DurableRaft } from '../disk/durable-raft.ts'
import { FileContent } from '../disk/file-content.ts'
import type { Machine } from '../disk/machine.ts'
import type { EntryLocation } from '../disk/file-tree.ts'

export type DamageKind = Parameters<SimStorage['damage']>[0]

interface StoreAt {
  readonly at: EntryLocation
  readonly raft: DurableRaft
}

interface FileAt {
  readonly path: string
  readonly at: EntryLocation
  readonly content: FileContent
}

/** One in this many corruptions hits the Raft store. */
const RAFT_SHARE = 5
/** One in this many file corruptions targets a log segment. A uniform choice would mostly hit the many small files. */
const SEGMENT_SHARE = 2
/**
 * Half of the bit flips land within this distance of a file's end. Damage there is more likely to be noticed, because
 * nodes read the end of a file at every start, but rarely read the rest.
 */
const END_BYTES = 2_048
/** The maximum size of a torn write. */
const TORN_BYTES = 32_768
/** The base offset, length, leader epoch and magic byte of a batch. */
const UNCHECKED_HEADER_BYTES = 17

/** Damages the durable data of a machine, and tracks which damage remains. */
export class Damager {
  private readonly machine: Machine
  private readonly random: Random
  /** One function per injected corruption, which returns whether that corruption is still present. */
  private damages: (() => boolean)[] = []

  constructor(machine: Machine, random: Random) {
    this.machine = machine
    this.random = random
  }

  get intact(): boolean {
    this.damages = this.damages.filter((open) => open())
    return this.damages.length === 0
  }

  damage(kind: DamageKind): string | null {
    const stores = this.machine.names.raftStores().filter(({ raft }) => raft.written)
    const store = stores.length === 0 ? undefined : stores[this.random.below(stores.length)]
    if (kind === 'lost-vote') return store === undefined ? null : this.loseVote(store)
    const files = this.machine.names.allFiles().filter(({ content }) => content.durableBytes > 0 && !content.isForeign)
    if (store !== undefined && (files.length === 0 || this.random.below(RAFT_SHARE) === 0))
      return this.damageStore(store, kind)
    const file = this.pick(files)
    if (file === undefined) return null
    if (kind === 'lost-file') return this.lose(file)
    return kind === 'bit-rot'
      ? this.flipBit(file)
      : this.misdirect(file, files[this.random.below(files.length)] as FileAt)
  }

  /** Corrupts the file at `path`. Returns false if it does not exist. */
  corruptFile(path: string, how: Corruption): boolean {
    const { names } = this.machine
    const content = names.find(path)
    if (!(content instanceof FileContent)) return false
    const { size } = content
    const ways: Record<Corruption, () => unknown> = {
      unreadable: () => (content.isUnreadable = true),
      shortened: () => this.resize(content, this.random.below(2) * this.random.below(1 + Math.floor(size / 2))),
      garbled: () => content.writeThrough(0, Uint8Array.of(0xff)),
      flipped: () => this.flipWithin(content, size),
      'flipped-header': () => this.flipWithin(content, Math.min(size, UNCHECKED_HEADER_BYTES)),
      lost: () => this.lose(names.allFiles().find((file) => file.content === content) as FileAt),
      torn: () => this.resize(content, size + 1 + this.random.below(TORN_BYTES)),
    }
    ways[how]()
    this.damages.push(() => names.find(path) === content)
    return true
  }

  private flipWithin(content: FileContent, bytes: number): void {
    if (bytes === 0) return
    const at = this.random.below(bytes)
    const byte = new Uint8Array(1)
    content.read(at, byte)
    content.writeThrough(at, Uint8Array.of((byte[0] as number) ^ (1 << this.random.below(8))))
  }

  private resize(content: FileContent, size: number): void {
    this.machine.usedBytes += size - content.size
    content.resize(size)
    content.completeSync(content.capture())
  }

  private pick(files: readonly FileAt[]): FileAt | undefined {
    const segments = files.filter(({ path }) => path.endsWith('.log'))
    const among = segments.length > 0 && this.random.below(SEGMENT_SHARE) === 0 ? segments : files
    return among.length === 0 ? undefined : among[this.random.below(among.length)]
  }

  private flipBit({ path, content }: FileAt): string {
    const { durableBytes } = content
    const end = this.random.below(2) === 0 ? Math.max(0, durableBytes - END_BYTES) : 0
    const at = end + this.random.below(durableBytes - end)
    const bit = this.random.below(8)
    this.corrupt({ path, content }, { at, bytes: 1 }, (bytes) => {
      bytes[0] = (bytes[0] as number) ^ (1 << bit)
    })
    return `bit rot in ${path} at byte ${at}`
  }

  /** Simulates a misdirected write: moves a sector to `to`, and leaves zeros at `from`. */
  private misdirect(from: FileAt, to: FileAt): string {
    const { sectorBytes } = this.machine
    const source = sectorBytes * this.random.below(Math.ceil(from.content.durableBytes / sectorBytes))
    const target = sectorBytes * this.random.below(Math.ceil(to.content.durableBytes / sectorBytes))
    const sector = new Uint8Array(sectorBytes)
    from.content.readDurable(source, sector)
    this.corrupt(from, { at: source, bytes: sectorBytes }, (bytes) => bytes.fill(0))
    this.corrupt(to, { at: target, bytes: sectorBytes }, (bytes) => bytes.set(sector))
    return `the sector of ${from.path} at byte ${source} was written to ${to.path} at byte ${target}`
  }

  private lose({ path, at, content }: FileAt): string {
    const { names } = this.machine
    names.drop(at)
    this.machine.freeUnlinked([content])
    const directory = path.slice(0, path.lastIndexOf('/'))
    this.damages.push(() => names.find(directory) === at.directory && !at.directory.entries.has(at.name))
    return `${path} is lost`
  }

  private corrupt(
    { path, content }: { path: string; content: FileContent },
    where: { at: number; bytes: number },
    change: (bytes: Uint8Array) => void,
  ): void {
    content.corrupt(where, change, this.random.below(2) === 0)
    this.damages.push(() => this.machine.names.find(path) === content && content.isCorrupt(where.at))
  }

  private damageStore({ at, raft: store }: StoreAt, kind: DamageKind): string {
    const { firstIndex, lastIndex } = store
    if (kind === 'lost-file' && this.random.below(3) === 0) return this.loseStore(at, store)
    this.damages.push(() => store.broken && !this.hasOther(store))
    if (kind === 'bit-rot' && lastIndex >= firstIndex) {
      const index = firstIndex + this.random.below(lastIndex - firstIndex + 1)
      store.corruptEntry(index)
      return `bit rot in entry ${index} of ${store.path}`
    }
    // A misdirected write of quorum-state leaves the previous vote on disk.
    const vote = kind === 'misdirected-write' && this.random.below(2) === 0 ? 'old' : 'kept'
    const reason =
      kind === 'lost-file' ? 'LevelDB cannot read the log: no MANIFEST' : 'the log is not as quorum-state says'
    store.corruptLog(reason, vote)
    return `${store.path}: ${reason}, its vote is ${vote}`
  }

  private loseStore(at: EntryLocation, store: DurableRaft): string {
    this.machine.names.drop(at)
    this.damages.push(() => !this.hasOther(store))
    return `${store.path} is lost with all that is in it`
  }

  /** Whether the node has replaced the damaged store with an intact Raft store. */
  private hasOther(store: DurableRaft): boolean {
    return this.machine.names.raftStores().some(({ raft }) => raft !== store && raft.written && !raft.broken)
  }

  private loseVote({ raft: store }: StoreAt): string {
    const vote = this.random.below(2) === 0 ? 'old' : 'lost'
    this.damages.push(() => store.broken && !this.hasOther(store))
    store.corruptLog('the log and quorum-state are corrupt', vote)
    return `${store.path}: the log is corrupt and the vote ${vote}`
  }
}
