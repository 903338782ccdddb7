import type { CoordinatorRecord } from '@millrace/base'
import {
  array,
  decodeFrom,
  decodeVersioned,
  encodeTo,
  encodeVersioned,
  ignorable,
  int16,
  int32,
  int64,
  int8,
  message,
  nullableArray,
  Reader,
  record,
  string,
  struct,
  tagged,
  type TypeOf,
  Writer,
} from '@millrace/codec'

/** The states of a transactional id, with the numbers that Kafka stores. */
export const TransactionStatus = {
  Empty: 0,
  Ongoing: 1,
  PrepareCommit: 2,
  PrepareAbort: 3,
  CompleteCommit: 4,
  CompleteAbort: 5,
} as const
export type TransactionStatus = (typeof TransactionStatus)[keyof typeof TransactionStatus]

const KEY = record({ type: 0, name: 'transaction', versions: [0, 0], fields: { transactionalId: string } })

/** Far above the tags of Kafka, which counts them from 0. */
const OWN_TAG = 10_000
const NOT_RECORDED = -2

/** A value of `__transaction_state`, in Kafka's format. Version 1 is written; Kafka reads it since 3.5. */
const VALUE = message({
  name: 'TransactionLogValue',
  versions: [0, 1],
  flexible: 1,
  fields: {
    producerId: int64,
    producerEpoch: int16,
    timeoutMs: int32,
    status: int8,
    /** Null when there is no transaction. */
    partitions: nullableArray(struct({ topic: string, partitions: array(int32) })),
    lastUpdateMs: int64,
    /** When the transaction began; -1 before the first one. */
    startMs: int64,
    /** The producer id before the last change. A producer whose id was replaced retries its request with it. */
    previousProducerId: ignorable(tagged(0, 1, int64, -1)),
    /** The id that replaces `producerId` when the transaction is complete, because its epochs are exhausted; else -1. */
    nextProducerId: ignorable(tagged(1, 1, int64, -1)),
    /** 2 if the client ended the last transaction with a version that bumps the epoch (KIP-890). */
    clientVersion: ignorable(tagged(2, 1, int16, 0)),
    nextProducerEpoch: ignorable(tagged(3, 1, int16, -1)),
    /**
     * Not in Kafka's records, and skipped by Kafka. The epoch before the last change, if its producer may have missed the response and retries its request;
     * -1 if that producer is fenced.
     */
    replacedEpoch: ignorable(tagged(OWN_TAG, 1, int16, NOT_RECORDED)),
    /** Not in Kafka's records either. For how long coordinators have seen the transaction open, by their own clocks. */
    openMs: ignorable(tagged(OWN_TAG + 1, 1, int32, 0)),
  },
})
const WRITTEN_VERSION = 1

type StoredState = TypeOf<typeof VALUE>
type OwnField = 'replacedEpoch' | 'openMs'

/** What the log holds about a transactional id. Records of earlier versions lack Millrace's own fields. */
export type TransactionState = Omit<StoredState, OwnField> & Partial<Pick<StoredState, OwnField>>
export type TransactionPartitions = NonNullable<StoredState['partitions']>

/** The state of a transactional id that was never used. */
export const NEW_STATE: TransactionState = {
  producerId: -1,
  producerEpoch: 0,
  timeoutMs: 0,
  status: TransactionStatus.Empty,
  partitions: null,
  lastUpdateMs: -1,
  startMs: -1,
  previousProducerId: -1,
  nextProducerId: -1,
  clientVersion: 0,
  nextProducerEpoch: -1,
}

/** A null state removes the transactional id. */
export interface TransactionRecord {
  readonly transactionalId: string
  readonly state: TransactionState | null
}

/** Throws `EncodeError` if the id is too long. */
export function encodeTransactionRecord({ transactionalId, state }: TransactionRecord): CoordinatorRecord {
  const key = new Writer()
  key.int16(KEY.type)
  encodeTo(KEY, 0, { transactionalId }, key)
  if (state === null) return { key: key.bytes(), value: null }
  return {
    key: key.bytes(),
    value: encodeVersioned(VALUE, WRITTEN_VERSION, { replacedEpoch: NOT_RECORDED, openMs: 0, ...state }),
  }
}

/** Returns null for record types of newer brokers. Throws `DecodeError` if the bytes are invalid. */
export function decodeTransactionRecord(key: Uint8Array, value: Uint8Array | null): TransactionRecord | null {
  const reader = new Reader(key)
  if (reader.int16() !== KEY.type) return null
  const { transactionalId } = decodeFrom(KEY, 0, reader)
  reader.expectEnd()
  if (value === null) return { transactionalId, state: null }
  const { replacedEpoch, openMs, ...state } = decodeVersioned(VALUE, value).value
  const own = { ...(replacedEpoch !== NOT_RECORDED && { replacedEpoch }), ...(openMs > 0 && { openMs }) }
  return { transactionalId, state: { ...state, ...own } }
}
