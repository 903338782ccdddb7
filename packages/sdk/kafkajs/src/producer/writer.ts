import type { Producer, ProducerRecord, SendOptions, SentRecord, Transaction } from '@millrace/client'
import type { OutcomeFormat } from '@millrace/client/internal'
import type { Session } from '../session.ts'
import { toRecordMetadata } from './messages.ts'
import type { RecordMetadata } from './types.ts'

/** Passes records to a native producer or its transaction, and reports their outcome as KafkaJS does. */
export class Writer implements OutcomeFormat<RecordMetadata[]> {
  readonly producer: Producer
  private readonly session: Session
  private readonly transaction: Transaction | undefined

  constructor(session: Session, producer: Producer, transaction?: Transaction) {
    this.session = session
    this.producer = producer
    this.transaction = transaction
  }

  write(records: readonly ProducerRecord[], options: SendOptions | undefined): Promise<RecordMetadata[]> {
    const { producer, transaction } = this
    if (transaction === undefined && options === undefined) return producer.sendAllAs(records, this)
    return this.convert((transaction ?? producer).sendAll(records, options), options)
  }

  result(sent: readonly SentRecord[]): RecordMetadata[] {
    return toRecordMetadata(this.producer, sent)
  }

  error(error: unknown): Error {
    return this.session.failure(error)
  }

  private async convert(sending: Promise<readonly SentRecord[]>, options?: SendOptions): Promise<RecordMetadata[]> {
    try {
      const sent = await sending
      return options?.acks === 0 ? [] : this.result(sent)
    } catch (error) {
      throw this.error(error)
    }
  }
}
