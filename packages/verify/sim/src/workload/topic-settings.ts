import type { Draw } from '@millrace/base'

const MAX_INT64 = '9223372036854775807'
const LARGEST = '2147483647'

/**
 * Minimum, maximum and intermediate values of topic settings. None of these values causes records to be deleted or
 * rejected.
 */
const EXTREMES: Readonly<Record<string, readonly string[]>> = {
  'segment.ms': ['1', '100', MAX_INT64],
  'segment.jitter.ms': ['200', MAX_INT64],
  'segment.index.bytes': ['4', LARGEST],
  'index.interval.bytes': ['0', LARGEST],
  'retention.ms': ['-1', MAX_INT64],
  'retention.bytes': ['-1', MAX_INT64],
  'file.delete.delay.ms': ['0', '1000'],
  'delete.retention.ms': ['0', '300', MAX_INT64],
  'min.compaction.lag.ms': ['0', '500'],
  'max.compaction.lag.ms': ['1', '1000', MAX_INT64],
  'message.timestamp.before.max.ms': [MAX_INT64],
  'compression.type': ['uncompressed', 'gzip', 'lz4', 'producer'],
  'flush.messages': ['1'],
}

/** Chooses values for a few settings of a topic. */
export function drawSettings(draw: Draw): Record<string, string> {
  const names = draw.subset(Object.keys(EXTREMES), 20)
  return Object.fromEntries(names.map((name) => [name, draw.pick(EXTREMES[name] as readonly string[])]))
}
