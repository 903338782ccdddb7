import { type Operation, type ProducerSequence, Violation } from '@millrace/history-checker'
import { ErrorCode } from '@millrace/base'
import { InitProducerIdApi, type InitProducerIdResponse, ProduceApi, type ProduceResponse } from '@millrace/protocol'
import type { Role, SimClient } from './client.ts'
import type { PartitionView } from './cluster-view.ts'
import { excludesWrite, isRetriable } from './outcomes.ts'
import { Lane, type SequencedBatch } from './producer-lane.ts'
import {
  findPartitionResponse,
  beginBatch,
  drawDestination,
  drawValues,
  endBatch,
  assignOffsets,
  type Produced,
  produceRequest,
  type ProduceOptions,
  produceVersion,
} from './produce-request.ts'
import type { WireConnection } from './wire.ts'

/** The maximum number of in-flight batches for a partition. Brokers remember the last five batches of a producer. */
const MAX_IN_FLIGHT = 5
/**
 * The percentage of producers that reset their sequence numbers by requesting a new producer ID. The rest request a
 * higher epoch.
 */
const FRESH_ID_PERCENT = 25
/**
 * The approximate interval between a partition's first batches. This imitates the burst from a producer that was
 * waiting for a new topic.
 */
const BURST_US = 20_000
const RETRY_US = 200_000
const S = 1_000_000

/**
 * An idempotent producer, as in Kafka's clients, which writes each value at most once. It retries an unacknowledged
 * batch with the same sequence number, even across leader changes, while later batches wait. After abandoning a batch,
 * it switches to a new epoch.
 */
export class IdempotentProducer implements Role {
  private readonly client: SimClient
  private readonly options: ProduceOptions
  private readonly inFlight: number
  /** How long a batch is retried. */
  private readonly deliveryTimeoutUs: number
  private readonly lanes = new Map<PartitionView, Lane>()
  /** The producer ID and epoch, or null until a broker has assigned them. */
  private identity: Pick<ProducerSequence, 'producerId' | 'epoch'> | null = null
  private asking: Operation | null = null
  private nextValue = 0

  constructor(client: SimClient) {
    const { draw, context } = client
    this.client = client
    this.options = { acks: -1, codecs: context.rates.codecs, timeoutMs: draw.pick([300, 1_500, 30_000]) }
    this.inFlight = draw.pick([1, 3, MAX_IN_FLIGHT, MAX_IN_FLIGHT])
    this.deliveryTimeoutUs = draw.pick([1, 120, 120]) * S
    client.after(0, () => this.tick())
  }

  get busy(): boolean {
    return this.asking !== null || this.lanesInUse().length > 0
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  died(): void {
    if (this.asking !== null) this.endInit(this.asking, 'info')
    for (const { queue } of this.lanes.values()) for (const batch of queue) endBatch(this.client, batch, 'info')
    this.lanes.clear()
  }

  private tick(): void {
    const { client } = this
    const { draw, context } = client
    if (!context.quiet) {
      if (context.rates.watchesTopics) client.view.invalidate()
      if (this.identity === null) this.initProducerId()
      else this.send(this.identity)
    }
    client.after(draw.chance(2) ? context.rates.thinkMeanUs * 20 : draw.around(context.rates.thinkMeanUs), () =>
      this.tick(),
    )
  }

  // Producer id and epoch.

  private initProducerId(): void {
    const { client } = this
    const connection = this.asking === null ? client.connections.to(client.view.anyAddress()) : null
    if (connection === null) return
    const operation: Operation = {
      client: client.name,
      kind: 'init-producer',
      invokedUs: client.nowUs,
      endedUs: Number.POSITIVE_INFINITY,
      outcome: 'info',
      topic: '',
      partition: -1,
      values: [],
    }
    client.context.begun(operation)
    this.asking = operation
    const request = { transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 }
    const version = connection.version(InitProducerIdApi)
    connection.request(InitProducerIdApi, version, request, (response) => this.onProducerId(operation, response))
  }

  private onProducerId(operation: Operation, response: InitProducerIdResponse | null): void {
    if (response !== null && response.errorCode === ErrorCode.NONE) {
      const { producerId, producerEpoch: epoch } = response
      this.identity = { producerId, epoch }
      operation.numbered = { producerId, epoch, sequence: 0 }
      return this.endInit(operation, 'ok')
    }
    if (response !== null) operation.error = response.errorCode
    // The broker returned no producer ID, so retry after a delay.
    this.client.after(RETRY_US, () => this.endInit(operation, 'info'))
  }

  private endInit(operation: Operation, outcome: Operation['outcome']): void {
    this.asking = null
    operation.outcome = outcome
    operation.endedUs = this.client.nowUs
    this.client.context.ended(operation)
  }

  /** Starts new sequence numbers after a batch is abandoned, because that batch may still be written. */
  private resetSequences(): void {
    const { identity, client } = this
    if (identity === null) return
    const { producerId, epoch } = identity
    this.identity = client.draw.chance(FRESH_ID_PERCENT) ? null : { producerId, epoch: epoch + 1 }
  }

  // New batches.

  private send(identity: Pick<ProducerSequence, 'producerId' | 'epoch'>): void {
    const destination = drawDestination(this.client)
    if (destination === null) return
    const { connection, partitions } = destination
    const lanes = partitions.map((each) => this.laneOf(each)).filter((lane) => lane.mayTake(this.inFlight))
    const batches = lanes.map((lane) => this.newBatch(lane, identity))
    if (batches.length > 0) this.request(connection, batches)
  }

  private laneOf(view: PartitionView): Lane {
    let lane = this.lanes.get(view)
    if (lane !== undefined) return lane
    this.lanes.set(view, (lane = new Lane(view)))
    for (let more = 1; more < this.inFlight; more++)
      this.client.after(this.client.draw.around(BURST_US), () => this.sendTo(lane))
    return lane
  }

  private sendTo(lane: Lane): void {
    const { client, identity } = this
    const connection = client.connectionTo(lane.view.leader)
    if (identity !== null && connection !== null && !client.context.quiet && lane.mayTake(this.inFlight))
      this.request(connection, [this.newBatch(lane, identity)])
  }

  private newBatch(lane: Lane, identity: Pick<ProducerSequence, 'producerId' | 'epoch'>): SequencedBatch {
    const { client, options } = this
    const values = drawValues(client, this.nextValue)
    this.nextValue += values.length
    const numbered = lane.number(values.length, identity)
    return lane.add(
      beginBatch(client, lane.view, values, { ...options, numbered }),
      client.nowUs + this.deliveryTimeoutUs,
    )
  }

  private lanesInUse(): readonly Lane[] {
    return [...this.lanes.values()].filter(({ queue }) => queue.length > 0)
  }

  // In-flight batches.

  private request(connection: WireConnection, batches: readonly SequencedBatch[]): void {
    const version = produceVersion(connection, this.options)
    for (const batch of batches) {
      const { operation, repeated } = batch
      batch.waiting = false
      batch.wasInOrder = batch.lane.isNext(batch)
      batch.sent = { broker: batch.lane.view.leader, invokedUs: this.client.nowUs }
      batch.possibleWrites++
      operation.copies = 1
      operation.connection = repeated ? -1 : connection.id
    }
    connection.request(ProduceApi, version, produceRequest(batches, this.options), (response) =>
      this.handleResponse(batches, response, version),
    )
  }

  private handleResponse(batches: readonly SequencedBatch[], response: ProduceResponse | null, version: number): void {
    if (response === null) this.client.view.invalidate()
    for (const batch of batches) {
      if (response === null) this.reenqueue(batch)
      else this.completeBatch(batch, findPartitionResponse(batch, response), version)
    }
  }

  private completeBatch(batch: SequencedBatch, answer: Produced, version: number): void {
    const { operation, lane } = batch
    const { errorCode } = answer
    if (errorCode === ErrorCode.NONE) {
      assignOffsets(batch, answer)
      lane.ackedEnd = Math.max(lane.ackedEnd, answer.baseOffset + operation.values.length)
      return this.finish(batch, 'ok')
    }
    operation.error = errorCode
    this.checkErrorAllowed(batch, errorCode)
    if (errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER || excludesWrite(errorCode, -1, version))
      batch.possibleWrites--
    if (errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER || isRetriable(errorCode)) {
      this.client.view.invalidate()
      this.reenqueue(batch)
    } else this.giveUp(batch)
  }

  /** Checks for errors that a correct producer must never get. */
  private checkErrorAllowed(batch: SequencedBatch, error: number): void {
    const { operation, lane } = batch
    const topicPartition = `${operation.topic}-${operation.partition}`
    if (NEVER.has(error))
      throw new Violation(
        'producer-refused',
        `a batch to ${topicPartition} was rejected with error ${error}, although the producer has followed the protocol`,
      )
    const isDenied = error === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && batch.wasInOrder
    batch.falseRejections = isDenied ? batch.falseRejections + 1 : 0
    const { topic, partition } = operation
    if (isDenied)
      this.client.context.denied?.({ kind: 'out-of-order', topic, partition, offset: lane.ackedEnd, ...batch.sent })
  }

  /** Retries the batch with the same sequence number. */
  private reenqueue(batch: SequencedBatch): void {
    const { client } = this
    const { lane } = batch
    const isOver = client.nowUs >= batch.untilUs || batch.falseRejections >= MAX_DENIALS
    if (lane.broken || isOver || client.context.quiet) return this.giveUp(batch)
    batch.repeated = true
    batch.waiting = true
    client.after(client.draw.between(20_000, 200_000), () => this.retry(lane))
  }

  /** Retries only the oldest batch. The others follow when it is acknowledged. */
  private retry(lane: Lane): void {
    const { client } = this
    const [head] = lane.queue
    if (head === undefined || !head.waiting) return
    if (client.context.quiet) return this.giveUp(head)
    const connection = client.connectionTo(lane.view.leader)
    if (connection === null) this.reenqueue(head)
    else this.request(connection, [head])
  }

  /** Abandons a batch, along with the later batches that cannot be written without it. */
  private giveUp(batch: SequencedBatch): void {
    const { lane } = batch
    if (!lane.broken) this.resetSequences()
    lane.broken = true
    const ends = [batch, ...lane.queue.filter((other) => other !== batch && other.waiting)]
    for (const abandoned of ends) this.finish(abandoned, abandoned.possibleWrites === 0 ? 'fail' : 'info')
  }

  private finish(batch: SequencedBatch, outcome: Operation['outcome']): void {
    const { lane } = batch
    lane.remove(batch)
    endBatch(this.client, batch, outcome)
    if (lane.queue.length > 0 && lane.queue[0]?.waiting === true) this.client.after(0, () => this.retry(lane))
  }
}

const NEVER: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.INVALID_RECORD,
])

/**
 * How many OUT_OF_ORDER_SEQUENCE_NUMBER errors to tolerate, since they may come from a stale leader. After that many,
 * the producer assumes that earlier batches were lost, and resets its sequence numbers (KIP-360).
 */
const MAX_DENIALS = 20
