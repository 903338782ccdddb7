import { assert } from '@millrace/base'
import { Transaction } from './transaction.ts'
import { partitionsBytes, transactionalIdBytes } from './transaction-memory.ts'
import type { TransactionRecord } from './transaction-record.ts'

/** The transactional IDs of one partition of `__transaction_state`, with their indexes and their memory. */
export class TransactionTable {
  readonly #all = new Map<string, Transaction>()
  readonly #byProducer = new Map<number, Transaction>()
  readonly #open = new Set<Transaction>()
  #idBytes = 0
  #openBytes = 0
  readonly all: ReadonlyMap<string, Transaction> = this.#all
  readonly open: ReadonlySet<Transaction> = this.#open

  get idBytes(): number {
    return this.#idBytes
  }

  get openBytes(): number {
    return this.#openBytes
  }

  withProducer(producerId: number): Transaction | undefined {
    return this.#byProducer.get(producerId)
  }

  apply({ transactionalId, state }: TransactionRecord): void {
    const known = this.#all.get(transactionalId)
    if (known !== undefined && known.producerId !== state?.producerId) this.#byProducer.delete(known.producerId)
    if (known !== undefined) this.count(known, -1)
    if (state === null) {
      this.#all.delete(transactionalId)
      if (known !== undefined) this.#open.delete(known)
      return
    }
    const transaction = known ?? new Transaction(transactionalId, state)
    transaction.replay(state)
    this.count(transaction, 1)
    this.#all.set(transactionalId, transaction)
    this.#byProducer.set(state.producerId, transaction)
    if (transaction.isOpen) this.#open.add(transaction)
    else this.#open.delete(transaction)
  }

  private count({ transactionalId, log }: Transaction, sign: 1 | -1): void {
    this.#idBytes += sign * transactionalIdBytes(transactionalId, log)
    this.#openBytes += sign * partitionsBytes(log.partitions)
  }

  checkInvariants(): void {
    for (const [producerId, { transactionalId }] of this.#byProducer)
      assert(this.#all.get(transactionalId)?.producerId === producerId, 'the index of producer IDs is outdated')
    for (const transaction of this.#all.values()) {
      transaction.checkInvariants()
      assert(this.#open.has(transaction) === transaction.isOpen, 'the set of open transactions is wrong')
    }
  }
}
