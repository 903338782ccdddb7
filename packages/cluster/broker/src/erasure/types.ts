import type { Uuid } from '@millrace/base'
import type { DescribeErasuresResponse, EraseRecordsRequest, EraseRecordsResponse } from '@millrace/protocol'

/** Erasures, as clients and restores see them. */
export interface BrokerErasures {
  /** Records an erasure. It reads the keys before it returns, so their memory may be reused at once. */
  erase(request: EraseRecordsRequest): Promise<EraseRecordsResponse>
  describe(ids: readonly Uuid[] | null): Promise<DescribeErasuresResponse['erasures']>
  /** Removes the erased records from a batch that a partition once had. Returns null if it cannot be read. */
  filter(log: { readonly topicId: Uuid; readonly partition: number }, batch: Uint8Array): Uint8Array | null
}
