import type { Codec } from '@millrace/base'

/** The settings that a single `send` can override. Only records with equal settings share a batch. */
export interface Delivery {
  readonly acks: 'all' | 1 | 0
  readonly compression: Codec
  readonly requestTimeoutMs: number
}

/** Whether two sends have the same settings. Undefined stands for the producer's settings. */
export function isSameDelivery(one: Delivery | undefined, other: Delivery | undefined): boolean {
  return one === other || (canShareRequest(one, other) && one?.compression === other?.compression)
}

/** Whether two batches can share a request, which has a single `acks` value and a single timeout. */
export function canShareRequest(one: Delivery | undefined, other: Delivery | undefined): boolean {
  return one?.acks === other?.acks && one?.requestTimeoutMs === other?.requestTimeoutMs
}
