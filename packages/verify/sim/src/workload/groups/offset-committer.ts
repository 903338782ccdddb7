import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { LedgerTransaction } from '@millrace/history-checker'
import { OffsetCommitApi, OffsetFetchApi } from '@millrace/protocol'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import type { SimClient } from '../client.ts'
import { sendRequest, sleep, TransactionalProducer } from '../transactions/transactional-producer.ts'
import type { WireConnection } from '../wire.ts'
import { Coordinator } from './coordinator.ts'

export const INPUT_TOPIC = { name: 'input', partitions: 4 } as const

const GROUP = 'committers'
const PARTITIONS = Array.from({ length: INPUT_TOPIC.partitions }, (_, partition) => partition)
const PRODUCERS = 3
const COMMIT_PERCENT = 75
const RETRY_US = 50_000
/** The timeout exceeds the length of a run, so that the coordinator never aborts a transaction itself. */
const TRANSACTION_TIMEOUT_MS = 900_000

interface Commit {
  readonly partitions: readonly number[]
  readonly transaction: LedgerTransaction | null
}

/**
 * Commits offsets for a group without members, both directly and in overlapping transactions. It sends one request at a
 * time, so it knows the order of the commits and can predict each partition's offset.
 */
export class OffsetCommitter {
  private readonly client: SimClient
  private readonly trace: (text: string) => void
  private readonly coordinator: Coordinator
  private readonly producers = new Map<string, TransactionalProducer>()
  private readonly open = new Map<TransactionalProducer, LedgerTransaction>()
  /** All commits so far. Each uses its index in this array as the committed offset. */
  private readonly commits: Commit[] = []

  constructor(client: SimClient, trace: (text: string) => void) {
    this.client = client
    this.trace = trace
    this.coordinator = new Coordinator(client, GROUP)
    for (let at = 1; at <= PRODUCERS; at++) {
      const transactionalId = `committer-${at}`
      const options = { transactionalId, raisesEpoch: client.draw.chance(70), timeoutMs: TRANSACTION_TIMEOUT_MS }
      this.producers.set(transactionalId, new TransactionalProducer(client, { ...options, codec: 'none' }))
    }
  }

  /** The number of commits that were not aborted. */
  get committed(): number {
    return this.commits.filter(({ transaction }) => transaction?.outcome !== 'aborted').length
  }

  coordinatorHost(): Promise<string> {
    return this.retry(async ({ address }) => address.host)
  }

  /** Commits an offset for some partitions, or ends a transaction. */
  step(): Promise<void> {
    const { draw } = this.client
    const kind = draw.weighted({ direct: 25, transactional: 55, end: this.open.size > 0 ? 20 : 0 })
    if (kind === 'end') return this.endAnyTransaction()
    return kind === 'direct' ? this.commitDirectly() : this.commitInTransaction()
  }

  /** Ends all transactions, and compares the offsets of the group with the commits. */
  async check(): Promise<void> {
    while (this.open.size > 0) await this.endAnyTransaction()
    const offsets = await this.fetchStable()
    for (const partition of PARTITIONS) {
      const expected = this.commits.findLastIndex(
        ({ partitions, transaction }) => partitions.includes(partition) && transaction?.outcome !== 'aborted',
      )
      assertInvariant(
        offsets.get(partition) === expected,
        'last-commit-wins',
        () =>
          `${INPUT_TOPIC.name}-${partition} has the committed offset ${offsets.get(partition)}, expected ${expected}`,
      )
    }
  }

  async commitDirectly(): Promise<void> {
    const partitions = this.drawPartitions()
    const committedOffset = this.record({ partitions, transaction: null })
    const fields = { committedOffset, committedLeaderEpoch: -1, committedMetadata: null }
    const offsets = partitions.map((partitionIndex) => ({ partitionIndex, ...fields }))
    const topics = [{ name: INPUT_TOPIC.name, topicId: ZERO_UUID, partitions: offsets }]
    const member = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
    const request = { groupId: GROUP, ...member, retentionTimeMs: -1, topics }
    await this.retry(async (connection) => {
      const response = await sendRequest(connection, OffsetCommitApi, [2, 9], request)
      return response?.topics[0]?.partitions.every(hasSucceeded) === true ? response : null
    })
  }

  private async commitInTransaction(): Promise<void> {
    const { client, open } = this
    const [transactionalId, producer] = client.draw.pick([...this.producers])
    let transaction = open.get(producer)
    if (transaction === undefined) {
      await producer.prepare()
      const name = `${transactionalId}:${this.commits.length}`
      transaction = { transactionalId, name, invokedUs: client.nowUs, outcome: 'open', writes: [] }
      open.set(producer, transaction)
    }
    const partitions = this.drawPartitions()
    const offset = this.record({ partitions, transaction })
    const offsets = PARTITIONS.map((partition) => (partitions.includes(partition) ? offset : -1))
    if (!(await producer.commitOffsets(this.coordinator, INPUT_TOPIC.name, offsets)))
      await this.endTransaction(producer, transaction, false)
  }

  private endAnyTransaction(): Promise<void> {
    const { draw } = this.client
    const [producer, transaction] = draw.pick([...this.open])
    return this.endTransaction(producer, transaction, draw.chance(COMMIT_PERCENT))
  }

  private async endTransaction(
    producer: TransactionalProducer,
    transaction: LedgerTransaction,
    commit: boolean,
  ): Promise<void> {
    await producer.end(transaction, commit)
    this.open.delete(producer)
    const { name, outcome } = transaction
    this.trace(`${name} is ${outcome}`)
    assertInvariant(!commit || outcome === 'committed', 'commits-succeed', () => `the commit of ${name} was rejected`)
  }

  /** Fetches the committed offsets by partition, waiting until all transaction markers have arrived. */
  private fetchStable(): Promise<ReadonlyMap<number, number>> {
    const topics = [{ name: INPUT_TOPIC.name, topicId: ZERO_UUID, partitionIndexes: PARTITIONS }]
    const groups = [{ groupId: GROUP, memberId: null, memberEpoch: -1, topics }]
    const request = { groupId: '', topics: [], groups, requireStable: true }
    return this.retry(async (connection) => {
      const group = (await sendRequest(connection, OffsetFetchApi, [8, 9], request))?.groups[0]
      const partitions = group?.topics[0]?.partitions ?? []
      if (group?.errorCode !== ErrorCode.NONE || !partitions.every(hasSucceeded)) return null
      return new Map(partitions.map(({ partitionIndex, committedOffset }) => [partitionIndex, committedOffset]))
    })
  }

  private drawPartitions(): readonly number[] {
    const { draw } = this.client
    return [...new Set([draw.pick(PARTITIONS), draw.pick(PARTITIONS)])]
  }

  /** Records a new commit, and returns the unique offset that it must use. */
  private record(commit: Commit): number {
    const offset = this.commits.push(commit) - 1
    const how = commit.transaction === null ? 'directly' : `in ${commit.transaction.name}`
    this.trace(`commits ${offset} for partitions ${commit.partitions.join(', ')} ${how}`)
    return offset
  }

  /** Repeats a request to the group's coordinator until it has a result. */
  private async retry<T>(attempt: (connection: WireConnection) => Promise<T | null>): Promise<T> {
    for (;;) {
      const connection = this.coordinator.connection()
      if (connection !== null) {
        const result = await attempt(connection)
        if (result !== null) return result
        this.coordinator.invalidate()
      }
      await sleep(this.client, RETRY_US)
    }
  }
}

function hasSucceeded({ errorCode }: { readonly errorCode: number }): boolean {
  return errorCode === ErrorCode.NONE
}
