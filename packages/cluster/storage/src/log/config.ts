import { LONG_MAX } from '@millrace/base'
import type { LogConfig } from '../types.ts'

/** Kafka's defaults. A log that was found on disk uses them until it is configured. */
export const DEFAULT_LOG_CONFIG: LogConfig = Object.freeze({
  segmentBytes: 1024 * 1024 * 1024,
  segmentMs: 7 * 24 * 60 * 60 * 1000,
  segmentJitterMs: 0,
  indexIntervalBytes: 4096,
  segmentIndexBytes: 10 * 1024 * 1024,
  maxMessageBytes: 1024 * 1024 + 12,
  retentionMs: 7 * 24 * 60 * 60 * 1000,
  retentionBytes: -1,
  cleanupPolicy: ['delete'] as const,
  fileDeleteDelayMs: 60_000,
  deleteRetentionMs: 24 * 60 * 60 * 1000,
  minCompactionLagMs: 0,
  maxCompactionLagMs: LONG_MAX,
  minCleanableDirtyRatio: 0.5,
})

const TIERED_DELETE_DELAY_MS = 1000

/**
 * How long the files of a deleted segment are kept. Tiered logs use a shorter delay, because their local disk may be
 * too small to keep deleted data for the default of one minute.
 */
export function deleteDelayMs({ fileDeleteDelayMs, local }: LogConfig): number {
  return local === undefined ? fileDeleteDelayMs : Math.min(fileDeleteDelayMs, TIERED_DELETE_DELAY_MS)
}
