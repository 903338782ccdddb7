import { TRANSACTION_STATE_TOPIC } from '@millrace/base'
import { brokerConfigValue, parseWhole, type Properties } from '@millrace/settings'
import type { TransactionsConfig } from '@millrace/transactions'
import type { InternalTopicSettings } from '../runtime/internal-topic.ts'

/** The smallest segment size that a topic can have. */
const MIN_SEGMENT_BYTES = 1024 * 1024

export function transactionsConfig(properties: Properties): TransactionsConfig {
  const number = (name: string): number => parseWhole(brokerConfigValue(properties, name))
  return {
    maxTimeoutMs: number('transaction.max.timeout.ms'),
    timeoutCheckMs: number('transaction.abort.timed.out.transaction.cleanup.interval.ms'),
    expirationMs: number('transactional.id.expiration.ms'),
    expirationCheckMs: number('transaction.remove.expired.transaction.cleanup.interval.ms'),
  }
}

/** How `__transaction_state` is created. */
export function transactionTopicSettings(properties: Properties): InternalTopicSettings {
  const number = (name: string): number => parseWhole(brokerConfigValue(properties, name))
  return {
    name: TRANSACTION_STATE_TOPIC,
    partitions: number('transaction.state.log.num.partitions'),
    replicas: number('transaction.state.log.replication.factor'),
    minInSyncReplicas: number('transaction.state.log.min.isr'),
    segmentBytes: Math.max(MIN_SEGMENT_BYTES, number('transaction.state.log.segment.bytes')),
  }
}
