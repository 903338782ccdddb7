import { sizeText } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'

/** Sums a topic's uploaded or pending bytes, or returns null if it is not tiered. */
export function sumRemoteBytes({ partitions }: TopicState, of: 'bytes' | 'pendingBytes' = 'bytes'): number | null {
  if (partitions.every(({ remote }) => remote === undefined)) return null
  return partitions.reduce((sum, { remote }) => sum + (remote?.[of] ?? 0), 0)
}

/**
 * Formats a topic's remote size, such as `3 GB remote, 1 GB to upload (75% done)`. Returns null if it is not tiered.
 */
export function remoteText(topic: TopicState): string | null {
  const [bytes, pending] = [sumRemoteBytes(topic), sumRemoteBytes(topic, 'pendingBytes') ?? 0]
  if (bytes === null) return null
  const progress = `, ${sizeText(pending)} to upload (${Math.floor((100 * bytes) / (bytes + pending))}% done)`
  return `${sizeText(bytes)} remote${pending === 0 ? '' : progress}`
}
