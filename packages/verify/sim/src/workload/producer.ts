import type { Operation } from '@millrace/history-checker'
import { ErrorCode } from '@millrace/base'
import { ProduceApi, type ProduceResponse } from '@millrace/protocol'
import type { PartitionView } from './cluster-view.ts'
import type { Role, SimClient } from './client.ts'
import { excludesWrite, isRetriable } from './outcomes.ts'
import {
  findPartitionResponse,
  type Batch,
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

const RETRIES = 3

/** An in-flight batch. */
interface Sending extends Batch {
  triesLeft: number
  repeated: boolean
}

/**
 * A producer without idempotence. It sends batches of unique values. Some producers retry a request that got no
 * response, so that the values may be in the log twice.
 */
export class Producer implements Role {
  private readonly client: SimClient
  private readonly options: ProduceOptions
  private readonly inFlight: number
  private readonly retries: boolean
  private readonly sending = new Set<Sending>()
  private nextValue = 0

  /** A `careful` producer always uses acks=all. */
  constructor(client: SimClient, { careful }: { readonly careful: boolean } = { careful: false }) {
    const { draw, context } = client
    const { rates } = context
    const acks = careful || draw.chance(rates.acksAllPercent) ? -1 : draw.pick([1, 1, 0] as const)
    this.client = client
    this.inFlight = draw.pick([1, 1, 3, 8])
    this.retries = acks !== 0 && draw.chance(rates.retryPercent)
    this.options = { acks, codecs: rates.codecs, timeoutMs: draw.pick([300, 1_500, 30_000]) }
    client.after(0, () => this.tick())
  }

  get busy(): boolean {
    return this.sending.size > 0
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  died(): void {
    for (const batch of this.sending) endBatch(this.client, batch, 'info')
    this.sending.clear()
  }

  private tick(): void {
    const { client } = this
    const { draw, context } = client
    if (!context.quiet && this.sending.size < this.inFlight) this.send()
    client.after(draw.chance(2) ? context.rates.thinkMeanUs * 20 : draw.around(context.rates.thinkMeanUs), () =>
      this.tick(),
    )
  }

  private send(): void {
    const destination = drawDestination(this.client)
    if (destination === null) return
    const { connection, partitions } = destination
    this.request(
      connection,
      partitions.map((partition) => this.newBatch(partition)),
    )
  }

  private newBatch(partition: PartitionView): Sending {
    const { client, options } = this
    const values = drawValues(client, this.nextValue)
    this.nextValue += values.length
    const batch = beginBatch(client, partition, values, options)
    const sending = { ...batch, triesLeft: this.retries ? RETRIES : 0, repeated: false }
    this.sending.add(sending)
    return sending
  }

  private request(connection: WireConnection, batches: readonly Sending[]): void {
    const { options } = this
    const version = produceVersion(connection, options)
    for (const { operation, repeated } of batches) {
      operation.copies = (operation.copies ?? 0) + 1
      operation.connection = repeated ? -1 : connection.id
    }
    const request = produceRequest(batches, options)
    if (options.acks === 0) {
      connection.sendOneWay(ProduceApi, version, request)
      for (const batch of batches) this.finish(batch, 'info')
    } else
      connection.request(ProduceApi, version, request, (response) => this.handleResponse(batches, response, version))
  }

  private handleResponse(batches: readonly Sending[], response: ProduceResponse | null, version: number): void {
    if (response === null) this.client.view.invalidate()
    for (const batch of batches) {
      if (response === null) this.unknown(batch)
      else this.completeBatch(batch, findPartitionResponse(batch, response), version)
    }
  }

  private completeBatch(batch: Sending, answer: Produced, version: number): void {
    const { operation } = batch
    const { errorCode } = answer
    if (errorCode === ErrorCode.NONE) {
      assignOffsets(batch, answer)
      return this.finish(batch, 'ok')
    }
    operation.error = errorCode
    if (excludesWrite(errorCode, this.options.acks, version)) operation.copies = (operation.copies ?? 1) - 1
    if (!isRetriable(errorCode)) return this.finish(batch, operation.copies === 0 ? 'fail' : 'info')
    this.client.view.invalidate()
    this.unknown(batch)
  }

  /** Retries the batch, or completes the operation with an unknown result. */
  private unknown(batch: Sending): void {
    const { client } = this
    if (batch.triesLeft === 0 || client.context.quiet)
      return this.finish(batch, batch.operation.copies === 0 ? 'fail' : 'info')
    batch.triesLeft--
    batch.repeated = true
    client.after(client.draw.between(20_000, 200_000), () => this.retry(batch))
  }

  private retry(batch: Sending): void {
    const { client } = this
    const { topic, partition } = batch.operation
    const connection = client.connectionTo(client.view.find(topic, partition)?.leader ?? -1)
    if (connection === null) this.unknown(batch)
    else this.request(connection, [batch])
  }

  private finish(batch: Sending, outcome: Operation['outcome']): void {
    this.sending.delete(batch)
    endBatch(this.client, batch, outcome)
  }
}
