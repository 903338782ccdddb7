// The files of a topic that have records but are not segments of a log. Those that wait for their removal must be gone.
// Those that were set aside for an operator are rewritten, because they may have the last copy of other records.
import { type DirEntry, fromCallback, IoError } from '@millrace/base'
import { BatchCheck, MAX_INFLATED_BYTES } from '@millrace/records'
import { type BatchRun, findRuns } from '../directory/segment-salvage.ts'
import { DELETED_SUFFIX, FUTURE_REPLICAS, isDeletedDir, isKnownEntry, STRAY } from '../disk/file-names.ts'
import type { Throttler } from '../disk/throttler.ts'
import type { LogDeps } from '../log/log-deps.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { visitBatches } from '../segment/record-reader.ts'
import { findOwner, partitionIn, readTopicId } from './directory-owner.ts'
import { type ErasedFile, ErasingVisitor } from './erasing-visitor.ts'
import { writeSyncedFile } from './synced-file.ts'
import type { ErasedTopic } from './types.ts'

const RECORD_FILE = /^\d{20}(\.\d+)?\.(log|journal)\b/
const SET_ASIDE = /\.(damaged|journal)\b/
const OFFSET_DIGITS = 20
const POLL_US = 100_000
const MAX_POLLS = 100

export interface LeftoverDeps extends LogDeps {
  readonly path: string
  readonly dirs: { logs(): Iterable<SegmentedLog> }
}

/** One search of a log directory. Its methods reject with an `IoError` that says what the erasure waits for. */
export class Leftovers {
  readonly #deps: LeftoverDeps
  readonly #topic: ErasedTopic
  readonly #throttler: Throttler

  constructor(deps: LeftoverDeps, topic: ErasedTopic, throttler: Throttler) {
    this.#deps = deps
    this.#topic = topic
    this.#throttler = throttler
  }

  /** Searches in the order in which directories are copied and renamed, so that none can escape. */
  async erase(isErased: (log: SegmentedLog) => boolean): Promise<void> {
    const { path, dirs, world } = this.#deps
    const { id } = this.#topic
    for (const name of await this.#directories(`${path}/${FUTURE_REPLICAS}`)) {
      const dir = `${path}/${FUTURE_REPLICAS}/${name}`
      if ((await this.#recordFiles(dir)).length > 0 && ((await readTopicId(world.disk, dir)) ?? id) === id)
        throw new IoError('EAGAIN', dir, 'a replica is moving to this disk')
    }
    const logs = [...dirs.logs()]
    const erased = logs.filter((log) => log.topicId === id && isErased(log))
    for (const log of erased) await this.#eraseBeside(log)
    const isOther = ({ topic, topicId }: SegmentedLog): boolean =>
      topicId !== id && (topic !== this.#topic.name || this.#topic.exists(topicId))
    const skipped = new Set([...erased, ...logs.filter(isOther)].map(({ dir }) => dir))
    for (const name of await this.#directories(path))
      if (!isKnownEntry(name) && !skipped.has(`${path}/${name}`)) await this.#checkUnused(name)
    for (const name of await this.#directories(`${path}/${STRAY}`)) await this.#eraseStray(name)
  }

  async #checkUnused(name: string): Promise<void> {
    const dir = `${this.#deps.path}/${name}`
    if ((await findOwner(this.#deps.world.disk, dir, this.#topic)) === 'other') return
    if (isDeletedDir(name)) return this.#awaitRemoval(dir, () => this.#listIfExists(dir))
    if ((await this.#recordFiles(dir)).length > 0)
      throw new IoError(
        'EAGAIN',
        dir,
        'no erased log owns this directory; if that lasts, delete it or move it to stray/',
      )
  }

  async #eraseStray(name: string): Promise<void> {
    const dir = `${this.#deps.path}/${STRAY}/${name}`
    const owner = await findOwner(this.#deps.world.disk, dir, this.#topic)
    const files = owner === 'other' ? [] : await this.#recordFiles(dir)
    if (files.length === 0) return
    const { eraser, name: topic } = this.#topic
    // The offsets of another topic say nothing about which of its records precede the erasure.
    const source =
      owner === 'topic'
        ? { eraser, partition: partitionIn(name, topic) }
        : { eraser: eraser.withoutEnds(), partition: 0 }
    if (owner === 'unknown' || Number.isNaN(source.partition))
      throw new IoError(
        'EOTHER',
        dir,
        `this may be a partition of topic ${topic}; delete it, or name it ${topic}-PARTITION`,
      )
    for (const file of files) await this.#eraseFile(dir, file, source)
    await this.#sync(dir)
  }

  async #eraseBeside(log: SegmentedLog): Promise<void> {
    const { dir, partition } = log
    const isSetAside = ({ name }: DirEntry): boolean => SET_ASIDE.test(name) && !name.endsWith(DELETED_SUFFIX)
    const unused = async (): Promise<readonly DirEntry[]> => {
      const entries = await this.#list(dir)
      if (log.closed) throw new IoError('EAGAIN', dir, 'the log is closed')
      const used = new Set(log.segments.map(({ logPath }) => logPath))
      return entries.filter((entry) => isRecordFile(entry) && !used.has(`${dir}/${entry.name}`))
    }
    const found = await unused()
    for (const file of found.filter(isSetAside))
      await this.#eraseFile(dir, file, { eraser: this.#topic.eraser, partition })
    // A segment is renamed on its way out, so it is known by its offset. Those that leave later are clean.
    const offsets = new Set(found.map(({ name }) => name.slice(0, OFFSET_DIGITS)))
    const isLeaving = (entry: DirEntry): boolean =>
      offsets.has(entry.name.slice(0, OFFSET_DIGITS)) && !isSetAside(entry)
    if (found.length > 0) await this.#awaitRemoval(dir, async () => (await unused()).filter(isLeaving))
    await this.#sync(dir)
  }

  async #awaitRemoval(dir: string, list: () => Promise<readonly DirEntry[]>): Promise<void> {
    const { remover, world } = this.#deps
    for (let polls = 0; ; polls++) {
      remover.skipDelay((path) => path === dir || path.startsWith(`${dir}/`))
      const left = (await list()).find(isRecordFile)
      if (left === undefined) return
      if (polls === MAX_POLLS || this.#throttler.ended)
        throw new IoError(
          'EAGAIN',
          `${dir}/${left.name}`,
          'the file is not removed yet; if that lasts, restart the node',
        )
      await fromCallback<void>((done) => world.timers.after(POLL_US, () => done(null)))
    }
  }

  /** Rewrites a file that was set aside. Its damaged bytes go too, because they may be erased records. */
  async #eraseFile(dir: string, { name, size }: DirEntry, erased: Omit<ErasedFile, 'path'>): Promise<void> {
    const { disks, space } = this.#deps
    const disk = disks.compaction
    const path = `${dir}/${name}`
    const unbounded = { below: Infinity, expectedEnd: Infinity, epoch: -1, knownEpoch: Infinity, sawBatch: () => {} }
    const request = { path, size, baseOffset: Number(name.slice(0, OFFSET_DIGITS)), ...unbounded }
    const runs = await fromCallback<readonly BatchRun[]>((done) => findRuns(disk, request, done))
    const source = { ...erased, path }
    const isIntact = runs.reduce((bytes, { from, to }) => bytes + to - from, 0) === size
    if (isIntact && !(await this.#visit(source, runs))) return
    if (!space.hasSpaceFor(size)) throw new IoError('ENOSPC', path, 'the disk has no room for a copy of the file')
    try {
      await writeSyncedFile(disk, `${path}.tmp`, async (file) => {
        await this.#visit(source, runs, (batch) => file.appendBlocking([batch]))
      })
      // The indexes have positions of the old file. A log that lacks them rebuilds them.
      if (name.endsWith('.log')) for (const kind of ['index', 'timeindex']) await this.#remove(path.slice(0, -3) + kind)
      await fromCallback<void>((done) => disk.rename(`${path}.tmp`, path, done))
    } catch (error) {
      await this.#remove(`${path}.tmp`)
      throw error
    }
  }

  /** Resolves with whether the runs have erased records. */
  async #visit(file: ErasedFile, runs: readonly BatchRun[], write?: (batch: Uint8Array) => void): Promise<boolean> {
    const { world, disks } = this.#deps
    const visitor = new ErasingVisitor(file, write)
    const throttler = this.#throttler
    const common = { world, disk: disks.compaction, throttler, visitor, maxMessageBytes: MAX_INFLATED_BYTES }
    for (const { path, from, to: size, baseOffset, endOffset } of runs) {
      const request = { ...common, path, from, size, check: new BatchCheck(baseOffset, null), endOffset }
      await fromCallback<void>((done) => visitBatches({ ...request, alive: () => !throttler.ended }, done))
    }
    return visitor.hasErased
  }

  async #directories(parent: string): Promise<readonly string[]> {
    return (await this.#listIfExists(parent)).flatMap(({ name, kind }) => (kind === 'file' ? [] : name))
  }

  async #recordFiles(dir: string): Promise<readonly DirEntry[]> {
    return (await this.#listIfExists(dir)).filter(isRecordFile)
  }

  #list(dir: string): Promise<readonly DirEntry[]> {
    return fromCallback((done) => this.#deps.world.disk.list(dir, done))
  }

  #listIfExists(dir: string): Promise<readonly DirEntry[]> {
    const { disk } = this.#deps.world
    return fromCallback((done) =>
      disk.list(dir, (error, found) => (error?.code === 'ENOENT' ? done(null, []) : done(error, found))),
    )
  }

  #remove(path: string): Promise<void> {
    const { disk } = this.#deps.world
    return fromCallback((done) => disk.remove(path, (error) => done(error?.code === 'ENOENT' ? null : error)))
  }

  #sync(dir: string): Promise<void> {
    return fromCallback((done) => this.#deps.world.disk.syncDir(dir, done))
  }
}

function isRecordFile({ name }: DirEntry): boolean {
  return RECORD_FILE.test(name)
}
