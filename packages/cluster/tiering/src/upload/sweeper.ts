import { assert, IoError, type ObjectPage } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import { objectKey, type ObjectOrigin, parseObjectName, partitionPrefix, TOPICS_PREFIX } from '../format/keys.ts'
import { committedManifest, committedPage, isLost } from './committed-manifest.ts'
import type { PrefixCount, Inventory } from './inventory.ts'
import type { LeaderPartition } from './leader-partition.ts'
import { perform, type Job, type Task } from './task.ts'

/** The limit on queued garbage objects. Any excess is forgotten, and found again by a sweep. */
const MAX_QUEUED = 512
/** A task ends after this many removals, so that other partitions get their turn. */
const REMOVALS_PER_TASK = 64
/**
 * A new leader runs its first sweep at a random time within this period. If it waited a full sweep interval, a broker
 * that restarts often might never sweep.
 */
const FIRST_SWEEP_US = 900_000_000
/** Unfinished uploads are aborted only after this long, to allow for clock skew with the bucket. */
const UNFINISHED_US = 3_600_000_000

/** An object that no tier head will refer to again. */
export interface Garbage {
  readonly name: string
  /** Whether the object is a manifest page whose segments are garbage too. */
  readonly withSegments?: boolean
}

/** The metrics of sweeps. */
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
 * Removes a partition's unused objects from the bucket. Garbage that this leader knows about is removed at once, and
 * periodic listings (sweeps) find the rest. Both run in one job, so a manifest is never removed while a sweep is using
 * it. An idle partition is swept only if its object count in the `Inventory` disagrees with its tier head.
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
  /**
   * Obsolete objects that a restore point still needs, oldest first. `version` is the first tier head version that no
   * longer refers to the object.
   */
  private readonly retained: (Garbage & { readonly version: number })[] = []
  /**
   * Schedules a sweep for obsolete objects that restore points still need but `retained` does not list. The sweep runs
   * once no restore point needs a tier head older than this version. Null if there are no such objects.
   */
  private sweepAtVersion: number | null = null
  private sweepAtUs: number
  private requests = 0
  private writingSinceUs: number | null = null
  /**
   * When the last write to the bucket ended. Any write can leave an unfinished upload behind. Null before the first
   * write, and once a sweep has aborted all such uploads.
   */
  private writtenUs: number | null = null
  /** The manifest's page count at the last sweep. It is kept here because a head records only the segment count. */
  private pages = 0

  constructor(led: LeaderPartition, { sweepIntervalUs: intervalUs, inventory, counters }: SweeperDeps) {
    this.led = led
    this.intervalUs = intervalUs
    this.counters = counters
    this.inventory = inventory
    this.sweepAtUs = led.nowUs() + (led.random.uint32() / 2 ** 32) * Math.min(intervalUs, FIRST_SWEEP_US)
    // Sweep at once if tiered storage was disabled. The regular sweep later catches writes that were still in flight.
    if (led.mode === 'off') this.request()
  }

  /** Asks for an additional sweep. */
  request(): void {
    this.requests++
  }

  /**
   * Registers the objects that tier head `version` has made obsolete. They are removed once no restore point needs
   * them.
   */
  replaced(version: number, garbage: readonly Garbage[]): void {
    if (version <= this.keptVersion) this.discard(garbage)
    else if (this.retained.length + garbage.length > MAX_QUEUED) this.sweepAtVersion ??= version
    else this.retained.push(...garbage.map((object) => ({ ...object, version })))
  }

  /** Queues objects for removal, in the given order. */
  discard(garbage: readonly Garbage[]): void {
    if (this.queue.length + garbage.length > MAX_QUEUED) this.request()
    else this.queue.push(...garbage)
  }

  /** Runs a task that writes these objects. If it fails, they are removed in reverse order. */
  *writing<T>(names: readonly string[], task: Task<T>): Task<T> {
    assert(this.writingSinceUs === null, 'a partition has one upload at a time, so that a sweep can spare it')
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

  /** The lowest tier head version that a restore point refers to. */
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

  /**
   * Checks whether a sweep can start, and returns the partition's object count for it. Returns null if no sweep is due,
   * or if the inventory has yet to count the objects.
   */
  private dueSweep(): PrefixCount | null {
    const { led } = this
    const nowUs = led.nowUs()
    if (this.requests === 0 && nowUs < this.sweepAtUs) return null
    // A partition that never had records has no objects, so it needs no listing.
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

  /**
   * Returns a predicate that tells whether restore points still need an object. An object is needed if one of the
   * oldest retained tier heads refers to it, or if it was written for a later head. The later heads do not have to be
   * read, because an object's name includes its head version.
   */
  private *keptByPoints(head: TierHead): Task<(name: string) => boolean> {
    let { keptVersion } = this
    const used: ReadonlySet<string | null>[] = []
    try {
      for (const kept of this.led.keptHeads?.() ?? [])
        if (kept.version < head.version) used.push(yield* this.usedNames(kept))
    } catch (error) {
      if (!isLost(error)) throw error
      // A retained head cannot be read: its manifest or a page is damaged, or an earlier leader has removed it as
      // expired. Keep all objects, because there is no way to tell which ones the restore points need.
      keptVersion = 0
    }
    return (name) => {
      const version = parseObjectName(name)?.version ?? 0
      return (version > keptVersion && version <= head.version) || used.some((names) => names.has(name))
    }
  }
}

/**
 * Aborts unfinished uploads. This needs an extra bucket permission. An access error is returned instead of thrown, so
 * that the caller can report it without retrying the whole sweep.
 */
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
 * Whether an object was written for a tier head version or leader epoch that has passed. Only then can an unreferenced
 * object be removed, because it can never be committed. Returns false for objects of other programs.
 *
 * Removing every unreferenced object would lose data:
 * 1. The leader of epoch 4 begins a sweep with head version 7, and its process is paused.
 * 2. The leader of epoch 5 uploads a segment for version 8, commits it, and deletes its local copy.
 * 3. The former leader resumes, finds that version 7 does not refer to the segment, and removes the only copy.
 */
function isPast(name: string, current: ObjectOrigin): boolean {
  const origin = parseObjectName(name)
  return origin !== null && (origin.version <= current.version || origin.leaderEpoch < current.leaderEpoch)
}

/**
 * Removes the garbage under a prefix, and returns the number of removed objects. Manifests must be removed before the
 * objects that they list. Listings are unordered, so this takes two passes.
 */
export function* removeListed(
  prefix: string,
  isGarbage: (name: string) => boolean,
  counters: SweepCounters,
): Task<number> {
  assert(prefix.length > TOPICS_PREFIX.length, 'a removal never covers all topics')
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
