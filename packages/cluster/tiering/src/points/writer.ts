import { assert, IoError, LIMITS, type ObjectEntry, type Steps, toChunks, type Uuid, type World } from '@millrace/base'
import { partitionIdKey } from '@millrace/metadata'
import { type Owner, ownerName } from '../ownership/owners.ts'
import { type Bucket, damageIn } from '../restore/bucket.ts'
import type { LogSummary, LogRange, PackedExtent, UnavailableLog } from './calls.ts'
import { dropExtents, hasBounds, keptExtents, logEnd, LOGS_PER_STEP, missingRanges, withExtent } from './chain.ts'
import { removeData } from './expiry.ts'
import {
  type Catalog,
  EMPTY_CATALOG,
  EMPTY_HEADER,
  encodePoint,
  type Extent,
  type PointHeader,
  type SavedLog,
  savedLog,
} from './format.ts'
import { dataKey, type ListedPoint, newDataName, newPointKey } from './keys.ts'
import { LastCopies, type IsErased } from './last-copies.ts'
import { isIncomplete, isIntact, listPoints, loadPoint } from './reader.ts'

/** A pack is sparse if less than this share of it is in use. */
const SPARSE_SHARE = 1 / 4
/** The maximum number of sparse packs to rewrite per restore point, which bounds the extra upload. */
const MAX_SPARSE_PACKS = 256

/** The log state and metadata captured for a restore point. */
export interface PointContent extends Pick<PointHeader, 'retention'> {
  readonly takenMs: number
  readonly notes: readonly LogSummary[]
  readonly unavailable: readonly UnavailableLog[]
  readonly imageParts: Iterable<Uint8Array>
}

/** The ranges to upload, in order. Ranges in the same list share packs. */
export interface UploadPlan {
  /**
   * The ranges with new records. Small logs come first, which reduces the chance that a log is deleted or moved while
   * it waits.
   */
  readonly fresh: readonly LogRange[]
  /**
   * The ranges of old records that are being uploaded again. They get their own packs, because extents of new records
   * are often short-lived. A pack with both kinds would soon be mostly garbage again.
   */
  readonly moved: readonly LogRange[]
}

interface AssembledPoint {
  readonly catalog: Catalog
  readonly header: Omit<PointHeader, 'base'>
  readonly logBytes: number
  readonly incomplete: readonly SavedLog[]
}

/**
 * Writes the restore points of one bucket owner. If an attempt is abandoned, the next one reuses its uploaded extents.
 */
export class PointWriter {
  readonly owner: Owner
  private readonly bucket: Bucket
  private readonly world: Pick<World, 'random' | 'log'>
  /** The sequence number of the next point, or 0 until the newest point has been read. */
  private sequence = 0
  private previous: ListedPoint | null = null
  private header = EMPTY_HEADER
  private base = EMPTY_CATALOG
  /** The total size of the points written since the current base. */
  private deltaBytes = 0
  /** Each log's uploaded extents, keyed by `partitionIdKey`. There may be holes between the extents. */
  private logs = new Map<string, SavedLog>()
  /** The summary from which each log's uploads were last planned, keyed by `partitionIdKey`. */
  private readonly planned = new Map<string, LogSummary>()
  private lastCopies: LastCopies
  /** The sequence number of the last full backup that was begun. */
  private fullSequence = 0
  private incompleteLogs: readonly SavedLog[] = []
  private sparsePacks: ReadonlySet<string> = new Set()
  /** The only packs that may be used while an erasure waits for a restore point, or else null. */
  private cleanPacks: Set<string> | null = null
  private readonly isErased: IsErased | undefined
  private logBytes = 0

  // oxlint-disable-next-line max-params -- the last one is optional.
  constructor(bucket: Bucket, world: Pick<World, 'random' | 'log'>, owner: Owner, isErased?: IsErased) {
    this.isErased = isErased
    this.bucket = bucket
    this.world = world
    this.owner = owner
    this.lastCopies = new LastCopies(bucket, owner, isErased)
  }

  /** The newest point, or null if there is none or it is known to be damaged. */
  get newest(): ListedPoint | null {
    return this.previous
  }

  /** The size of the extents of the last point that this writer wrote. */
  get bytes(): number {
    return this.logBytes
  }

  /** The logs of which the newest point lacks records. */
  get incomplete(): readonly SavedLog[] {
    return this.incompleteLogs
  }

  /** The packs that the next point takes over from a point before its predecessor. Expiry must spare them. */
  get revivedPacks(): ReadonlySet<string> {
    return this.lastCopies.revivedPacks
  }

  /**
   * Loads the newest point in the bucket, so that the next point builds on it. Does nothing if it is already loaded.
   */
  async open(): Promise<void> {
    if (this.sequence > 0) return
    const points = await this.list()
    this.previous = null
    this.logs = new Map()
    this.lastCopies = new LastCopies(this.bucket, this.owner, this.isErased)
    this.planned.clear()
    this.base = EMPTY_CATALOG
    this.header = EMPTY_HEADER
    for (const point of points.toReversed()) if (await this.load(point, points.at(-1))) break
    await this.verify()
    this.sequence = (points.at(-1)?.sequence ?? 0) + 1
  }

  /**
   * Checks the extents against a bucket listing. Extents in missing, truncated or sparse packs are uploaded again for
   * the next point. The newest point and its base are read, so that even an idle cluster replaces them if damaged.
   */
  async verify(): Promise<void> {
    const prefix = dataKey(this.owner, '')
    const sizes = await this.listSizes()
    const lost = new Set<string>()
    const isLost = ({ pack, at, bytes }: Extent): boolean => at + bytes > (sizes.get(pack) ?? 0)
    for (const steps of [dropExtents(this.logs, isLost), this.lastCopies.drop(isLost)])
      for (const { pack } of await this.bucket.runInTurns(steps)) lost.add(pack)
    for (const object of [this.baseObject, this.previous])
      if (object !== null && !(await isIntact(this.bucket, object))) lost.add(object.key)
    const used = await this.bucket.runInTurns(usedBytes(this.logs.values()))
    const sparse = [...used.keys()].filter((pack) => (used.get(pack) ?? 0) < SPARSE_SHARE * (sizes.get(pack) ?? 0))
    this.sparsePacks = new Set(sparse.slice(0, MAX_SPARSE_PACKS))
    if (lost.size === 0) return
    this.distrustNewest()
    this.world.log.warn(
      { prefix, count: lost.size, objects: [...lost].slice(0, 10) },
      'objects of restore points are missing or damaged; the next point uploads their records again; check the lifecycle rules of the bucket',
    )
  }

  /** Makes the next point independent of the newest point and its base, because they may be damaged. */
  distrustNewest(): void {
    this.previous = null
    this.header = { ...this.header, base: null }
    this.base = EMPTY_CATALOG
  }

  /**
   * Makes the next point upload the records of corrupt extents again. It is incomplete if a log cannot supply a corrupt
   * batch either. Resolves with whether the point would have used any of the extents.
   */
  async discard(corrupt: readonly Pick<Extent, 'pack' | 'at'>[]): Promise<boolean> {
    const places = new Set(corrupt.map(({ pack, at }) => `${pack} ${at}`))
    const isCorrupt = ({ pack, at }: Extent): boolean => places.has(`${pack} ${at}`)
    await this.lastCopies.salvage(isCorrupt)
    return (await this.bucket.runInTurns(dropExtents(this.logs, isCorrupt))).length > 0
  }

  /**
   * Takes over the extents of topics that return after a deletion or an exclusion, from the last point with them. If
   * that point predates the last full backup, they are reused only for records that the logs cannot supply.
   */
  async revive(topicIds: readonly Uuid[], fullSinceMs: number): Promise<void> {
    const { formerTopics } = this.header
    const returning = new Set(topicIds.filter((topicId) => Object.hasOwn(formerTopics, topicId)))
    if (returning.size === 0) return
    const sequences = new Set(Array.from(returning, (topicId) => formerTopics[topicId]))
    for (const point of (await this.list()).filter(({ sequence }) => sequences.has(sequence))) {
      const stored = await loadPoint(this.bucket, point).catch(damageIn)
      for (const [key, log] of typeof stored === 'string' ? [] : stored.catalog.logs) {
        if (!returning.has(log.topicId) || formerTopics[log.topicId] !== point.sequence || this.logs.has(key)) continue
        if (point.takenMs >= fullSinceMs) this.logs.set(key, log)
        this.lastCopies.recall(log, point.takenMs)
      }
    }
    await this.verify()
    const remaining = Object.entries(formerTopics).filter(([topicId]) => !returning.has(topicId))
    this.header = { ...this.header, formerTopics: Object.fromEntries(remaining) }
  }

  /** Makes the next point reuse only what was uploaded for it. Older packs may also hold records that were deleted. */
  *dropOlderExtents(): Steps {
    if (this.fullSequence !== this.sequence) this.lastCopies.forgetReplaced()
    this.fullSequence = this.sequence
    yield* dropExtents(this.logs, ({ pack }) => !pack.startsWith(`${this.sequence}-`))
  }

  /**
   * Marks the packs that may have records of these topics: all but those that other topics fill completely. The bytes
   * that no extent uses any more could be of any topic.
   */
  async avoidPacksOf(topicIds: ReadonlySet<Uuid>): Promise<void> {
    this.cleanPacks = null
    if (topicIds.size === 0) return
    const sizes = await this.listSizes()
    const others = this.logs.values().filter(({ topicId }) => !topicIds.has(topicId))
    const used = await this.bucket.runInTurns(usedBytes(others))
    this.cleanPacks = new Set(used.keys().filter((pack) => used.get(pack) === sizes.get(pack)))
  }

  /** Makes the next point upload the extents in the marked packs again. Resolves with whether there were any. */
  async dropAvoidedPacks(): Promise<boolean> {
    const dropped = dropExtents(this.logs, ({ pack }) => this.cleanPacks?.has(pack) === false)
    return (await this.bucket.runInTurns(dropped)).length > 0
  }

  /** Decides what a leader must upload, from its summaries of its logs. */
  *plan(notes: readonly LogSummary[]): Steps<UploadPlan> {
    const { sparsePacks } = this
    const [small, compacted, others, moved]: [LogRange[], LogRange[], LogRange[], LogRange[]] = [[], [], [], []]
    for (const chunk of toChunks(notes, LOGS_PER_STEP)) {
      for (const note of chunk) {
        const key = partitionIdKey(note)
        const before = this.logs.get(key)
        const last = this.planned.get(key)
        const source = last && logEnd(last, last.endOffset)
        const { saved, losses } = this.lastCopies.plan(note)
        const extents = keptExtents(before?.extents ?? [], note, { sparsePacks, source, saved, losses })
        this.planned.set(key, note)
        if (extents !== before?.extents || !hasBounds(before, note)) this.logs.set(key, savedLog(note, extents))
        const savedEnd = before?.extents.at(-1)?.endOffset ?? 0
        const fresh = note.localBytes <= LIMITS.packBytes ? small : note.isCompacted ? compacted : others
        for (const range of missingRanges(extents, note, losses.unreadable))
          (range.below <= savedEnd ? moved : fresh).push(range)
      }
      yield
    }
    return { fresh: [...small, ...compacted, ...others], moved }
  }

  newPack(): { readonly pack: string; readonly key: string } {
    const pack = newDataName('pack', this.sequence, this.world.random)
    this.cleanPacks?.add(pack)
    return { pack, key: dataKey(this.owner, pack) }
  }

  /** Records the extents of a pack that has been uploaded for these ranges. */
  async add(ranges: readonly LogRange[], extents: readonly PackedExtent[]): Promise<void> {
    const stored = extents.map(({ hasGaps = false, ...extent }, at) => {
      const note = this.planned.get(partitionIdKey(ranges[at] as LogRange)) as LogSummary
      const { cleanedEnd = 0, compactedEnd = 0, purgedEnd } = note
      return { note, hasGaps, extent: { ...extent, origin: { cleanedEnd, compactedEnd, purgedEnd } } }
    })
    for (const { note, extent } of await this.lastCopies.admit(stored)) {
      const log = this.logs.get(partitionIdKey(note)) as SavedLog
      this.logs.set(partitionIdKey(note), savedLog(log, withExtent(log.extents, extent)))
    }
  }

  /** Records that the leader cannot read a planned range. */
  skip(range: LogRange): void {
    this.lastCopies.addUnreadable(this.planned.get(partitionIdKey(range)) as LogSummary, range)
  }

  /** Whether the upload has found a loss, so that the log must be planned again. */
  hasNewLosses(note: LogSummary): boolean {
    return this.lastCopies.hasNewLosses(note)
  }

  /** Returns the first range that the point would lack, although a repair has not given up on it. */
  awaitedRepair(note: LogSummary): LogRange | undefined {
    return missingRanges(this.logs.get(partitionIdKey(note))?.extents ?? [], note, note.damage ?? [])[0]
  }

  /** Writes the restore point. Call it after `add` has recorded all planned ranges. */
  async write(content: PointContent): Promise<ListedPoint> {
    const { bucket, owner, sequence } = this
    const { takenMs } = content
    const points = await this.list()
    if ((points.at(-1)?.sequence ?? 0) >= sequence) {
      this.sequence = 0
      throw new IoError('EAGAIN', bucket.url, 'another restore point was written meanwhile')
    }
    // Damage in a base would spoil each point that builds on it.
    if (this.baseObject !== null && !(await isIntact(bucket, this.baseObject))) this.distrustNewest()
    const { catalog, header, logBytes, incomplete } = await bucket.runInTurns(
      this.assemble(content, points[0]?.sequence ?? 0),
    )
    if (this.deltaBytes > (this.header.base?.bytes ?? LIMITS.unbasedPointBytes)) await this.writeBase(catalog)
    // Update `this.header` before the upload. An upload that reports an error may still have stored the point, so the
    // next point must carry over its topics and revivals.
    this.header = { ...header, base: this.header.base }
    this.lastCopies.adopt(catalog.logs, takenMs)
    const key = newPointKey({ owner, sequence, takenMs }, this.world.random)
    const bytes = await this.upload(key, encodePoint(this.header, catalog, this.base))
    this.deltaBytes = bytes + (this.header.base === null ? 0 : this.deltaBytes)
    this.logBytes = logBytes
    this.incompleteLogs = incomplete
    this.lastCopies.revivedPacks.clear()
    this.sequence++
    return (this.previous = { key, bytes, owner, sequence, takenMs })
  }

  /**
   * Frees space in a full store by removing the packs of abandoned restore points. Packs that the next point can reuse
   * are kept.
   */
  async removeAbandoned(isCovered: (topicId: Uuid) => boolean): Promise<void> {
    for (const [key, { topicId }] of this.logs) if (!isCovered(topicId)) this.logs.delete(key)
    const used = await this.bucket.runInTurns(usedBytes(this.logs.values()))
    const newest = (await this.list()).at(-1)?.sequence ?? 0
    const isAbandoned = (name: string): boolean =>
      Number.parseInt(name, 10) > newest && !used.has(name) && name !== this.header.base?.name
    // These extents belong to a point whose upload has failed.
    await this.bucket.runInTurns(this.lastCopies.drop(({ pack }) => isAbandoned(pack)))
    await removeData(this.bucket, dataKey(this.owner, ''), ({ name }) => isAbandoned(name))
  }

  private async listSizes(): Promise<ReadonlyMap<string, number>> {
    const prefix = dataKey(this.owner, '')
    const sizes = new Map<string, number>()
    for (const objects of toChunks((await this.bucket.list({ prefix })).objects, 10 * LOGS_PER_STEP)) {
      for (const { key, bytes } of objects) sizes.set(key.slice(prefix.length), bytes)
      await this.bucket.sleep(0)
    }
    return sizes
  }

  private get baseObject(): ObjectEntry | null {
    const { base } = this.header
    return base && { key: dataKey(this.owner, base.name), bytes: base.bytes }
  }

  private async list(): Promise<readonly ListedPoint[]> {
    return (await listPoints(this.bucket)).filter(({ owner }) => ownerName(owner) === ownerName(this.owner))
  }

  /**
   * Loads a restore point, or returns false if it is damaged. If `point` is not the newest, its extents are reused only
   * for records that the logs cannot supply.
   */
  private async load(point: ListedPoint, newest: ListedPoint | undefined): Promise<boolean> {
    try {
      const { header, base, catalog } = await loadPoint(this.bucket, point)
      this.header = { ...header, base: point === newest ? header.base : null }
      this.incompleteLogs = [...catalog.logs.values()].filter(isIncomplete)
      if (point !== newest) {
        for (const log of catalog.logs.values()) this.lastCopies.recall(log, point.takenMs)
        return true
      }
      this.previous = point
      this.base = base
      this.deltaBytes = point.bytes
      this.logs = new Map(catalog.logs)
      this.lastCopies.adopt(catalog.logs, point.takenMs)
      return true
    } catch (error) {
      const problem = damageIn(error)
      this.world.log.warn(
        { key: point.key, problem },
        'a restore point is damaged; the next one uploads all records again',
      )
      return false
    }
  }

  private async writeBase(catalog: Catalog): Promise<void> {
    const name = newDataName('base', this.sequence, this.world.random)
    const bytes = await this.upload(dataKey(this.owner, name), encodePoint(EMPTY_HEADER, catalog, EMPTY_CATALOG))
    this.header = { ...this.header, base: { name, bytes } }
    this.base = catalog
    this.deltaBytes = 0
  }

  private async upload(key: string, frames: Generator<Uint8Array, void>): Promise<number> {
    let bytes = 0
    function* counted(): Generator<Uint8Array, void> {
      for (const frame of frames) {
        bytes += frame.length
        yield frame
      }
    }
    await this.bucket.upload(key, counted())
    return bytes
  }

  /** Builds a restore point's catalog and header, and stops tracking logs that are not in `content`. */
  private *assemble(content: PointContent, oldestSequence: number): Steps<AssembledPoint> {
    const { sequence, header } = this
    const stillKept = (topics: Readonly<Record<Uuid, number>>): Record<Uuid, number> =>
      Object.fromEntries(Object.entries(topics).filter(([, last]) => last >= oldestSequence))
    const [tieredTopics, formerTopics] = [stillKept(header.tieredTopics), stillKept(header.formerTopics)]
    const logs = new Map<string, SavedLog>()
    const incomplete: SavedLog[] = []
    let logBytes = 0
    for (const entry of [...content.notes, ...content.unavailable]) {
      const log = this.logOf(entry)
      // Record a tiered topic even if it has no remote segments yet. This keeps its key prefix from being purged after
      // the topic is deleted, which matters because an undelete reuses the prefix.
      if (log.head !== null || entry.isTiered === true) tieredTopics[log.topicId] = sequence
      if (isIncomplete(log)) incomplete.push(log)
      logBytes += log.bytes
      if (logs.set(partitionIdKey(log), log).size % LOGS_PER_STEP === 0) yield
    }
    for (const topicId of this.lastCopies.topicsMissingFrom(logs)) formerTopics[topicId] = sequence - 1
    this.logs = new Map(logs)
    this.planned.clear()
    const imageParts: Uint8Array[] = []
    for (const part of content.imageParts) {
      imageParts.push(part)
      yield
    }
    const revivals = header.revivals.filter((other) => other >= oldestSequence && other < sequence)
    if (this.revivedPacks.size > 0) revivals.push(sequence)
    const fields = { retention: content.retention, tieredTopics, formerTopics, revivals }
    return { catalog: { imageParts, logs }, header: fields, logBytes, incomplete }
  }

  private logOf(entry: LogSummary | UnavailableLog): SavedLog {
    if ('deletedEnd' in entry) return this.lastCopies.fallback(entry)
    const log = this.logs.get(partitionIdKey(entry)) as SavedLog
    const missing = missingRanges(log.extents, entry, this.lastCopies.lossesOf(entry).unreadable)
    assert(missing.length === 0, 'a restore point lacks records of its cut')
    return log
  }
}

/** Returns how many bytes of each pack these logs use. */
function* usedBytes(logs: Iterable<SavedLog>): Steps<ReadonlyMap<string, number>> {
  const used = new Map<string, number>()
  for (const chunk of toChunks(logs, LOGS_PER_STEP)) {
    for (const { extents } of chunk)
      for (const { pack, bytes } of extents) used.set(pack, (used.get(pack) ?? 0) + bytes)
    yield
  }
  return used
}
