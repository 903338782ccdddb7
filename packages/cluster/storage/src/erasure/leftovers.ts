// The files of a topic that have records but are not segments of a log. Those that wait for their removal must be gone.
// Those that were set aside for an operator are rewritten, because they may have the last copy of other records.
import { type DirEntry, fromCallback, IoError, readSmallFile, type Uuid } from '@millrace/base'
import { BatchCheck, MAX_INFLATED_BYTES } from '@millrace/records'
import { parsePartitionMetadata } from '../directory/checkpoint-text.ts'
import { type BatchRun, findRuns } from '../directory/segment-salvage.ts'
import { DELETED_SUFFIX, FUTURE_REPLICAS, isDeletedDir, PARTITION_METADATA, STRAY } from '../disk/file-names.ts'
import type { Throttler } from '../disk/throttler.ts'
import type { LogDeps } from '../log/log-deps.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { visitBatches } from '../segment/record-reader.ts'
import { type ErasedFile, ErasingVisitor } from './erasing-visitor.ts'
import { writeSyncedFile } from './synced-file.ts'
import type { ErasedTopic } from './types.ts'

const RECORD_FILE = /^\d{20}(\.\d+)?\.(log|journal)\b/
const SET_ASIDE = /\.(damaged|journal)\b/
const OFFSET_DIGITS = 20
/** Directory names have at least this much of their topic's name. */
const KEPT_NAME_LENGTH = 200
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

  /** Searches in the order in which directories are renamed, so that none can escape. */
  async erase(isErased: (log: SegmentedLog) => boolean): Promise<void> {
    const { path, dirs } = this.#deps
    for (const { name } of await this.#listIfExists(`${path}/${FUTURE_REPLICAS}`)) {
      const dir = `${path}/${FUTURE_REPLICAS}/${name}`
      const files = await this.#listIfExists(dir)
      if (files.some(isRecordFile) && ((await this.#topicIdOf(dir)) ?? this.#topic.id) === this.#topic.id)
        throw new IoError('EAGAIN', dir, 'a replica is moving to this disk')
    }
    const logs = new Map(Array.from(dirs.logs(), (log) => [log.dir, log]))
    for (const name of await this.#candidates(path)) {
      const dir = `${path}/${name}`
      const log = logs.get(dir)
      if (log !== undefined && log.topicId !== this.#topic.id) continue
      if (log !== undefined && isErased(log)) await this.#eraseBeside(log)
      else if (!(await this.#isOfTopic(dir, name))) continue
      else if (isDeletedDir(name)) await this.#awaitRemoval(dir, async () => this.#listIfExists(dir))
      else throw new IoError('EAGAIN', dir, 'no erased log owns this directory; if that lasts, move it to stray/')
    }
    for (const name of await this.#candidates(`${path}/${STRAY}`)) {
      const dir = `${path}/${STRAY}/${name}`
      if (!(await this.#isOfTopic(dir, name))) continue
      const partition = Number.parseInt(name.slice(this.#topic.name.length + 1), 10)
      for (const file of (await this.#list(dir)).filter(isRecordFile)) await this.#eraseFile(dir, file, partition)
      await this.#sync(dir)
    }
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
    for (const file of found.filter(isSetAside)) await this.#eraseFile(dir, file, partition)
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
  async #eraseFile(dir: string, { name, size }: DirEntry, partition: number): Promise<void> {
    const { disks, space } = this.#deps
    const disk = disks.compaction
    const path = `${dir}/${name}`
    if (Number.isNaN(partition)) throw new IoError('EOTHER', dir, 'its partition is unknown: delete the directory')
    const unbounded = { below: Infinity, expectedEnd: Infinity, epoch: -1, knownEpoch: Infinity, sawBatch: () => {} }
    const request = { path, size, baseOffset: Number(name.slice(0, OFFSET_DIGITS)), ...unbounded }
    const runs = await fromCallback<readonly BatchRun[]>((done) => findRuns(disk, request, done))
    const source = { eraser: this.#topic.eraser, partition, path }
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

  async #candidates(parent: string): Promise<readonly string[]> {
    const start = `${this.#topic.name}-`.slice(0, KEPT_NAME_LENGTH)
    const entries = await this.#listIfExists(parent)
    return entries.filter(({ name, kind }) => kind !== 'file' && name.startsWith(start)).map(({ name }) => name)
  }

  /** A directory without a readable topic ID is judged by its name. */
  async #isOfTopic(dir: string, name: string): Promise<boolean> {
    const topic = this.#topic
    const id = await this.#topicIdOf(dir)
    if (id !== null) return id === topic.id
    return topic.name.length >= KEPT_NAME_LENGTH || /^-\d+([.+]|$)/.test(name.slice(topic.name.length))
  }

  async #topicIdOf(dir: string): Promise<Uuid | null> {
    const path = `${dir}/${PARTITION_METADATA}`
    const bytes = await fromCallback<Uint8Array | null>((done) => readSmallFile(this.#deps.world.disk, path, done))
    return bytes && parsePartitionMetadata(bytes)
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
