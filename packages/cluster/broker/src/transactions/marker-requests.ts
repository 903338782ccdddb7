import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@millrace/protocol'
import type { GroupCoordinator } from '../coordinators/groups/group-coordinator.ts'
import type { Replicas } from '../types.ts'
import type { TransactionMarker } from './types.ts'

export interface MarkerRequestDeps {
  readonly replicas: Replicas
  readonly groups: GroupCoordinator
}

/**
 * WriteTxnMarkers: ends transactions in partitions that this broker leads. Responds when the markers are committed, or
 * can't be written.
 */
export function writeMarkers(
  deps: MarkerRequestDeps,
  { markers }: WriteTxnMarkersRequest,
  respond: (response: WriteTxnMarkersResponse) => void,
): void {
  let open = 1
  const ended = (): void => {
    if (--open === 0) respond({ markers: results })
  }
  const results = markers.map(({ topics, transactionResult, transactionVersion, ...producer }) => {
    const marker = { ...producer, commit: transactionResult, raisedEpoch: transactionVersion >= 2 }
    return {
      producerId: producer.producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => {
          const result = { partitionIndex, errorCode: ErrorCode.NONE as ErrorCode }
          open++
          writeMarker(deps, { topic: name, partition: partitionIndex }, marker, (error) => {
            result.errorCode = error
            ended()
          })
          return result
        }),
      })),
    }
  })
  ended()
}

// oxlint-disable-next-line max-params -- the partition, the marker and the callback.
export function writeMarker(
  { replicas, groups }: MarkerRequestDeps,
  { topic, partition }: { readonly topic: string; readonly partition: number },
  marker: TransactionMarker,
  done: (error: ErrorCode) => void,
): void {
  // The group coordinator writes markers for `__consumer_offsets`, because the marker makes the transaction's offsets
  // visible.
  if (topic === OFFSETS_TOPIC) return groups.endTransaction(partition, marker, done)
  const replica = replicas.find(topic, partition)
  if (typeof replica === 'number') done(replica)
  else replica.transactions.end(marker, done)
}
