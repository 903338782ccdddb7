import { ErrorCode } from '@millrace/base'
import { type AppendedBatch, ProducerStates, type TransactionMarkers } from '../src/index.ts'
import { batch, marker } from './batches.ts'

export interface Written {
  /** The name of the client's transaction, or null for a marker. */
  readonly transaction: string | null
  readonly batch: AppendedBatch
}

/** The leader of a partition, and its log. */
export class Partition {
  readonly index: number
  readonly log: Written[] = []
  private readonly producers = new ProducerStates()

  constructor(index: number) {
    this.index = index
  }

  get length(): number {
    return this.log.length
  }

  get isOpen(): boolean {
    return this.producers.firstOpenOffset !== Infinity
  }

  isInTransaction(identity: { readonly producerId: number; readonly producerEpoch: number }): boolean {
    return this.producers.isInTransaction(identity)
  }

  append(fields: Partial<AppendedBatch>, transaction: string): ErrorCode {
    const produced = batch({ ...fields, transactional: true, baseOffset: this.length })
    const verdict = this.producers.check(produced, 'transaction')
    if (verdict.outcome === 'refused') return verdict.error
    if (verdict.outcome === 'accepted') this.write({ transaction, batch: produced })
    return ErrorCode.NONE
  }

  end({ producerId, producerEpoch, commit, raisedEpoch }: TransactionMarkers, coordinatorEpoch: number): void {
    if (this.producers.checkMarker({ producerId, producerEpoch, coordinatorEpoch, raisedEpoch }) !== ErrorCode.NONE)
      return
    const ended = marker({ producerId, producerEpoch, coordinatorEpoch, aborts: !commit, baseOffset: this.length })
    if (this.producers.check(ended, 'coordinator').outcome === 'accepted')
      this.write({ transaction: null, batch: ended })
  }

  /** Returns, for each of a transaction's batches in this partition, whether it was committed. */
  outcomesOf(transaction: string): boolean[] {
    return this.log.flatMap((written, at) => {
      if (written.transaction !== transaction) return []
      const { producerId } = written.batch
      const end = this.log
        .slice(at)
        .find((entry) => entry.transaction === null && entry.batch.producerId === producerId)
      return [end !== undefined && !end.batch.aborts]
    })
  }

  private write(written: Written): void {
    this.log.push(written)
    this.producers.appended(written.batch, 0)
  }
}
