import { firstProducerId } from '@millrace/settings'
import type { ClusterImage } from './image/image.ts'

/** The start of 2025. */
const ORIGIN_MS = 1_735_689_600_000
/** A migration leaves its source this many IDs. A time beyond that, in 2059, is taken for a wrong clock. */
const MAX_CLOCK_IDS = 2 ** 40

/**
 * Returns the lowest producer ID that may be assigned.
 *
 * A controller cannot tell whether its metadata comes from a backup, and so lacks IDs that are in use. A partition
 * would discard the batches of a second producer with the same ID as duplicates. With `wallMs`, the result is therefore
 * at least one ID per millisecond since 2025, which is more than a cluster uses on average.
 */
export function producerIdFloor(image: Pick<ClusterImage, 'nextProducerId' | 'configs'>, wallMs = 0): number {
  const elapsedMs = Math.max(0, Math.floor(wallMs) - ORIGIN_MS)
  const first = firstProducerId(image.configs({ kind: 'broker', name: '' }))
  return Math.max(image.nextProducerId, first + (elapsedMs < MAX_CLOCK_IDS ? elapsedMs : 0))
}
