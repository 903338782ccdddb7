import {
  scheduleTarget,
  ErrorCode,
  errorName,
  type Uuid,
  isInternalTopic,
  isRecyclable,
  recycle,
  topicNameProblem,
} from '@millrace/base'
import type { ProduceRequest, ProduceResponse } from '@millrace/protocol'
import { isScheduledDelivery, toggleScheduledDelivery, isTransactional, leaderEpoch } from '@millrace/records'
import type { AppendCallback, Replica } from '@millrace/broker'
import { findEndpoints } from '../cluster/endpoints.ts'
import type { RequestedTopic } from '../cluster/new-partitions.ts'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import { budgetedClient } from '../connections/budgeted-client.ts'
import type { Exchange } from '../connections/exchange.ts'
import { SLICE_US } from '../connections/time-slicing.ts'
import { BatchValidator, type Defer } from '../produce/batch-validator.ts'
import { ProducePartition } from '../produce/produce-partition.ts'
import type { StartCheck } from '../produce/schema-check.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { Deadline } from '../timing-wheel.ts'
import { WriteTimes } from '../traffic/write-times.ts'

/** The client id of Kafka's own tools, which may write to internal topics. */
const ADMIN_CLIENT = '__admin_client'
/** The first version that supports KAFKA_STORAGE_ERROR. */
const STORAGE_ERROR_SINCE = 4
/** The last version that kafkajs supports. */
const KAFKAJS_VERSION = 7
/** The first version that returns the current leader (KIP-951). */
const CURRENT_LEADER_SINCE = 10
/** The first version that supports TRANSACTION_ABORTABLE. */
const TRANSACTION_ABORTABLE_SINCE = 11
/**
 * The first version in which the producer epoch is bumped with each transaction, and the partition leader, not the
 * producer, adds the partition to the transaction (KIP-890).
 */
const BUMPS_EPOCH_SINCE = 12
/** The first version that names topics by id (KIP-516). */
const TOPIC_IDS_SINCE = 13
/**
 * After this time, an unfinished produce request is checked to see whether it is waiting for a disk or for followers.
 * Nearly all requests complete sooner, and so avoid the cost of the check.
 */
const FAST_PATH_MS = 50
/**
 * The minimum timeout for acks=1 requests. Kafka ignores the timeout of these requests, so clients may send any value.
 * In Millrace such a request may have to wait for a disk, so a very short timeout would make it fail.
 */
const MIN_ACKS_1_TIMEOUT_MS = 30_000
/** A request may wait at least this long for schema validation, because some clients wait longer than they declare. */
const MIN_VALIDATION_TIMEOUT_MS = 30_000
const ABANDONED = 'schema validation did not finish in time; send fewer records, or raise the request timeout'
/** The approximate memory per partition that a request still holds after its batches have been written. */
const PARTITION_BYTES = 256

/**
 * Appends one batch per partition, and reports errors per partition. The base offset and leader epoch are patched into
 * the request's bytes, which the log then copies.
 *
 * With acks=all, the response waits until the batches are committed. Batches still uncommitted after `timeout_ms` fail
 * with REQUEST_TIMED_OUT but stay in the log. With acks=0, there is no response, and an error closes the connection.
 */
export function produce(exchange: Exchange<ProduceResponse>, request: ProduceRequest, deps: HandlerDeps): void {
  new PendingProduce(exchange, request, deps).start()
}

export function producedPartitions({ topicData }: ProduceRequest): readonly RequestedTopic[] {
  return topicData.map(({ name, topicId, partitionData }) => ({
    name,
    topicId,
    partitions: partitionData.map(({ index }) => index),
  }))
}

/**
 * Detects kafkajs, which sends no software name (unlike librdkafka) and a leader epoch of 0 (Java sends -1).
 *
 * The broker must avoid making kafkajs retry, because a retry picks new partitions for the records, and so loses or
 * duplicates some. Its batches are therefore appended as 'serial', which tells the replica that the client has only one
 * request in flight per broker.
 */
function isFromKafkajs({ version, connection }: Exchange<ProduceResponse>, batch: Uint8Array): boolean {
  return version === KAFKAJS_VERSION && connection.software === 'unnamed' && leaderEpoch(batch, 0) === 0
}

/**
 * A topic in a Produce request. The partitions of all topics are kept in one flat list, and `count` is the number of
 * consecutive entries that belong to this topic.
 */
interface ProduceTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly count: number
}

/**
 * A Produce request in progress. It drops the request's bytes once the batches are appended, because the response may
 * have to wait a long time for followers.
 */
class PendingProduce extends Deadline {
  private readonly deps: HandlerDeps
  private readonly exchange: Exchange<ProduceResponse>
  private readonly times: WriteTimes
  private readonly acks: number
  private readonly timeoutMs: number
  private readonly transactionalId: string | null
  private readonly topics: ProduceTopic[] = []
  private readonly partitions: ProducePartition[] = []
  /**
   * The number of unfinished validation tasks: one for the loop in `validate`, and one for each batch that is still
   * being decompressed or compressed, and one for each pending schema check.
   */
  private unvalidated = 1
  /** The functions that cancel the pending schema checks. */
  private checks: Set<() => void> | null = null
  /** Lets the next request of the connection start; null if the batches were validated at once. */
  private release: (() => void) | null = null
  private incomplete = 0
  /** The replicas that were given batches. Cleared once the batches are known to be written. */
  private replicas: readonly (Replica | null)[] = []
  private isLate = false

  constructor(exchange: Exchange<ProduceResponse>, request: ProduceRequest, deps: HandlerDeps) {
    super()
    this.deps = deps
    this.exchange = exchange
    this.times = exchange.write = new WriteTimes(deps.broker.world.clock.monotonicUs())
    this.acks = request.acks
    this.timeoutMs = Math.max(request.timeoutMs, request.acks === 1 ? MIN_ACKS_1_TIMEOUT_MS : 0)
    this.transactionalId = request.transactionalId
    const byId = exchange.version >= TOPIC_IDS_SINCE
    for (const { name: requestedName, topicId, partitionData } of request.topicData) {
      // An unknown id gets the name '', which no topic has.
      const name = byId ? (deps.broker.image.topics.get(topicId)?.name ?? '') : requestedName
      this.topics.push({ name, topicId, count: partitionData.length })
      const topic = { name, id: byId ? topicId : null }
      for (const { index, records } of partitionData) this.partitions.push(new ProducePartition(topic, index, records))
    }
  }

  /** Validates and appends the batches. If that cannot finish at once, the connection's next request is held back. */
  start(): void {
    this.exchange.isWorking = true
    const validator = new BatchValidator(this.deps, {
      sender: this.exchange,
      awaitCheck: (start) => this.awaitCheck(start),
      version: this.exchange.version,
      transactionalId: this.transactionalId,
      nowMs: this.deps.broker.world.clock.wallMs(),
    })
    this.validate(validator, 0)
    if (this.unvalidated > 0) this.release = this.exchange.hold()
  }

  /**
   * Whether the client wants a response, but has disconnected or timed out. It then sends the request again, so a
   * request that needs schema validation stores nothing. A disconnect alone is not enough to tell: kafkajs stays
   * connected, and a connection that is not being read does not see one.
   */
  private get isAbandoned(): boolean {
    return this.acks !== 0 && (this.validationMsLeft <= 0 || !this.exchange.connection.isOpen)
  }

  private get validationMsLeft(): number {
    const waitedMs = (this.deps.broker.world.clock.monotonicUs() - this.exchange.arrivedUs) / 1000
    return Math.max(this.timeoutMs, MIN_VALIDATION_TIMEOUT_MS) - waitedMs
  }

  private awaitCheck(start: StartCheck): void {
    if (this.isAbandoned) return
    const checks = (this.checks ??= new Set())
    const cancel = start(() => this.exchange.connection.guard(() => checks.delete(cancel) && this.validated()))
    checks.add(cancel)
    this.unvalidated++
    this.exchange.onAbandoned = () => this.expire()
    if (this.acks !== 0) this.deps.wheel.add(this, this.validationMsLeft)
  }

  private cancelChecksIfAbandoned(): void {
    if (this.acks === 0) return
    if (!this.isAbandoned) return this.deps.wheel.add(this, this.validationMsLeft)
    for (const cancel of this.checks ?? []) {
      this.checks?.delete(cancel)
      cancel()
      this.validated()
    }
  }

  /**
   * Validates the batches. A request can hold millions of records, so the work is split into time slices, with other
   * clients served in between. The records are written even if the client disconnects meanwhile, unless they need
   * schema validation.
   */
  private validate(validator: BatchValidator, from: number): void {
    const { clock } = this.deps.broker.world
    const { connection } = this.exchange
    const endUs = clock.monotonicUs() + SLICE_US
    const later: Defer = (finish) =>
      connection.guard(() => {
        if (!finish()) this.validated()
      })
    for (let at = from; at < this.partitions.length; at++) {
      if (at > from && clock.monotonicUs() > endUs) return connection.continueLater(() => this.validate(validator, at))
      const partition = this.partitions[at] as ProducePartition
      const found = this.findReplica(partition)
      if (typeof found === 'number') partition.fail(found, this.describeError(partition, found))
      else {
        partition.replica = found
        if (validator.validate(partition, later)) this.unvalidated++
      }
    }
    this.validated()
  }

  /**
   * Runs up to twice once the batches are submitted. After {@link FAST_PATH_MS}, it waits for them to be written, and
   * then returns their memory to the request budget. At the request's timeout, it fails the unfinished partitions.
   */
  expire(): void {
    this.exchange.connection.guard(() => {
      if (this.unvalidated > 0) return this.cancelChecksIfAbandoned()
      if (!this.isLate) this.whenWritten(() => this.markWaitingForFollowers())
      this.isLate = true
      const { broker, wheel } = this.deps
      const remainingMs = this.timeoutMs - (broker.world.clock.monotonicUs() - this.times.submittedUs) / 1000
      if (remainingMs > 0) return wheel.add(this, remainingMs)
      for (const partition of this.partitions) {
        if (partition.completed) continue
        partition.fail(ErrorCode.REQUEST_TIMED_OUT)
        this.complete(partition)
      }
    })
  }

  /**
   * Marks the request as waiting, and stops counting its batches against the memory budget. A transactional request's
   * batches still count, because they may be in memory, waiting for the transaction coordinator.
   */
  private markWaitingForFollowers(): void {
    const { exchange, partitions, transactionalId } = this
    this.replicas = []
    exchange.waitForOthers(transactionalId === null ? partitions.length * PARTITION_BYTES : exchange.chargedBytes)
  }

  private findReplica({ topic, topicId, index }: ProducePartition): Replica | ErrorCode {
    const { acks } = this
    if (acks !== 0 && acks !== 1 && acks !== -1) return ErrorCode.INVALID_REQUIRED_ACKS
    if (topic === '' && topicId !== null) return ErrorCode.UNKNOWN_TOPIC_ID
    const denied = this.exchange.topicError?.(topic) ?? ErrorCode.NONE
    if (denied !== ErrorCode.NONE) return denied
    if (topicNameProblem(topic) !== null) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (isInternalTopic(topic) && this.exchange.clientId !== ADMIN_CLIENT) return ErrorCode.INVALID_TOPIC_EXCEPTION
    const { replicas } = this.deps.broker
    // Prefer the topic id: the topic may have been recreated while this request was queued behind others.
    return topicId === null ? replicas.find(topic, index) : replicas.findById(topicId, index)
  }

  private describeError({ topic }: ProducePartition, error: ErrorCode): string | null {
    if (error === ErrorCode.INVALID_REQUIRED_ACKS) return `acks=${this.acks} is not valid; use 0, 1 or -1 (all)`
    return error === ErrorCode.INVALID_TOPIC_EXCEPTION
      ? `${topic} is an internal topic; only brokers can write to it`
      : null
  }

  private validated(): void {
    if (--this.unvalidated > 0) return
    this.release?.()
    this.submitBatches()
  }

  private submitBatches(): void {
    const { acks } = this
    const frame = this.exchange.releaseRequest()
    this.incomplete = 1
    this.replicas = this.partitions.map(({ replica }) => replica)
    this.exchange.onAbandoned = null
    for (const partition of this.partitions) partition.schemaCheck?.enforce(partition, acks)
    if (acks !== 0) this.failTogether()
    for (const partition of this.partitions) {
      const { batch, replica } = partition
      this.exchange.topic ??= replica?.topic ?? null
      partition.release()
      this.incomplete++
      if (batch === null) this.complete(partition)
      else this.admit(replica as Replica, batch, this.appendCallback(partition))
    }
    // Do not recycle a transactional request's frame. Its batches may still be waiting for the coordinator.
    if (this.transactionalId === null && isRecyclable(frame)) this.recycleIfWritten(frame)
    this.times.submittedUs = this.deps.broker.world.clock.monotonicUs()
    if (acks !== 0) {
      this.deps.wheel.add(this, Math.min(FAST_PATH_MS, this.timeoutMs))
      this.exchange.onDisconnect = this.cancel.bind(this)
    }
    this.countDown()
  }

  /** Fails all batches if the client will repeat the whole request, which would store them twice. */
  private failTogether(): void {
    const { partitions } = this
    if (partitions.some(({ needsValidSchemas }) => needsValidSchemas) && this.isAbandoned)
      for (const partition of partitions) partition.refuse(ErrorCode.NOT_ENOUGH_REPLICAS, ABANDONED)
    // kafkajs repeats the whole request if one batch must be sent again.
    const delayed = partitions.find(({ error }) => error === ErrorCode.NOT_ENOUGH_REPLICAS)
    if (delayed === undefined) return
    for (const partition of partitions)
      if (partition.batch !== null && isFromKafkajs(this.exchange, partition.batch))
        partition.refuse(delayed.error, delayed.reason)
  }

  /**
   * Recycles the request's buffer once the logs have copied the batches out of it. That happens at the end of this
   * event loop turn, or later if a disk is slow. If a batch is delayed for any other reason, the buffer is left to the
   * garbage collector.
   */
  private recycleIfWritten(frame: Uint8Array): void {
    const { replicas } = this
    this.deps.broker.world.timers.endOfTurn(() => {
      const waiting = replicas.filter((replica) => replica?.produced.hasStaged === true)
      let waits = waiting.length
      if (waits === 0) recycle(frame)
      for (const replica of waiting) replica?.produced.awaitDrain(() => --waits === 0 && recycle(frame))
    })
  }

  /**
   * Calls `proceed` once no batch is waiting for a slow disk. Until then the batches hold memory, which applies
   * backpressure to producers.
   */
  private whenWritten(proceed: () => void): void {
    // Wait for each replica's write queue only once, without checking it again. Other producers may keep refilling the
    // queue, so it might never be empty.
    let waits = 0
    const drained = (): void => {
      if (--waits === 0) this.exchange.connection.guard(proceed)
    }
    for (const replica of this.replicas) if (replica?.produced.awaitDrain(drained) === true) waits++
    if (waits === 0) proceed()
  }

  /** Submits a batch once the budget for producer state admits it. */
  private admit(replica: Replica, batch: Uint8Array, callback: AppendCallback): void {
    const { producerBudget } = this.deps.broker
    const producers = replica.produced.knownProducers
    const owner = producerBudget.needsAdmission(batch, producers) ? budgetedClient(this.exchange) : null
    if (owner === null) return this.submit(replica, batch, callback)
    producerBudget.admit(batch, { producers, owner, callback, append: () => this.submit(replica, batch, callback) })
  }

  private submit(replica: Replica, batch: Uint8Array, callback: AppendCallback): void {
    const { transactionalId } = this
    const acks = this.acks as 0 | 1 | -1
    callback.progress = this.times
    const isSerial = isFromKafkajs(this.exchange, batch)
    if (transactionalId === null || !isTransactional(batch, 0)) {
      replica.produced.append(batch, acks, callback, isSerial ? 'serial' : 'client')
      // With acks=0, the callback runs only on failure, so do not wait for it.
      if (acks === 0) this.countDown()
      return
    }
    // The scheduler's transactional ID is the name of its schedule topic.
    const isDelivery = scheduleTarget(transactionalId) !== null && replica.topic !== transactionalId
    if (isScheduledDelivery(batch, 0) !== isDelivery) toggleScheduledDelivery(batch, 0)
    const raisesEpoch = this.exchange.version >= BUMPS_EPOCH_SINCE
    const transaction = { transactionalId, raisesEpoch, ...(isSerial && { isSerial }) }
    // Treat acks=0 as acks=1, so that the request stays open while the batch waits for the transaction coordinator.
    replica.transactions.append(batch, acks === 0 ? 1 : acks, callback, transaction)
  }

  /**
   * Creates the callback for an append. The callback must not throw, because the log runs the callbacks of several
   * clients in one loop.
   */
  private appendCallback(partition: ProducePartition): AppendCallback {
    return (error, baseOffset, logStart, logAppendTimeMs, message) => {
      if (partition.completed) return
      if (message === undefined) partition.error = error
      else partition.fail(error, message)
      partition.logStart = logStart
      if (error === ErrorCode.NONE) {
        partition.baseOffset = baseOffset
        partition.logAppendTimeMs = logAppendTimeMs
      }
      try {
        if (this.acks !== 0 || error === ErrorCode.NONE) return this.complete(partition)
        this.deps.traffic.rejected(this.exchange, partition)
        this.closeOnError()
      } catch (failure) {
        this.exchange.connection.failed(failure)
      }
    }
  }

  private complete(partition: ProducePartition): void {
    partition.completed = true
    partition.schemaCheck?.completed(partition)
    if (partition.error !== ErrorCode.NONE) this.deps.traffic.rejected(this.exchange, partition)
    if (partition.error === ErrorCode.NOT_LEADER_OR_FOLLOWER) this.setCurrentLeader(partition)
    // Adapt the error to the request version, because clients treat unknown errors as fatal.
    if (partition.error === ErrorCode.INVALID_TXN_STATE && this.exchange.version >= TRANSACTION_ABORTABLE_SINCE)
      partition.error = ErrorCode.TRANSACTION_ABORTABLE
    if (partition.error === ErrorCode.KAFKA_STORAGE_ERROR && this.exchange.version < STORAGE_ERROR_SINCE)
      partition.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
    this.countDown()
  }

  private countDown(): void {
    if (--this.incomplete > 0) return
    this.deps.traffic.produced(this.exchange, this.partitions)
    if (this.acks !== 0) this.respond()
    else if (!this.closeOnError()) this.whenWritten(() => this.exchange.finishWithoutResponse())
  }

  private setCurrentLeader(partition: ProducePartition): void {
    const { image, failures } = this.deps.broker
    const { topic, topicId, index } = partition
    const known = (topicId === null ? image.topicByName(topic) : image.topics.get(topicId))?.partitions[index]
    if (known !== undefined && failures.liveness(known.leader) === 'alive')
      partition.currentLeader = { leaderId: known.leader, leaderEpoch: known.leaderEpoch }
  }

  /**
   * Closes the connection if a partition failed, which is the only way to report an error with acks=0. Returns true if
   * the connection was closed.
   */
  private closeOnError(): boolean {
    const failed = this.partitions.find(({ error }) => error !== ErrorCode.NONE)
    if (failed === undefined) return false
    const reason = `a produce request with acks=0 to ${failed.topic}-${failed.index} failed: ${errorName(failed.error)}`
    this.exchange.connection.disconnectWithWarning('produce-without-acks', reason)
    this.exchange.finishWithoutResponse()
    return true
  }

  private respond(): void {
    this.cancel()
    let at = 0
    const responses = this.topics.map(({ name, topicId, count }) => ({
      name,
      topicId,
      partitionResponses: this.partitions.slice(at, (at += count)).map((partition) => partition.response()),
    }))
    this.exchange.respond({ responses, throttleTimeMs: 0, nodeEndpoints: this.leaderEndpoints() })
  }

  private leaderEndpoints(): ProduceResponse['nodeEndpoints'] {
    const namesLeaders = this.partitions.some(({ error }) => error === ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (!namesLeaders || this.exchange.version < CURRENT_LEADER_SINCE) return []
    return findEndpoints(
      this.deps,
      this.partitions.map(({ currentLeader }) => currentLeader),
    )
  }
}

/** Authorizes each topic separately. If the transactional id is denied, all topics fail. */
export const produceAccess: AccessRule<ProduceRequest, ProduceResponse> = ({ request, permissions }) => {
  const { transactionalId } = request
  if (transactionalId !== null && !permissions.mayTransactionalId(Operation.WRITE, transactionalId))
    return { topicError: () => ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED }
  return {
    topicError: (name) =>
      permissions.mayTopic(Operation.WRITE, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  }
}
