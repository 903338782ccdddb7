import { IoError, type ObjectPage } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import { objectKey, type ObjectOrigin, parseObjectName, partitionPrefix } from '../format/keys.ts'
import { committedManifest, committedPage, isLost } from './committed-manifest.ts'
import type { PrefixCount, Inventory } from './inventory.ts'
import type { LeaderPartition } from './leader-partition.ts'
import { perform, type Job, type Task } from './task.ts'

/** More garbage than this is forgotten, and a sweep finds it again. */
const MAX_QUEUED = 512
/** A task ends after this many removals, so that other partitions get their turn. */
const REMOVALS_PER_TASK = 64
/** A new leader sweeps at a random time within this period, so sweeps happen however often brokers restart. */
const FIRST_SWEEP_US = 900_000_000
/** Unfinished uploads are kept this long, because the clock of the bucket may differ. */
const UNFINISHED_US = 3_600_000_000

/** An object that no head will refer to again. */
export interface Garbage {
  readonly name: string
  /** It is a page, and its segments are garbage, too. */
  readonly withSegments?: boolean
}

/** What sweeps count. */
export interface SweepCounters {
  sweeps: number
  sweptObjects: number
}

export interface SweeperDeps {
  readonly sweepIntervalUs: number
  readonly inventory: Inventory
  readonly counters: SweepCounters
}

/**
 * Removes a partition's garbage: at once what this leader knows of, and at intervals what a listing shows. Both are one job, so the
 * manifest that a sweep compares with is not removed under it. An idle partition is listed only if the inventory disagrees with its head.
 */
export class Sweeper implements Job {
  readonly action = 'remove unused objects from the remote tier'
  /** When the last complete sweep began. */
  sweptUs = -1
  private readonly led: LeaderPartition
  private readonly intervalUs: number
  private readonly counters: SweepCounters
  private readonly inventory: Inventory
  private queue: Garbage[] = []
  /** What the head of `version` has replaced, and a restore point still refers to. Oldest first. */
  private readonly retained: (Garbage & { readonly version: number })[] = []
  /** Other objects were spared, and a sweep follows when no restore point has a head below this version. */
  private sweepAtVersion: number | null = null
  private sweepAtUs: number
  private requests = 0
  private writingSinceUs: number | null = null
  /** When the last write ended. Null once a sweep was late enough to abort what it has left unfinished. */
  private writtenUs: number | null = null
  /** The pages of the manifest at the last sweep. A head counts only its segments. */
  private pages = 0

  constructor(led: LeaderPartition, { sweepIntervalUs: intervalUs, inventory, counters }: SweeperDeps) {
    this.led = led
    this.intervalUs = intervalUs
    this.counters = counters
    this.inventory = inventory
    this.sweepAtUs = led.nowUs() + (led.random.uint32() / 2 ** 32) * Math.min(intervalUs, FIRST_SWEEP_US)
    // The regular sweep follows, and finds the writes that were still on their way.
    if (led.mode === 'off') this.request()
  }

  /** Asks for an additional sweep. */
  request(): void {
    this.requests++
  }

  /** The head of this version no longer refers to these objects. */
  replaced(version: number, garbage: readonly Garbage[]): void {
    if (version <= this.keptVersion) this.discard(garbage)
    else if (this.retained.length + garbage.length > MAX_QUEUED) this.sweepAtVersion ??= version
    else this.retained.push(...garbage.map((object) => ({ ...object, version })))
  }

  /** The objects are removed in this order. */
  discard(garbage: readonly Garbage[]): void {
    if (this.queue.length + garbage.length > MAX_QUEUED) this.request()
    else this.queue.push(...garbage)
  }

  /** Runs a task that writes these objects. If it fails, they are discarded, the last one first. */
  *writing<T>(names: readonly string[], task: Task<T>): Task<T> {
    this.writingSinceUs = this.led.nowUs()
    try {
      return yield* task
    } catch (error) {
      this.discard(names.toReversed().map((name) => ({ name })))
      throw error
    } finally {
      this.writingSinceUs = null
      this.writtenUs = this.led.nowUs()
    }
  }

  due(): 'cleanup' | null {
    if (this.retained.length > 0 || this.sweepAtVersion !== null) this.releaseRetained()
    return this.queue.length > 0 || this.dueSweep() !== null ? 'cleanup' : null
  }

  *run(): Task {
    for (let count = 0; count < REMOVALS_PER_TASK && this.queue.length > 0; count++) yield* this.removeFirst()
    const count = this.dueSweep()
    if (count !== null) yield* this.sweep(count)
  }

  /** The lowest version that a restore point refers to. */
  private get keptVersion(): number {
    return Math.min(...(this.led.keptHeads?.() ?? []).map(({ version }) => version))
  }

  private releaseRetained(): void {
    const { retained, keptVersion } = this
    this.discard(retained.splice(0, retained.findLastIndex(({ version }) => version <= keptVersion) + 1))
    if (this.sweepAtVersion === null || this.sweepAtVersion > keptVersion) return
    this.sweepAtVersion = null
    this.request()
  }

  /** What is known of the prefix, if a sweep is due and need not wait for the inventory. */
  private dueSweep(): PrefixCount | null {
    const { led } = this
    const nowUs = led.nowUs()
    if (this.requests === 0 && nowUs < this.sweepAtUs) return null
    // No leader has uploaded from a partition without records.
    if (led.head().version === 0 && led.stableEnd() === 0) return { objects: 0, listedUs: nowUs }
    if (this.requests > 0 || this.writtenUs !== null) return { objects: null, listedUs: nowUs }
    return this.inventory.request(led.id, this.sweepAtUs - this.intervalUs / 2)
  }

  private *removeFirst(): Task {
    const { name, withSegments = false } = this.queue[0] as Garbage
    if (withSegments) {
      this.queue.splice(0, 1, { name }, ...(yield* this.readSegments(name)))
      return
    }
    yield* perform({ kind: 'remove', key: objectKey(this.led.id, name) })
    this.queue.shift()
  }

  private *readSegments(name: string): Task<readonly Garbage[]> {
    try {
      return yield* perform({ kind: 'readPage', partition: this.led.id, name })
    } catch (error) {
      if (!isLost(error)) throw error
      this.request()
      return []
    }
  }

  private *sweep({ objects, listedUs }: PrefixCount): Task {
    const { led, requests } = this
    const beganUs = led.nowUs()
    const { manifest, segments } = led.head()
    const isClean = objects === (manifest === null ? 0 : 1 + this.pages + segments)
    const denial = isClean ? null : yield* this.sweepPrefix()
    this.requests -= requests
    this.sweptUs = isClean ? listedUs : beganUs
    if (beganUs >= this.sweepAtUs) this.sweepAtUs = led.nowUs() + this.intervalUs
    this.counters.sweeps++
    if (denial !== null) throw denial
  }

  private *sweepPrefix(): Task<IoError | null> {
    const { id: partition, leaderEpoch } = this.led
    const head = this.led.head()
    const used = yield* this.usedNames(head)
    const isKept = yield* this.keptByPoints(head)
    const prefix = partitionPrefix(partition)
    const isGarbage = (name: string): boolean => !used.has(name) && isPast(name, { leaderEpoch, version: head.version })
    const known = new Set(this.retained.map(({ name }) => name))
    const spare = (name: string): boolean => {
      if (!isKept(name)) return false
      if (!known.has(name)) this.sweepAtVersion ??= head.version
      return true
    }
    yield* removeListed(prefix, (name) => isGarbage(name) && !spare(name), this.counters)
    const nowUs = this.led.nowUs()
    const ageUs = nowUs - (this.writingSinceUs ?? nowUs) + Math.min(this.intervalUs, UNFINISHED_US)
    const denial = yield* abortUploads(prefix, Math.ceil(ageUs / 1000))
    this.pages = [...used].filter((name) => name?.startsWith('pages/') === true).length
    if (denial === null && (this.writtenUs ?? nowUs) < nowUs - ageUs) this.writtenUs = null
    return denial
  }

  private *usedNames(head: TierHead): Task<ReadonlySet<string | null>> {
    const partition = this.led.id
    const { pages, segments } = yield* committedManifest(partition, head)
    const used = new Set([head.manifest, ...[...pages, ...segments].map(({ name }) => name)])
    for (const page of pages) for (const { name } of yield* committedPage(partition, page)) used.add(name)
    return used
  }

  /** A head has only what its predecessor has, and objects of its own version. So the oldest kept heads tell what all later ones may need. */
  private *keptByPoints(head: TierHead): Task<(name: string) => boolean> {
    let { keptVersion } = this
    const used: ReadonlySet<string | null>[] = []
    try {
      for (const kept of this.led.keptHeads?.() ?? [])
        if (kept.version < head.version) used.push(yield* this.usedNames(kept))
    } catch (error) {
      if (!isLost(error)) throw error
      // An earlier leader knew that this point has expired, or it is damaged. Later points may need any object.
      keptVersion = 0
    }
    return (name) => {
      const version = parseObjectName(name)?.version ?? 0
      return (version > keptVersion && version <= head.version) || used.some((names) => names.has(name))
    }
  }
}

/** This needs permissions of its own. A denial is returned, so that the caller reports it without repeating its listing at once. */
export function* abortUploads(prefix: string, ageMs: number): Task<IoError | null> {
  try {
    yield* perform({ kind: 'abortUploads', prefix, ageMs })
    return null
  } catch (error) {
    if (error instanceof IoError && error.code === 'EACCES') return error
    throw error
  }
}

/**
 * Whether the head for which an object was written can no longer be committed. Objects of other programs are kept.
 *
 * It is not enough that the sweeper's head does not refer to the object:
 * 1. The leader of epoch 4 begins a sweep with head version 7, and its process is paused.
 * 2. The leader of epoch 5 uploads a segment for version 8, commits it, and deletes its local copy.
 * 3. The former leader resumes and lists the segment, which version 7 lacks. It would remove the only copy of these records.
 */
function isPast(name: string, current: ObjectOrigin): boolean {
  const origin = parseObjectName(name)
  return origin !== null && (origin.version <= current.version || origin.leaderEpoch < current.leaderEpoch)
}

/** Returns how many objects it has removed. Listings have no order, so manifests go in a first pass: none may outlast what it refers to. */
export function* removeListed(
  prefix: string,
  isGarbage: (name: string) => boolean,
  counters: SweepCounters,
): Task<number> {
  let others = 0
  const isGarbageManifest = (name: string): boolean => {
    if (!isGarbage(name)) return false
    if (name.includes('manifests/')) return true
    others++
    return false
  }
  const manifests = yield* removeMatching(prefix, isGarbageManifest, counters)
  return others === 0 ? manifests : manifests + (yield* removeMatching(prefix, isGarbage, counters))
}

function* removeMatching(prefix: string, isGarbage: (name: string) => boolean, counters: SweepCounters): Task<number> {
  let removed = 0
  let cursor: string | null = null
  do {
    const page: ObjectPage = yield* perform({ kind: 'list', query: { prefix, cursor } })
    for (const { key } of page.objects) {
      if (!isGarbage(key.slice(prefix.length))) continue
      yield* perform({ kind: 'remove', key })
      counters.sweptObjects++
      removed++
    }
    cursor = page.cursor
  } while (cursor !== null)
  return removed
}
