import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { responseError } from '../cluster/check-response.ts'
import { EARLIEST, LATEST, listOffsets, type OffsetOptions } from '../cluster/list-offsets.ts'
import type { FoundOffset, ReadingRange, StartPosition } from '../cluster/list-offsets.ts'
import { type Denials, MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { KafkaError, mayContinue, ProtocolError } from '../errors.ts'
import { BatchReader, extentOf } from '../records/batch-reader.ts'
import { nameOf } from '../records/topic-partition.ts'
import { backoff } from '../retry.ts'
import { needing } from '../security/authorization-error.ts'
import { type FetchPosition, fetchRecords, type FetchSettings } from './fetch-requests.ts'
import { FOLLOWING, type Lease, UNCERTAIN } from './lease.ts'
import { IN_SYNC_CHECK_MS, ReadReplicas } from './read-replicas.ts'
import type { Reading, ReadingContext } from './reading.ts'
import type { FetchPlan } from './scheduler.ts'
import { findRanges } from './start-positions.ts'

type PartitionData = FetchResponse['responses'][number]['partitions'][number]
type Asked = FetchPosition & { readonly lease: Lease }

/** The interval at which a fully assigned topic is checked for new partitions. */
const NEW_PARTITIONS_MS = 3_000
/** How long a broker may hold a request that omits partitions. */
const PARTIAL_WAIT_MS = 50
/** A smaller slice of a response is copied if it has to wait, because a view keeps the whole response in memory. */
const COPIED_SHARE = 1 / 16
const IS_UNKNOWN: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID])

/** Fills the queues of leases, with one Fetch request in flight to each broker. If a lease's position is not in the log, it determines the next lease. */
export class Fetcher {
  /** The error that stopped fetching. */
  failure: Error | null = null
  private readonly reading: Reading
  private readonly place: ReadingContext
  private readonly rules: FetchSettings
  private readonly fetching = new Set<number>()
  private readonly refresher: MetadataRefresher
  private readonly replicas: ReadReplicas
  /** Empty for none. */
  private readonly rack: string

  constructor(reading: Reading, place: ReadingContext, rules: FetchSettings) {
    this.reading = reading
    this.place = place
    this.rules = rules
    this.replicas = new ReadReplicas(place.cluster)
    this.rack = rules.rack ?? place.cluster.options.rack ?? ''
    this.refresher = new MetadataRefresher(place.cluster, (denials) => this.refreshed(denials))
  }

  /** Sends all requests that are possible now. Returns the time of the next attempt after an error. */
  fetchDue(leases: readonly Lease[], nowMs: number): number {
    const { scheduler } = this.reading
    let dueMs = Number.POSITIVE_INFINITY
    const wanted: Lease[] = []
    for (const lease of leases) {
      if (lease.isAsking || this.failure !== null || !scheduler.wants(lease, nowMs)) continue
      if (lease.notBefore <= nowMs && this.isReady(lease, nowMs)) wanted.push(lease)
      if (lease.notBefore > nowMs) dueMs = Math.min(dueMs, lease.notBefore)
    }
    if (wanted.length === 0) return dueMs
    const plan = scheduler.plan(wanted, leases)
    const source = ({ owner, lastLeader }: Lease): number => this.replicas.follower(owner) ?? lastLeader
    const brokers = new Set([...wanted.map(source), ...this.fetching]).size
    // A response may exceed the requested size by one batch, and must still fit into a frame.
    const bytes = Math.max(1, Math.floor(Math.min(plan.bytes / brokers, this.place.cluster.options.maxFrameBytes / 2)))
    for (const [broker, own] of Map.groupBy(plan.leases, source))
      if (!this.fetching.has(broker)) void this.fetch(broker, { ...plan, leases: own, bytes })
    return dueMs
  }

  /** Whether a lease can be fetched from `lastLeader` or a follower. If not, starts the missing lookup. */
  private isReady(lease: Lease, nowMs: number): boolean {
    const { cluster, group } = this.place
    const { topic, partition, terms } = lease
    const known = cluster.known(topic)
    const ageMs = nowMs - (known?.fetchedAt ?? nowMs)
    const isCheckDue =
      (ageMs > NEW_PARTITIONS_MS && this.rules.wholeTopics.has(topic)) ||
      (ageMs > IN_SYNC_CHECK_MS && this.replicas.follower(lease.owner) !== null)
    if (cluster.stale(topic) || isCheckDue) this.refresher.ask(topic)
    // A topic that gets its first id was not recreated.
    if (known !== null && lease.topicId === ZERO_UUID) lease.topicId = known.topicId
    lease.lastLeader = cluster.leader(topic, partition)
    if (cluster.isReplaced(lease) && partition < (known?.partitions.length ?? 0)) {
      // A group consumer discards the records of a deleted topic, because their offsets cannot be committed.
      if (group !== null || this.isFinished(lease)) this.leaveLog(lease, null)
    } else if (lease.lastLeader < 0) {
      const code = known === null ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.LEADER_NOT_AVAILABLE
      this.retryLater(lease, new KafkaError(code, whatOf(lease)))
    } else if (terms.search !== null) void this.lookUp(lease, (rules) => this.findStart(lease, rules))
    else return true
    return false
  }

  /** Never rejects. */
  private async fetch(
    broker: number,
    { leases, bytes: maxBytes, partitionBytes, isPartial }: FetchPlan,
  ): Promise<void> {
    const positions = leases.map((lease): Asked => {
      const { topic, topicId, partition, queue } = lease
      return {
        topic,
        topicId,
        partition,
        next: queue.fetched.offset,
        epoch: queue.fetched.epoch,
        lease,
        fromFollower: broker !== lease.lastLeader,
      }
    })
    const maxWaitMs = isPartial ? Math.min(PARTIAL_WAIT_MS, this.rules.maxWaitMs) : this.rules.maxWaitMs
    const rules = {
      ...this.rules,
      maxWaitMs,
      maxPartitionBytes: Math.min(partitionBytes, this.rules.maxPartitionBytes),
    }
    const nowMs = this.place.cluster.world.now()
    const rack =
      this.rack === '' || leases.some(({ owner }) => this.replicas.isSuspended(owner, nowMs)) ? '' : this.rack
    this.fetching.add(broker)
    for (const lease of leases) lease.isAsking = true
    const response = await fetchRecords(this.place, { broker, positions, maxBytes, rack }, rules).catch(
      (error: Error) => error,
    )
    for (const lease of leases) lease.isAsking = false
    this.fetching.delete(broker)
    if (this.reading.isStopped) return
    if (response instanceof Error) for (const asked of positions) this.requestFailed(asked, response)
    else this.takeAll(response, positions)
    this.reading.responded()
  }

  private requestFailed({ lease, fromFollower }: Asked, error: Error): void {
    if (fromFollower) this.returnToLeader(lease)
    else this.retryLater(lease, error)
  }

  private returnToLeader(lease: Lease): void {
    const { cluster } = this.place
    this.replicas.failed(lease.owner)
    lease.notBefore = cluster.world.now() + backoff(cluster.retryPolicy(), lease.failures++)
    this.refresher.ask(lease.topic)
  }

  private takeAll(response: FetchResponse, positions: readonly Asked[]): void {
    const names = new Map(positions.map(({ topic, topicId }) => [topicId, topic]))
    const open = new Map(positions.map((asked) => [nameOf(asked), asked]))
    for (const { topic, topicId, partitions } of response.responses)
      for (const data of partitions) {
        const asked = open.get(`${topic || names.get(topicId)}/${data.partitionIndex}`)
        // The queue may have been trimmed meanwhile.
        if (asked?.lease.isLive === true && asked.next === asked.lease.queue.fetched.offset)
          this.route(asked, data, asked === positions[0])
      }
  }

  /** Takes a partition's response, unless another replica must be asked. */
  private route({ lease, fromFollower }: Asked, data: PartitionData, isFirst: boolean): void {
    const { errorCode, divergingEpoch, preferredReadReplica } = data
    const isValid = errorCode === ErrorCode.NONE && divergingEpoch.endOffset < 0
    if (fromFollower) {
      if (!isValid || preferredReadReplica >= 0) return this.returnToLeader(lease)
      this.replicas.succeeded(lease.owner)
    } else if (isValid && preferredReadReplica >= 0 && preferredReadReplica !== lease.lastLeader) {
      if (!this.replicas.refer(lease.owner, preferredReadReplica)) this.returnToLeader(lease)
      return
    }
    this.take(lease, data, isFirst)
  }

  private take(lease: Lease, data: PartitionData, isFirst: boolean): void {
    const { cluster } = this.place
    const { queue } = lease
    const code = data.errorCode as ErrorCode
    const { epoch, endOffset } = data.divergingEpoch
    if (code === ErrorCode.OFFSET_OUT_OF_RANGE) {
      // Brokers also return this if they do not know the epoch.
      if (queue.fetched.epoch >= 0) queue.fetched = { ...queue.fetched, epoch: -1 }
      else if (this.isFinished(lease)) this.leaveLog(lease, null)
    } else if (code !== ErrorCode.NONE) {
      const isNewLeader = cluster.updateLeader(lease, data.currentLeader)
      this.retryLater(lease, responseError(data, whatOf(lease)))
      if (isNewLeader && lease.failures === 1) lease.notBefore = 0
    } else if (endOffset >= 0) {
      // If the leader has no record of the last epoch, all records of that epoch are lost.
      const lost = epoch < queue.fetched.epoch ? queue.epochStart : queue.fetched.offset
      // Other clients also commit the epoch of a leader that has written nothing, which the next leader does not know.
      if (endOffset === lost && lost === queue.fetched.offset) queue.fetched = { offset: lost, epoch: -1 }
      else if (this.isFinished(lease)) this.leaveLog(lease, Math.min(endOffset, lost))
    } else {
      lease.failures = 0
      lease.logEnd = this.rules.committedOnly && data.lastStableOffset >= 0 ? data.lastStableOffset : data.highWatermark
      lease.logEndAt = cluster.world.now()
      const hasRecords = data.records !== null && data.records.length > 0
      if (hasRecords || !lease.isUnreadable || queue.fetched.offset >= lease.logEnd) lease.failingSince = null
      if (hasRecords) this.keep(lease, data, isFirst)
    }
  }

  private keep(lease: Lease, data: PartitionData, isFirst: boolean): void {
    const records = data.records as Uint8Array
    const { topic, partition, queue, terms } = lease
    const from = queue.fetched.offset
    const { bytes, next, epoch, malformed } = extentOf(records)
    if (bytes === 0 && !malformed && !isFirst) return
    if (next <= from) {
      const lacking = malformed ? 'no batch in message format v2' : 'no complete batch from that offset'
      return this.fail(new ProtocolError(`${whatOf(lease)}: the response for offset ${from} has ${lacking}`))
    }
    this.place.cluster.options.telemetry.counts.bytesRead += bytes
    const aborted = this.rules.committedOnly ? (data.abortedTransactions ?? []) : []
    const range = { topic, partition, from, below: terms.end, aborted }
    const view = records.subarray(0, bytes)
    const isCopied = !queue.isEmpty && bytes < COPIED_SHARE * view.buffer.byteLength
    queue.add(new BatchReader(isCopied ? Buffer.from(view) : view, range), { offset: next, epoch })
    this.reading.scheduler.filled(lease)
  }

  /** Whether all records of a lease are handled, so that it can be replaced without losing any. If not, it is checked again later. */
  private isFinished(lease: Lease): boolean {
    const { cluster } = this.place
    if (lease.queue.isEmpty && lease.owner.running === 0) return true
    lease.notBefore = cluster.world.now() + backoff(cluster.retryPolicy(), lease.failures++)
    return false
  }

  /** The position is not in the log: the topic was recreated, the log was truncated to `truncatedTo`, or the offset was deleted or never existed. */
  private leaveLog(lease: Lease, truncatedTo: number | null): void {
    const { offset } = lease.queue.fetched
    if (this.rules.onOutOfRange !== 'fail')
      return void this.lookUp(lease, (rules) => this.findNextTerms(lease, truncatedTo, rules))
    const why = this.place.cluster.isReplaced(lease)
      ? 'the topic was deleted and recreated'
      : truncatedTo === null
        ? `offset ${offset} is not in its log`
        : `its log was truncated from offset ${offset} to ${truncatedTo} by an unclean leader election`
    this.fail(new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, whatOf(lease), why))
  }

  private async findNextTerms(lease: Lease, truncatedTo: number | null, rules: OffsetOptions): Promise<void> {
    const { cluster, group } = this.place
    const { topic, partition, owner, terms } = lease
    const isRecreated = cluster.isReplaced(lease)
    const topicId = cluster.known(topic)?.topicId ?? lease.topicId
    const timestamps = [this.rules.onOutOfRange === 'earliest' ? EARLIEST : LATEST, LATEST]
    const queries = timestamps.map((timestamp) => ({ topic, partition, timestamp }))
    const [first, last] = (await listOffsets(cluster, queries, rules)) as [FoundOffset, FoundOffset]
    // ListOffsets requests carry only names: the response may already be for a recreated topic.
    if (cluster.isReplaced({ topic, topicId })) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic}`)
    if (!lease.isLive || owner.state !== 'reading') return
    // An unclean election has truncated the log: all that remains was read. Without an id it may be a different topic.
    const isShorter =
      !isRecreated && topicId !== ZERO_UUID && lease.wasInLog && lease.queue.fetched.offset > last.offset
    const offset = truncatedTo ?? (isShorter ? last : first).offset
    const end = !terms.untilEnd ? terms.end : isRecreated ? last.offset : Math.min(terms.end, last.offset)
    owner.renew({ topicId, start: { offset, epoch: -1 }, search: null, end })
    // The committed offset may be reached again, with different records.
    owner.committed = UNCERTAIN
    if (!isRecreated) return
    group?.recreated(owner)
    // The new topic may have more partitions than the previous one.
    if (this.rules.wholeTopics.has(topic)) this.addPartitions(topic)
  }

  private async findStart(lease: Lease, rules: OffsetOptions): Promise<void> {
    const { topic, partition, terms } = lease
    const starts = [{ topic, partition, from: terms.search as StartPosition, to: terms.end }]
    const { onOutOfRange } = this.rules
    const ranges = await findRanges(this.place.cluster, starts, { ...rules, onOutOfRange, untilEnd: terms.untilEnd })
    const { start: offset, end } = ranges[0] as ReadingRange
    if (lease.isLive) lease.owner.renew({ start: { offset, epoch: -1 }, search: null, end: Math.min(terms.end, end) })
  }

  /** Looks up offsets for a lease, which is not fetched meanwhile. Never rejects: after an error the lease is retried later. */
  private async lookUp(lease: Lease, find: (rules: OffsetOptions) => Promise<void>): Promise<void> {
    const { pool, signal } = this.place
    lease.isAsking = true
    await find({ pool, signal, committedOnly: this.rules.committedOnly }).catch((error: Error) => {
      if (!signal.aborted) this.retryLater(lease, needing('read', error))
    })
    lease.isAsking = false
    this.reading.changed()
  }

  private retryLater(lease: Lease, error: Error): void {
    const { cluster, group } = this.place
    const { giveUpAfterMs } = this.rules
    const now = cluster.world.now()
    if (!lease.isLive) return
    lease.failingSince ??= now
    lease.isUnreadable = error instanceof KafkaError && error.code === ErrorCode.KAFKA_STORAGE_ERROR
    // The group revokes the partitions of a deleted topic on its own.
    const isUnknown = error instanceof KafkaError && IS_UNKNOWN.has(error.code)
    if (!isUnknown || lease.failures === 0) lease.unknownSince = null
    if (isUnknown && group === null) lease.unknownSince ??= now
    const deletedAfterMs = Number.isFinite(giveUpAfterMs) ? giveUpAfterMs : cluster.options.retryTimeoutMs
    const isDeleted = now - (lease.unknownSince ?? now) > deletedAfterMs
    const continues = (isUnknown && group !== null) || mayContinue(error)
    if (!continues || isDeleted || now - lease.failingSince > giveUpAfterMs) return this.fail(error)
    lease.notBefore = now + backoff(cluster.retryPolicy(), lease.failures++)
    this.refresher.ask(lease.topic)
  }

  private fail(error: Error): void {
    this.failure ??= error
    this.reading.changed()
  }

  private refreshed(denials: Denials): void {
    const { cluster } = this.place
    if (this.reading.isStopped) return
    for (const [topic, error] of denials)
      if (this.reading.all.some((owner) => owner.topic === topic)) this.fail(error.needing('read'))
    const soon = cluster.world.now() + cluster.options.retryBackoffMs
    for (const { lease } of this.reading.all)
      if (cluster.leader(lease.topic, lease.partition) !== lease.lastLeader)
        lease.notBefore = Math.min(lease.notBefore, lease.lastLeader < 0 ? 0 : soon)
    for (const topic of this.rules.wholeTopics) this.addPartitions(topic)
    this.reading.changed()
  }

  /** Adds new partitions of a fully assigned topic. They are read from the first offset. */
  private addPartitions(topic: string): void {
    const { cluster } = this.place
    const known = cluster.known(topic)
    const mine = this.reading.all.filter((owner) => owner.topic === topic)
    if (known === null || mine.length === 0 || mine.some(({ lease }) => cluster.isReplaced(lease))) return
    for (let partition = mine.length; partition < known.partitions.length; partition++)
      this.reading.add({ topic, partition }, { ...FOLLOWING, topicId: known.topicId })
  }
}

function whatOf({ topic, partition }: Lease): string {
  return `topic ${topic} partition ${partition}`
}
