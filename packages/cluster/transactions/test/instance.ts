import assert from 'node:assert/strict'
import { ErrorCode } from '@millrace/base'
import type { InitProducerIdResult, ProducerIdentity, TransactionRequest } from '../src/index.ts'
import type { Partition } from './partition.ts'

export const TIMEOUT_MS = 30_000

/** A request without the function that gets the answer. */
export type Asked = TransactionRequest extends infer R
  ? R extends TransactionRequest
    ? Omit<R, 'reply'>
    : never
  : never

/** What an instance can reach. Requests and answers can get lost. */
export interface Network {
  readonly partitions: readonly Partition[]
  /** Asks the coordinator. Returns null if there is no answer. `newInstance` asks for the transactional id without having it. */
  ask(asked: Asked, newInstance?: Instance): unknown
  /** Sends a batch to its leader. Returns the error, or null if there is no answer. */
  write(from: Instance, partition: number, send: () => ErrorCode): ErrorCode | null
  /** The question of a partition leader. Null if the coordinator lets it wait. */
  verify(asked: Asked): unknown
}

interface PartitionsAnswer {
  readonly error: ErrorCode
  /** Those that are not in the transaction; only if the question was about that. */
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
  /** What the client was told. */
  ended: boolean
}

/**
 * An instance of the application, which does what Kafka's clients do: it repeats a request without an answer, and after any other error it asks for a new epoch
 * and begins the next transaction.
 */
export class Instance {
  /** Another instance has asked for the transactional id. */
  mayBeFenced = false
  /** Another instance has got it. */
  isReplaced = false
  isFenced = false
  committed = 0
  private readonly network: Network
  private readonly number: number
  private readonly raisesEpoch: boolean
  private readonly transactions: Transaction[] = []
  private identity = NOBODY
  private sequences = [0, 0, 0]
  /** It asks for its first or its next epoch. */
  private initializes = true

  constructor(network: Network, { number, raisesEpoch }: { readonly number: number; readonly raisesEpoch: boolean }) {
    this.network = network
    this.number = number
    this.raisesEpoch = raisesEpoch
  }

  /** Sends the next request. `choice` draws the next transaction. */
  act(choice: number): void {
    if (this.isFenced) return
    const transaction = this.transactions.at(-1)
    if (this.initializes) this.initialize()
    else if (transaction === undefined || transaction.ended) this.begin(choice)
    else if (transaction.plan.length > 0) this.write(transaction)
    else this.end(transaction)
  }

  /** Each transaction has one outcome in all partitions, which is the one that the client was told. */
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

  /** What the leader of the partition does. */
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

  /** Gives the transaction up. Its outcome is not known, and the next one needs a new epoch. */
  private failed(error: ErrorCode): void {
    if (RETRIABLE.has(error)) return
    this.initializes = true
    this.transactions.push({ name: 'none', commits: false, plan: [], added: new Set(), written: 0, ended: true })
  }
}
