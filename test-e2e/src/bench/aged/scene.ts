// The fixture for the benchmark's steps: the node, the expected log contents, and raw requests that are not retried.
import { setTimeout as sleep } from 'node:timers/promises'
import { errorName, ZERO_UUID } from '@millrace/base'
import type { ProcessNode } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { type Api, FetchApi, ListOffsetsApi, ProduceApi } from '@millrace/protocol'
import { type BatchRecord, isControl, producerId, readRecords, splitBatches } from '@millrace/records'
import { fetchRequest } from '../../harness/cluster/clients/wire.ts'
import { withWire } from '../../harness/cluster/cluster-view.ts'
import { type Contents, MIB } from './contents.ts'

export const LATEST = -1
export const EARLIEST = -2
/** A timeout that never fires. A step that takes too long is aborted by killing its node instead. */
export const LONG_TIMEOUT = { timeoutMs: 3_600_000 } as const

export interface Step {
  readonly name: string
  /** Runs the step, and throws if a response is wrong. */
  run(fixture: Fixture): Promise<void>
}

/** What the directory holds, and what the steps have added. */
export interface Written {
  readonly contents: Contents
  /** The size of each topic before the first start. */
  readonly topicBytes: ReadonlyMap<string, number>
  /** The newest record of `history`. */
  newest: { readonly offset: number; readonly timestamp: number }
  /** The acknowledged records in each partition of `clicks`. */
  clicks: number
}

export interface Reading {
  readonly partition?: number
  readonly isolation?: 'read_committed'
}

export interface Found {
  readonly offset: number
  readonly timestamp: number
  readonly leaderEpoch: number
}

export interface Fetched {
  /** The records from the requested offset on, without transaction markers. */
  readonly records: readonly (BatchRecord & { readonly producerId: number })[]
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: number }[]
}

export class Fixture implements AsyncDisposable {
  readonly node: ProcessNode
  readonly written: Written
  readonly contents: Contents
  readonly client: Client
  private hasEnded = false

  constructor(node: ProcessNode, written: Written) {
    this.node = node
    this.written = written
    this.contents = written.contents
    this.client = createClient({ bootstrap: [`127.0.0.1:${node.port}`] })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.hasEnded = true
    await this.client.close({ timeoutMs: 0 })
  }

  /** Polls until the condition holds. Throws if the step ends or the node exits first. */
  async until(isReached: () => Promise<boolean> | boolean): Promise<void> {
    while (!(await isReached())) {
      if (this.hasEnded || !this.node.running) throw new Error('the node has exited')
      await sleep(50)
    }
  }

  ask<Q, R>(api: Api<Q, R>, version: number, request: Q): Promise<R> {
    return withWire(this.node.port, (wire) => wire.ask(api, version, request, LONG_TIMEOUT.timeoutMs))
  }

  async listOffset(name: string, timestamp: number, { partition = 0, isolation }: Reading = {}): Promise<Found> {
    const { topics } = await this.ask(ListOffsetsApi, 9, {
      replicaId: -1,
      isolationLevel: isolation === undefined ? 0 : 1,
      topics: [{ name, partitions: [{ partitionIndex: partition, currentLeaderEpoch: -1, timestamp }] }],
      timeoutMs: 0,
    })
    const found = expectSuccess(`ListOffsets of ${name}`, topics[0]?.partitions[0])
    return { offset: found.offset, timestamp: found.timestamp, leaderEpoch: found.leaderEpoch }
  }

  /** Sends one Fetch with a consumer's default size limits. */
  async fetch(topic: string, fetchOffset: number, { partition = 0, isolation }: Reading = {}): Promise<Fetched> {
    const { responses } = await this.ask(FetchApi, 11, {
      ...fetchRequest([topic], { partition, fetchOffset, maxBytes: MIB }),
      maxWaitMs: LONG_TIMEOUT.timeoutMs,
      isolationLevel: isolation === undefined ? 0 : 1,
    })
    const found = expectSuccess(`Fetch of ${topic}`, responses[0]?.partitions[0])
    const records = [...splitBatches(found.records ?? new Uint8Array())]
      .filter((batch) => !isControl(batch, 0))
      .flatMap((batch) => readRecords(batch, 0).map((record) => ({ ...record, producerId: producerId(batch, 0) })))
    return { records: records.filter(({ offset }) => offset >= fetchOffset), aborted: found.abortedTransactions ?? [] }
  }

  /**
   * Sends the batch to each of the partitions. Returns, for each partition, the base offset or the name of the error.
   */
  async produce(name: string, records: Uint8Array, partitions: readonly number[] = [0]): Promise<(number | string)[]> {
    const { responses } = await this.ask(ProduceApi, 9, {
      transactionalId: null,
      acks: -1,
      ...LONG_TIMEOUT,
      topicData: [{ name, topicId: ZERO_UUID, partitionData: partitions.map((index) => ({ index, records })) }],
    })
    const answers = responses[0]?.partitionResponses ?? []
    return answers.map(({ errorCode, baseOffset }) => (errorCode === 0 ? baseOffset : errorName(errorCode)))
  }
}

/** Throws unless the response exists and has no error. */
export function expectSuccess<T extends { readonly errorCode: number }>(what: string, answer: T | undefined): T {
  if (answer?.errorCode === 0) return answer
  throw new Error(`${what}: ${answer === undefined ? 'no answer' : errorName(answer.errorCode)}`)
}

/** Throws unless the two are the same in JSON. */
export function expectSame(what: string, found: unknown, expected: unknown): void {
  const [is, should] = [found, expected].map((value) => JSON.stringify(value) ?? 'nothing') as [string, string]
  if (is !== should) throw new Error(`${what}: ${is.slice(0, 100)} instead of ${should.slice(0, 100)}`)
}
