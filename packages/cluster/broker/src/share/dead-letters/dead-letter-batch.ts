import { LIMITS } from '@millrace/base'
import { BATCH_HEADER_BYTES, type BatchRecord, encodeBatch, type NewRecord, recordBytes } from '@millrace/records'
import type { UndeliverableRecords } from '@millrace/share'

/** These messages match Kafka's, because tools use them to tell the causes apart. */
const MESSAGES = {
  rejected: 'Offset rejected by client.',
  exhausted: 'Offset delivery count exceeded the threshold.',
}
const utf8 = new TextEncoder()

/** A record that a share group could not process. */
export interface Failure extends Pick<UndeliverableRecords, 'deliveryCount' | 'cause'> {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Collects dead letters for one record batch. */
export class DeadLetterBatch {
  private readonly timestamp: number
  private readonly maxBytes: number
  private readonly letters: NewRecord[] = []
  private bytes = BATCH_HEADER_BYTES

  constructor(timestamp: number, maxBytes: number) {
    this.timestamp = timestamp
    this.maxBytes = maxBytes
  }

  get isEmpty(): boolean {
    return this.letters.length === 0
  }

  /**
   * Adds a dead letter, and returns the outcome:
   *
   * - `copied`: it contains a copy of `original`.
   * - `bare`: it has only the failure headers, because `original` is missing or too large for any batch.
   * - `full`: nothing was added. An empty batch is never full.
   */
  add(failure: Failure, original: BatchRecord | undefined): 'copied' | 'bare' | 'full' {
    const { timestamp, letters, maxBytes } = this
    const headers = buildHeaders(failure)
    // Unlike Kafka, keep the original headers, so that the record can be sent back to its topic unchanged.
    const copy = original && { ...original, timestamp, headers: [...original.headers, ...headers] }
    const fits = copy !== undefined && BATCH_HEADER_BYTES + recordBytes(copy, 0, 0) <= maxBytes
    const letter = fits ? copyRecord(copy) : { timestamp, key: null, value: null, headers }
    const bytes = this.bytes + recordBytes(letter, 0, letters.length)
    if (!this.isEmpty && bytes > Math.min(maxBytes, LIMITS.deadLetterBatchBytes)) return 'full'
    letters.push(letter)
    this.bytes = bytes
    return fits ? 'copied' : 'bare'
  }

  encode(): Uint8Array {
    return encodeBatch(this.letters)
  }
}

/** Deep-copies a record, because a view would keep its whole source batch in memory. */
function copyRecord({ timestamp, key, value, headers }: BatchRecord): NewRecord {
  const copyBytes = (bytes: Uint8Array | null): Uint8Array | null => bytes && new Uint8Array(bytes)
  const own = headers.map((header) => ({ key: header.key, value: copyBytes(header.value) }))
  return { timestamp, key: copyBytes(key), value: copyBytes(value), headers: own }
}

function buildHeaders({ topic, partition, offset, group, deliveryCount, cause }: Failure): BatchRecord['headers'] {
  const fields = { topic, partition, offset, group, 'delivery.count': deliveryCount, message: MESSAGES[cause] }
  return Object.entries(fields).map(([name, value]) => ({
    key: `__dlq.errors.${name}`,
    value: utf8.encode(String(value)),
  }))
}
