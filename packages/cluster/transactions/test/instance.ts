import assert from 'node:assert/strict'
import { ErrorCode } from '@millrace/base'
import type { InitProducerIdResult, ProducerIdentity, TransactionRequest } from '../src/index.ts'
import type { Partition } from './partition.ts'

export const TIMEOUT_MS = 30_000

/** A request without its `reply` callback. */
export type Asked = TransactionRequest extends infer R
  ? R extends TransactionRequest
    ? Omit<R, 'reply'>
    : never
  : never

/** An instance's connection to the cluster. Requests and responses can be lost. */
export interface Network {
  readonly partitions: readonly Partition[]
  /**
   * Sends a request to the coordinator, and returns null if there is no response. `newInstance` is set if the sender is
   * taking over the transactional ID.
   */
  ask(asked: Asked, newInstance?: Instance): unknown
  /** Sends a batch to its leader. Returns the error code, or null if there is no response. */
  write(from: Instance, partition: number, send: () => ErrorCode): ErrorCode | null
  /** Sends a partition leader's request to the coordinator. Returns null if the response is deferred. */
  verify(asked: Asked): unknown
}

interface PartitionsAnswer {
  readonly error: ErrorCode
  /** The partitions that are not in the transaction. Only verification responses have this field. */
  readonly missing?: readonly unknown[]
}

const NOBODY: ProducerIdentity = { producerId: -1, producerEpoch: -1 }
const RETRIABLE: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
])

interface Transaction {
  readonly name: string
  readonly commits: boolean
  /** The partitions that are still to be written. */
  readonly plan: number[]
  readonly added: Set<number>
  written: number
  /** Whether the client was told that the transaction ended. */
  ended: boolean
}

/**
 * An application instance that behaves like Kafka's clients. It retries a request that gets no response. After any
 * other error, it requests a new epoch and starts the next transaction.
 */
export class Instance {
  /** Whether another instance has requested the transactional ID. */
  mayBeFenced = false
  /** Whether another instance has obtained the transactional ID. */
  isReplaced = false
  isFenced = false
  committed = 0
  private readonly network: Network
  private readonly number: number
  private readonly raisesEpoch: boolean
  private readonly transactions: Transaction[] = []
  private identity = NOBODY
  private sequences = [0, 0, 0]
  /** Whether the instance is requesting its first or next epoch. */
  private initializes = true

  constructor(network: Network, { number, raisesEpoch }: { readonly number: number; readonly raisesEpoch: boolean }) {
    this.network = network
    this.number = number
    this.raisesEpoch = raisesEpoch
  }

  /** Sends the next request. `choice` is a random number that shapes the next transaction. */
  act(choice: number): void {
    if (this.isFenced) return
    const transaction = this.transactions.at(-1)
    if (this.initializes) this.initialize()
    else if (transaction === undefined || transaction.ended) this.begin(choice)
    else if (transaction.plan.length > 0) this.write(transaction)
    else this.end(transaction)
  }

  /**
   * Asserts that each transaction has the same outcome in all partitions, and that it matches what the client was told.
   */
  checkOutcomes(partitions: readonly Partition[]): void {
    for (const { name, commits, ended, written } of this.transactions) {
      const outcomes = partitions.flatMap((partition) => partition.outcomesOf(name))
      assert(new Set(outcomes).size < 2, `transaction ${name} is committed in one partition and aborted in another`)
      if (!ended) continue
      assert(
        outcomes.every((committed) => committed === commits),
        `transaction ${name} has another outcome than its client was told`,
      )
      assert(!commits || outcomes.length === written, `transaction ${name} has lost or repeated records`)
    }
  }

  private initialize(): void {
    const isNew = this.identity === NOBODY
    const asked = { kind: 'initProducer', transactionalId: '', ...this.identity, timeoutMs: TIMEOUT_MS } as const
    const answer = (isNew ? this.network.ask(asked, this) : this.network.ask(asked)) as InitProducerIdResult | null
    if (answer === null || RETRIABLE.has(answer.error)) return
    if (answer.error === ErrorCode.NONE) {
      this.use(answer)
      this.initializes = false
    } else this.fenced(answer.error)
  }

  private fenced(error: ErrorCode): void {
    assert(this.mayBeFenced, `error ${error} although nobody else has asked for the transactional id`)
    this.isFenced = true
  }

  private use({ producerId, producerEpoch }: ProducerIdentity): void {
    if (producerId !== this.identity.producerId || producerEpoch !== this.identity.producerEpoch)
      this.sequences = [0, 0, 0]
    this.identity = { producerId, producerEpoch }
  }

  private begin(choice: number): void {
    const plan = Array.from({ length: 1 + (choice % 4) }, (_, at) => (choice + at * (choice % 3)) % 3)
    const name = `${this.number}/${this.transactions.length}`
    this.transactions.push({ name, commits: choice % 3 !== 0, plan, added: new Set(), written: 0, ended: false })
  }

  private write(transaction: Transaction): void {
    const { plan, added, name } = transaction
    const partition = plan[0] as number
    if (!this.raisesEpoch && !added.has(partition)) {
      const answer = this.network.ask(this.addition(partition)) as PartitionsAnswer | null
      if (answer?.error === ErrorCode.NONE) added.add(partition)
      else if (answer !== null) this.failed(answer.error)
      return
    }
    const { identity } = this
    const baseSequence = this.sequences[partition] as number
    const error = this.network.write(this, partition, () => this.send(partition, { ...identity, baseSequence }, name))
    if (error === ErrorCode.NONE) {
      plan.shift()
      this.sequences[partition] = baseSequence + 1
      transaction.written++
    } else if (error !== null) this.failed(error)
  }

  private addition(partition: number) {
    const partitions = [{ topic: 'orders', partitions: [partition] }]
    const { identity, raisesEpoch } = this
    return { kind: 'addPartitions', transactionalId: '', ...identity, partitions, raisesEpoch } as const
  }

  /** Handles a batch as the partition's leader would. */
  private send(
    partition: number,
    batch: ProducerIdentity & { readonly baseSequence: number },
    name: string,
  ): ErrorCode {
    const leader = this.network.partitions[partition] as Partition
    const { producerId, producerEpoch } = batch
    if (!leader.isInTransaction(batch)) {
      const asked = { ...this.addition(partition), producerId, producerEpoch }
      const request = this.raisesEpoch ? asked : ({ ...asked, kind: 'verifyPartitions' } as const)
      const answer = this.network.verify(request) as PartitionsAnswer | null
      if (answer === null) return ErrorCode.CONCURRENT_TRANSACTIONS
      if (answer.error !== ErrorCode.NONE) return answer.error
      if ((answer.missing ?? []).length > 0) return ErrorCode.INVALID_TXN_STATE
    }
    return leader.append(batch, name)
  }

  private end(transaction: Transaction): void {
    const { identity, raisesEpoch } = this
    const asked = {
      kind: 'endTransaction',
      transactionalId: '',
      ...identity,
      commit: transaction.commits,
      raisesEpoch,
    } as const
    const answer = this.network.ask(asked) as InitProducerIdResult | null
    if (answer === null) return
    if (answer.error !== ErrorCode.NONE) return this.failed(answer.error)
    transaction.ended = true
    if (transaction.commits) this.committed++
    this.use(answer)
  }

  /**
   * Handles an error response. Unless the error is retriable, the instance abandons the transaction without knowing its
   * outcome, and requests a new epoch for the next one.
   */
  private failed(error: ErrorCode): void {
    if (RETRIABLE.has(error)) return
    this.initializes = true
    this.transactions.push({ name: 'none', commits: false, plan: [], added: new Set(), written: 0, ended: true })
  }
}
