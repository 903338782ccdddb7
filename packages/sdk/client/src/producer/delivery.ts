import type { Codec } from '@millrace/base'

/** The settings that a single `send` can override. Records share a batch only if theirs are equal. */
export interface Delivery {
  readonly acks: 'all' | 1 | 0
  readonly compression: Codec
  readonly requestTimeoutMs: number
}

/** Undefined stands for the settings of the producer. */
export function isSameDelivery(one: Delivery | undefined, other: Delivery | undefined): boolean {
  return one === other || (canShareRequest(one, other) && one?.compression === other?.compression)
}

/** A request has one `acks` and one timeout for all its batches. */
export function canShareRequest(one: Delivery | undefined, other: Delivery | undefined): boolean {
  return one?.acks === other?.acks && one?.requestTimeoutMs === other?.requestTimeoutMs
}
