import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { ErrorCode, getOrInsert, isRetriable, partitionKey, undeleteCount } from '@millrace/base'
import { type ConsumedRecord, KafkaError } from '@millrace/client'
import { sleep } from '@millrace/client/internal'
import { DELETE_RETENTION_MS } from '../../graph/describe.ts'
import { preparation } from '../../task/source.ts'
import type { Store } from '../../task/store.ts'
import { Task } from '../../task/task.ts'
import type { WorkerErasures } from '../erasure/worker-erasures.ts'
import { type Backlog, followMerged, readMerged } from '../input/merged-partitions.ts'
import { restoreCounts, predatesRestore } from '../resume/restore-counts.ts'
import { isTooOld, tombstoneRetentionMs } from './restore.ts'
import { SUFFIX_SEPARATOR, State } from './state.ts'
import { tableSchemas } from '../versions/table-schemas.ts'
import type { TaskDeps } from '../tasks/task-deps.ts'
import { CACHE_BYTES } from '../tasks/task-loop.ts'
import { backoffMs } from '../tasks/task-runner.ts'
import { resolveStateDir } from './task-state.ts'

/**
 * How often the worker compares its position in the global tables' topics with their end offsets. Only this comparison
 * can confirm that the tables are up to date.
 */
const COMPARE_MS = 600_000
/** How often the worker checks, without a request, whether that comparison is due. */
const WATCH_MS = 1_000
/** The retention of tombstones that is assumed for a topic whose settings the user may not read. */
const UNKNOWN_RETENTION_MS = 3_600_000
/** The shortest retention with which a running worker can keep up by comparing more often. */
const MIN_RETENTION_MS = 10_000
/**
 * A suffix for keys in the state's offset map. The entry with this suffix holds the end offset that the partition had
 * when the table was last compared with its topic.
 */
const COMPARED = ' compared'

interface GlobalTablesDeps extends Omit<TaskDeps, 'global'> {
  readonly erasures: Pick<WorkerErasures, 'purgeId'>
  /** Pauses all tasks until the tables are `loaded`. Resolves once no task is processing records. */
  readonly pauseTasks: () => Promise<unknown>
}

/**
 * A worker's global tables, each built from all partitions of its topic. Tasks and queries wait while a table is loaded
 * or rebuilt.
 */
export class GlobalTables {
  private readonly counts = new Map<string, number>()
  private readonly deps: GlobalTablesDeps
  private state: State
  private readonly task: Task
  private readonly prepare: ReturnType<typeof preparation>
  private readonly events = new EventEmitter().setMaxListeners(0)
  /** How long each topic keeps tombstones. */
  private readonly retentions = new Map<string, number>()
  /**
   * The time for which the loaded tables are trusted, whatever the retention. Without it, a table that takes longer to
   * load than its topic keeps tombstones would be rebuilt forever.
   */
  private trustedMs = 0
  private isLoaded = true
  private restarting = new AbortController()
  private readonly closing = new AbortController()
  private following: Promise<void> = Promise.resolve()

  private constructor(deps: GlobalTablesDeps, state: State) {
    const { topology, idleMs, settings } = deps
    this.deps = deps
    this.state = state
    this.prepare = preparation(topology.globals.sources)
    this.task = new Task({
      application: topology.name,
      subTopology: topology.globals,
      partition: 0,
      hasSortedKeys: topology.hasSortedKeys,
      now: deps.world.wallMs(),
      idleMs,
      cacheBytes: CACHE_BYTES,
      writers: {},
      // If `onError` skips bad records, validate each value as it is stored. A value that cannot be encoded then fails
      // only its own record.
      checksState: settings.onError !== 'fail',
      host: {
        read: (store, key) => this.state.get(store, key),
        keys: () => [],
        global: (name) => this.store(name),
        send: ({ topic }) => {
          throw new Error(`a global table writes to ${topic}`)
        },
        failed: (error) => {
          if (settings.onError === 'fail') throw error
          settings.log.warn({ error }, 'record skipped')
        },
      },
    })
  }

  /**
   * Opens the global tables, and resolves when they have caught up with their topics. `failed` is called if reading a
   * topic fails after that.
   */
  static async open(deps: GlobalTablesDeps, failed: (error: Error) => void): Promise<GlobalTables> {
    const tables = new GlobalTables(deps, await openFree(deps))
    const { sources } = deps.topology.globals
    if (sources.length === 0) return tables
    tables.isLoaded = false
    await tables.catchUp().catch(async (error: unknown) => {
      await tables.close()
      throw error
    })
    tables.following = tables.follow().catch(failed)
    return tables
  }

  store(name: string): Store<unknown, unknown> {
    return this.task.store(name)
  }

  /** How many partitions of a topic are read. A recreated topic may have fewer than when the worker started. */
  partitionCount(topic: string): number | undefined {
    return this.counts.get(topic)
  }

  /** The state for interactive queries, or null while a table is incomplete. */
  get loadedState(): State | null {
    return this.isLoaded ? this.state : null
  }

  /** Resolves when the tables are complete, or when the signal is aborted. */
  async loaded(signal: AbortSignal): Promise<void> {
    while (!this.isLoaded && !signal.aborted) await once(this.events, 'loaded', { signal }).catch(() => undefined)
  }

  /** Triggers a new comparison of the global tables with their topics, which loads any missing records. */
  restart(): void {
    this.isLoaded = this.deps.topology.globals.sources.length === 0
    this.restarting.abort()
  }

  /** Returns whether the files are as of a purge. If not, the tables are loaded again from their erased topics. */
  async purge(purgeId: string): Promise<boolean> {
    if (this.deps.topology.globals.sources.length === 0) await this.clearForPurge()
    else if (this.isLoaded && this.state.position.purgeId !== purgeId) this.restart()
    return this.state.position.purgeId === purgeId
  }

  async close(): Promise<void> {
    this.closing.abort()
    this.restarting.abort()
    await this.following
    await this.state.close()
  }

  private async follow(): Promise<void> {
    const { signal } = this.closing
    for (let failures = 0; !signal.aborted;)
      try {
        const backlogs = await this.catchUp()
        await this.tail(backlogs)
        failures = 0
      } catch (error) {
        if (signal.aborted) return
        // Retry transient errors, such as an unavailable schema registry or a recreated topic. Reading resumes from the
        // last state write.
        if (!isRetriable(error) && !isReplaced(error)) throw error
        this.deps.settings.log.warn({ error }, 'cannot update the global tables')
        await sleep(this.deps.world, backoffMs(failures++), signal)
      }
  }

  /**
   * Reads the global tables' topics to the end, and returns the partitions that it read. Records are applied in
   * timestamp order across partitions, because adding partitions can leave a key's old and new value in different
   * partitions.
   */
  private async catchUp(): Promise<readonly Backlog[]> {
    const { signal } = (this.restarting = new AbortController())
    await this.clearForPurge()
    const startedAt = this.deps.world.wallMs()
    const backlogs = await this.positions(startedAt)
    await this.apply(readMerged(this.deps, backlogs, signal), startedAt, this.isLoaded ? this.retentionMs : undefined)
    if (!this.isLoaded && !signal.aborted) this.noteLoad(this.deps.world.wallMs() - startedAt)
    const offsets = { ...this.state.position.offsets }
    for (const { assignment, end } of backlogs) {
      const name = partitionKey(assignment)
      offsets[name + COMPARED] = end
      // Skip any transaction markers at the end of the partition, so that the table does not appear to lag.
      if (end > (offsets[name] ?? end)) offsets[name] = end
    }
    if (!signal.aborted) await this.state.write([], { offsets, completeAt: startedAt })
    if (!signal.aborted) this.isLoaded = true
    this.events.emit('loaded')
    return backlogs
  }

  /** A topic that is not compacted has no tombstones for its erased keys, so the tables start empty. */
  private async clearForPurge(): Promise<void> {
    // A purge that has failed leaves the state closed.
    if (!this.state.isOpen) {
      this.state = await openFree(this.deps)
      this.task.forget()
    }
    const { state, deps } = this
    const { purgeId } = deps.erasures
    if (purgeId === undefined || purgeId === state.position.purgeId) return
    this.isLoaded = deps.topology.globals.sources.length === 0
    if (!this.isLoaded) await deps.pauseTasks()
    for (const topic of Object.keys(state.position.changelogs)) await state.clear(topic)
    await state.purge(purgeId)
  }

  private get retentionMs(): number {
    return Math.max(this.trustedMs, Math.min(...this.retentions.values()))
  }

  private noteLoad(durationMs: number): void {
    this.trustedMs = Math.min(DELETE_RETENTION_MS, Math.max(MIN_RETENTION_MS, 2 * durationMs))
    for (const [topic, retentionMs] of this.retentions)
      if (retentionMs < this.trustedMs)
        this.deps.settings.log.warn(
          {},
          `the global table ${topic} can miss deletions: set delete.retention.ms of its topic to at least ${this.trustedMs}, and allow describe-configs on it`,
        )
  }

  /** Applies new records until the tables are next due to be checked against their topics. */
  private async tail(backlogs: readonly Backlog[]): Promise<void> {
    const { world, client, topology, settings, idleMs } = this.deps
    const { offsets, completeAt } = this.state.position
    const { signal } = this.restarting
    if (signal.aborted) return
    const starts = new Map<string, number[]>()
    for (const { assignment, end } of backlogs)
      getOrInsert(starts, assignment.topic, () => []).push(offsets[partitionKey(assignment)] ?? end)
    const dueMs = world.now() + Math.min(COMPARE_MS, this.retentionMs / 4)
    const watch = (): void => {
      if (world.now() >= dueMs || this.isUndeleted) this.restarting.abort()
      else timer = world.after(WATCH_MS, watch)
    }
    let timer = world.after(WATCH_MS, watch)
    try {
      const batches = followMerged({ world, client, topology, settings, idleMs }, starts, signal)
      await this.apply(batches, completeAt, this.retentionMs)
    } finally {
      timer.cancel()
    }
  }

  /**
   * Whether the client's metadata shows that a topic was undeleted since its table was compared with it. A consumer
   * notices that itself only if it has read a record before.
   */
  private get isUndeleted(): boolean {
    return this.deps.topology.globals.sources.some(({ topic }) => {
      const metadata = this.deps.client.cachedMetadata(topic)
      return metadata ? undeleteCount(metadata) > Number(this.state.position.topicIds[`${topic}/undeletes`]) : false
    })
  }

  /**
   * Applies batches of records to the tables. Restarts loading if too much time has passed since `comparedAt`, as after
   * a long outage or a suspended process. Compaction may by then have removed tombstones that were not yet read.
   */
  private async apply(
    batches: AsyncIterable<readonly ConsumedRecord[]>,
    comparedAt: number,
    retentionMs?: number,
  ): Promise<void> {
    for await (const records of batches) {
      if (isTooOld(comparedAt, this.deps.world.wallMs(), retentionMs)) return this.restarting.abort()
      await this.add(records)
    }
  }

  /**
   * Returns the offsets at which to resume reading. A table is cleared and read from the start if its topic was
   * recreated or restored, or if compaction may have removed tombstones that the table has not yet applied.
   */
  private async positions(now: number): Promise<Backlog[]> {
    const { state } = this
    const { signal } = this.closing
    const { topology, client } = this.deps
    const topics = topology.globals.sources.map(({ topic }) => topic)
    // Clear the global tables that this application version no longer reads. They would go stale while `completeAt`,
    // which all tables share, keeps advancing. After a rollback, they would then look up to date.
    for (const topic of Object.keys(state.position.changelogs)) if (!topics.includes(topic)) await state.clear(topic)
    const found: Backlog[] = []
    for (const described of await client.admin.describeTopics(topics, { signal })) {
      const { name: topic, topicId, partitions } = described
      this.counts.set(topic, partitions.length)
      const retentionMs = (await tombstoneRetentionMs(client, topic, { signal })) ?? UNKNOWN_RETENTION_MS
      this.retentions.set(topic, retentionMs)
      const restores = restoreCounts([described])
      const topicPartitions = partitions.map((_, partition) => ({ topic, partition }))
      const earliest = await client.admin.partitionOffsets(topicPartitions, 'earliest', { signal })
      const ends = await client.admin.partitionOffsets(topicPartitions, 'last-stable', { signal })
      // A rewind returns to these ends, so they must precede all records of partitions that are not yet known.
      const [latest] = await client.admin.describeTopics([topic], { signal })
      if (latest?.partitions.length !== partitions.length) return this.positions(now)
      await this.rewindIfGrown(topicPartitions.map(partitionKey), earliest)
      const { offsets, changelogs, topicIds, completeAt } = state.position
      const isStale = isTooOld(completeAt, now, Math.max(this.trustedMs, retentionMs))
      const isUsable = topicPartitions.every((topicPartition, at) => {
        const [offset, end] = [offsets[partitionKey(topicPartition)], ends[at] ?? Infinity]
        // A new partition is read from the beginning.
        if (offset === undefined) return true
        return offset >= (earliest[at] ?? 0) && offset <= end && (offset === end || !isStale)
      })
      // Rebuild the table if its topic was recreated, its reader schema has changed, or its topic was undeleted. An
      // undeleted topic can reuse the offsets of lost records. Store the schema ID and the undelete count as if they
      // were topic IDs, so that one comparison detects all three cases.
      const ids = {
        [topic]: topicId,
        [`${topic}/schema`]: tableSchemas(topology.globals)[topic] ?? '',
        [`${topic}/undeletes`]: String(undeleteCount(described) || ''),
      }
      const isSame =
        Object.entries(ids).every(([name, id]) => (topicIds[name] ?? '') === id) &&
        !predatesRestore(state.position, restores)
      if (!isUsable || !isSame || changelogs[topic] === undefined) {
        this.isLoaded = false
        await this.deps.pauseTasks()
        await state.clear(topic)
        this.task.forget()
        // Remove all offsets of the topic, including those of partitions that no longer exist.
        const others = Object.entries(offsets).filter(([name]) => !name.startsWith(`${topic}/`))
        state.position = { ...state.position, offsets: Object.fromEntries(others) }
      }
      // A global table has no changelog, so this offset is only a flag. `state.clear` removes it first. If a crash
      // interrupts the clearing, the flag is missing at the next start, and the table is cleared again.
      await state.write([], { changelogs: { [topic]: 0 }, topicIds: ids, restores })
      for (const [at, topicPartition] of topicPartitions.entries()) {
        const offset = state.position.offsets[partitionKey(topicPartition)] ?? earliest[at] ?? 0
        found.push({ assignment: { ...topicPartition, from: { offset } }, end: ends[at] ?? 0 })
      }
    }
    return found
  }

  /**
   * If partitions were added, rewinds to the offsets that the last `catchUp` reached, so that the later records are
   * reapplied in timestamp order. `tail` has not read the added partitions, so it may have applied values that
   * are newer than those in them. Added partitions rewind to their start: an interrupted `catchUp` may have read them.
   */
  private async rewindIfGrown(partitions: readonly string[], earliest: readonly (number | null)[]): Promise<void> {
    const compared = partitions.map((name) => this.state.position.offsets[name + COMPARED])
    if (!compared.includes(undefined)) return
    this.isLoaded = false
    await this.deps.pauseTasks()
    const offsets = Object.fromEntries(partitions.map((name, at) => [name, compared[at] ?? earliest[at] ?? 0]))
    if (compared[0] !== undefined) await this.state.write([], { offsets })
  }

  /** Applies records, which must all belong to one topic. */
  private async add(records: readonly ConsumedRecord[]): Promise<void> {
    const lastRecords = new Map<number, ConsumedRecord>()
    for (const record of records) {
      if (this.prepare !== null) await this.prepare(record)
      this.task.process(record)
      lastRecords.set(record.partition, record)
    }
    await this.state.write(this.task.commit().changes, {
      offsets: Object.fromEntries(Array.from(lastRecords.values(), (last) => [partitionKey(last), last.offset + 1])),
    })
    this.task.written()
  }
}

const REPLACED: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.OFFSET_OUT_OF_RANGE,
])

/**
 * Whether the error means that a topic was deleted or recreated. While the topic is missing, its global table keeps its
 * current values.
 */
function isReplaced(error: unknown): boolean {
  return [error, (error as Error).cause].some(
    (candidate) => candidate instanceof KafkaError && REPLACED.has(candidate.code),
  )
}

/** Opens the first global state directory that is not in use, because each worker on a machine needs its own copy. */
async function openFree({ world, settings, topology }: GlobalTablesDeps): Promise<State> {
  const directory = resolveStateDir(settings, topology.name)
  for (let number = 0; ; number++)
    try {
      return await State.open({ world, log: settings.log }, join(directory, `global${SUFFIX_SEPARATOR}${number}`))
    } catch (error) {
      if ((error as { readonly code?: string }).code !== 'DIRECTORY_LOCKED') throw error
    }
}
